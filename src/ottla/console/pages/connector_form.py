"""Builds a form from a connector plug-in's settings."""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from ottla.config.settings import HIDDEN
from ottla.console.watching.connector_plugins import Definition, Setting, Value
from ottla.overview.text import Text

_ADVANCED: Final = Text("Advanced")
_NOT_FIELDS: Final = frozenset({"name", "connector.class"})


class Field(NamedTuple):
    """The form field for one setting."""

    name: str
    definition: Definition
    value: str
    """The current value, or an empty string if the default applies."""
    options: list[str]
    is_choice: bool
    """Whether `options` are the only valid values, rather than just suggestions."""


class ConnectorForm(NamedTuple):
    """The form fields for all of a plug-in's settings, except the connector's name and class."""

    required: list[Field]
    optional: dict[str, list[Field]]
    """The remaining fields, by group. Ungrouped fields come first, under the empty string."""
    additional: str
    """Any current settings that don't have a field, as `name=value` lines."""


def connector_form(settings: Iterable[Setting], config: Mapping[str, str]) -> ConnectorForm:
    """Build a form from a plug-in's validated settings.

    `settings` must come from validating a configuration that contains only the connector class. A setting
    that fails this validation counts as required. That includes alternatives, such as a sink's `topics` and
    `topics.regex`, which Connect declares as optional.

    `config` is the connector's current configuration, and is empty for a new connector.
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

    # It is safe to omit settings that can't be written as a single line, because saving sends only what the
    # user changed.
    lines = [f"{name}={text}" for name, text in config.items() if name not in seen and "=" not in name]
    return ConnectorForm(required, optional, "\n".join(line for line in lines if line.isprintable()))


def _field(definition: Definition, value: Value, current: str) -> Field:
    if definition.type == "PASSWORD" and current:
        current = HIDDEN  # Java workers return secrets in clear text, whatever the setting is called

    recommended = [text for text in value.recommended_values if text]
    options = ["true", "false"] if definition.type == "BOOLEAN" else recommended
    # Lists and classes aren't limited to the options: a list combines several values, and a class may come
    # from an unlisted plug-in.
    is_choice = bool(options) and definition.type not in ("LIST", "CLASS", "PASSWORD")
    if is_choice and current and current not in options:
        options.append(current)  # a ${variable}, for example
    return Field(value.name, definition, current, options, is_choice)
