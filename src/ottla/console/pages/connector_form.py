"""Arranges a connector plug-in's settings as the fields of a form."""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from ottla.config.settings import HIDDEN
from ottla.console.watching.connector_plugins import Definition, Setting, Value
from ottla.overview.text import Text

_ADVANCED: Final = Text("Advanced")
_NOT_FIELDS: Final = frozenset({"name", "connector.class"})


class Field(NamedTuple):
    """An input for one setting."""

    name: str
    definition: Definition
    value: str
    """The current value, or an empty string for the default."""
    options: list[str]
    is_choice: bool
    """Whether `options` are the only valid values, and not just suggestions."""


class ConnectorForm(NamedTuple):
    """The fields for a plug-in, except the connector's name and class."""

    required: list[Field]
    optional: dict[str, list[Field]]
    """The other fields by group. Those without a group come first, under the empty string."""
    additional: str
    """The current settings that have no field, as `name=value` lines."""


def connector_form(settings: Iterable[Setting], config: Mapping[str, str]) -> ConnectorForm:
    """Build a form from the result of validating a configuration that contains only the class.

    A setting that fails this validation counts as required. That includes alternatives, such as a sink's
    `topics` and `topics.regex`, which Connect declares as optional. `config` is the connector's current
    configuration, and is empty for a new connector.
    """
    required: list[Field] = []
    optional: dict[str, list[Field]] = {"": [], _ADVANCED: []}
    seen = set(_NOT_FIELDS)
    for setting in settings:
        definition = setting.definition
        value = setting.value
        if definition is None or value is None or value.name in seen:
            continue

        seen.add(value.name)
        field = _field(definition, value, config.get(value.name, ""))
        if definition.required or value.errors:
            required.append(field)
        else:
            group = definition.group or (_ADVANCED if definition.importance == "LOW" else "")
            optional.setdefault(group, []).append(field)

    optional[""].sort(key=lambda field: field.definition.importance != "HIGH")

    # Saving sends only what the user changed, so a setting that can't be written as a line is preserved.
    lines = [f"{name}={text}" for name, text in config.items() if name not in seen and "=" not in name]
    return ConnectorForm(required, optional, "\n".join(line for line in lines if line.isprintable()))


def _field(definition: Definition, value: Value, current: str) -> Field:
    if definition.type == "PASSWORD" and current:
        current = HIDDEN  # Java's workers return secrets in clear text, whatever their names are

    recommended = [text for text in value.recommended_values if text]
    options = ["true", "false"] if definition.type == "BOOLEAN" else recommended
    # A list combines several values, and a class can also come from a plug-in that isn't listed.
    is_choice = bool(options) and definition.type not in ("LIST", "CLASS", "PASSWORD")
    if is_choice and current and current not in options:
        options.append(current)  # such as a ${variable}
    return Field(value.name, definition, current, options, is_choice)
