"""Arranges a connector plug-in's settings as the fields of a form."""

from collections.abc import Iterable
from typing import NamedTuple

from ottla.console.watching.connector_plugins import Definition, Setting


class Field(NamedTuple):
    """An input for one setting. `suggestions` don't restrict it, because any value can be a `${variable}`."""

    name: str
    definition: Definition
    suggestions: list[str]


class ConnectorForm(NamedTuple):
    """The fields for a plug-in, except the connector's name and class."""

    required: list[Field]
    optional: dict[str, list[Field]]
    """The other fields by group. Those without a group come first, under the empty string."""


def connector_form(settings: Iterable[Setting]) -> ConnectorForm:
    """Build a form from the result of validating a configuration that contains only the class.

    A setting that fails this validation counts as required. That includes alternatives, such as a sink's
    `topics` and `topics.regex`, which Connect declares as optional.
    """
    form = ConnectorForm(required=[], optional={"": []})
    seen = {"name", "connector.class"}
    for setting in settings:
        definition = setting.definition
        value = setting.value
        if definition is None or value is None or value.name in seen:
            continue
        seen.add(value.name)
        recommended = [text for text in value.recommended_values if text]
        field = Field(
            value.name, definition, ["true", "false"] if definition.type == "BOOLEAN" else recommended
        )
        if definition.required or value.errors:
            form.required.append(field)
        else:
            form.optional.setdefault(definition.group or "", []).append(field)
    return form
