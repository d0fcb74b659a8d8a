"""Describes settings in the format of Kafka's `ConfigKeyInfo`."""

from collections.abc import Callable
from dataclasses import replace
from functools import cache
from typing import Any, Final, NamedTuple

from ottla.config.config_exception import format_java_value
from ottla.config.settings import HIDDEN, Configurable, Definition, definitions, documentation
from ottla.connect.api.connector import Connector, Source
from ottla.connect.config.connector_config import SinkConfig, SourceConfig

_GROUPS: Final = {
    "transforms": "Transforms",
    "predicates": "Predicates",
    "errors.": "Error Handling",
    "topic.creation.": "Topic Creation",
    "exactly.once.": "Exactly Once Support",
    "transaction.": "Exactly Once Support",
    "offsets.": "offsets.topic",
    "": "Common",
}
"""The display groups of the common connector settings, by prefix."""


class Key(NamedTuple):
    """A setting with its full name, such as `transforms.mask.fields`."""

    definition: Definition
    documentation: str
    group: str | None = None
    order: int = -1

    @property
    def name(self) -> str:
        return self.definition.key

    def text_of(self, value: object) -> str | None:
        """Format a value for this setting the way Kafka displays it."""
        if value is None:
            return None
        if self.definition.type == "PASSWORD":
            return HIDDEN
        return ",".join(value) if isinstance(value, list) else format_java_value(value)

    def describe(self) -> dict[str, Any]:
        definition = self.definition
        return {
            "name": self.name,
            "type": definition.type,
            "required": definition.is_required,
            "default_value": None if definition.is_required else self.text_of(definition.default),
            "importance": definition.importance,
            "documentation": self.documentation,
            "group": self.group,
            "order_in_group": self.order,
            "width": "NONE",
            "display_name": self.name,
            "dependents": [],
        }


# Cached, because `documentation` parses the class's source.
_documentation: Callable[[type], dict[str, str]] = cache(documentation)


def keys_of(configurable: type[Configurable], prefix: str = "", group: str | None = None) -> list[Key]:
    texts = _documentation(configurable)
    return [
        Key(
            replace(
                definition,
                key=prefix + definition.key,
                other_key=definition.other_key and prefix + definition.other_key,
            ),
            texts.get(definition.attribute, ""),
            group,
            position if group else -1,
        )
        for position, definition in enumerate(definitions(configurable), 1)
    ]


def common_keys(connector: type[Connector]) -> list[Key]:
    """Return the settings that are common to all sources, or to all sinks."""
    return [
        key._replace(group=next(name for start, name in _GROUPS.items() if key.name.startswith(start)))
        for key in keys_of(SourceConfig if issubclass(connector, Source) else SinkConfig, group="Common")
    ]
