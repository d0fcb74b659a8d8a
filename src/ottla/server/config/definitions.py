"""The type, default and validator for each setting (`ConfigDef`)."""

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from ottla import KAFKA_VERSION
from ottla.config.config_exception import ConfigException, invalid
from ottla.config.validators import ensure_valid
from ottla.config.value_types import Value, format_value, parse_type
from ottla.server.config import authorizer_keys, kafka_definitions
from ottla.server.config.defaults import SAFE_DEFAULTS
from ottla.server.config.kafka_definitions import INTERNAL, REQUIRED, Row

KAFKA_SERIES: Final = KAFKA_VERSION.rpartition(".")[0]
"""The major and minor version of the Apache Kafka release that the definitions come from."""
TOPOLOGY_DESCRIPTIONS: Final = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"
_CLASSES: Final = {"group.streams.topology.description.plugin.class": TOPOLOGY_DESCRIPTIONS}
"""Java class names that a setting accepts besides its default, because Ottla implements them."""


class ConfigKey(NamedTuple):
    """The definition of one setting, taken from the generated tables."""

    name: str
    type: str
    default: str | None
    importance: str
    validator: tuple[Any, ...] | None
    update_mode: str
    """`read-only`, `per-broker` or `cluster-wide`."""

    @property
    def is_sensitive(self) -> bool:
        return self.type == "PASSWORD"

    @property
    def is_internal(self) -> bool:
        return self.name in INTERNAL

    @property
    def is_required(self) -> bool:
        return self.name in REQUIRED

    def parse(self, text: str, *, drop_duplicates: bool = True) -> Value:
        """Parse and validate a value. Raises ConfigException.

        A setting that names a Java class accepts only Kafka's default or the class listed in `_CLASSES`.
        Duplicates in a list are an error unless `drop_duplicates` is set.
        """
        value = parse_type(self.name, text, self.type)
        if self.type == "CLASS" and value not in (self.default, _CLASSES.get(self.name)):
            raise invalid(self.name, text, f"Class {text} could not be found.")

        is_checked = self.validator is not None and self.validator[0] == "list"
        if isinstance(value, tuple) and is_checked and drop_duplicates:
            value = tuple(dict.fromkeys(value))
        ensure_valid(self.validator, self.name, value)
        return value

    def default_value(self) -> Value:
        return None if self.default is None else parse_type(self.name, self.default, self.type)


class Definitions:
    """All the settings for one resource type, in the order that Kafka defines them."""

    def __init__(self, *tables: tuple[Row, ...]) -> None:
        self._rows = {row[0]: row for table in tables for row in table}
        for name in SAFE_DEFAULTS.keys() & self._rows.keys():
            self._rows[name] = self[name]._replace(default=SAFE_DEFAULTS[name])

    def __iter__(self) -> Iterator[ConfigKey]:
        return (ConfigKey(*row) for row in self._rows.values())

    def __len__(self) -> int:
        return len(self._rows)

    def __contains__(self, name: str) -> bool:
        return name in self._rows

    def __getitem__(self, name: str) -> ConfigKey:
        return ConfigKey(*self._rows[name])

    def get(self, name: str) -> ConfigKey | None:
        row = self._rows.get(name)
        return None if row is None else ConfigKey(*row)

    def names(self) -> list[str]:
        return list(self._rows)

    def canonical(self, name: str, text: str) -> str:
        """Return the canonical spelling of a value, for example `true` for ` True`.

        The value is returned unchanged if the setting is unknown or the value can't be parsed, which can
        happen if a different Kafka version stored it.
        """
        key = self.get(name)
        try:
            return text if key is None else format_value(parse_type(name, text, key.type)) or ""
        except ConfigException:
            return text

    def check(self, properties: Mapping[str, str], *, drop_duplicates: bool = True) -> None:
        """Raise ConfigException for the first invalid or missing setting, in definition order."""
        for name, row in self._rows.items():
            if name in properties:
                ConfigKey(*row).parse(properties[name], drop_duplicates=drop_duplicates)
            elif name in REQUIRED:
                raise ConfigException(f'Missing required configuration "{name}" which has no default value.')


BROKER: Final = Definitions(kafka_definitions.BROKER)
"""Kafka's settings in server.properties."""
OWN_BROKER: Final = Definitions(
    (
        ("ottla.audit.log.file", "STRING", "", "MEDIUM", None, "read-only"),
        ("ottla.dead.process.detection.enable", "BOOLEAN", "true", "MEDIUM", None, "read-only"),
        ("ottla.metrics.listener", "STRING", "", "MEDIUM", None, "read-only"),
        ("ottla.remote.log.storage.url", "STRING", "", "MEDIUM", None, "read-only"),
    )
)
"""Ottla-specific settings. Each one enables or disables a behaviour that differs from Kafka's."""
AUTHORIZER: Final = Definitions(authorizer_keys.ROWS)
"""Settings that only the authorizer reads."""
DYNAMIC_BROKER: Final = Definitions(
    kafka_definitions.BROKER_QUOTAS,
    tuple(row for row in kafka_definitions.BROKER if row[5] != "read-only"),
)
"""Settings that can be changed while a broker is running.

Three of these settings are quotas, which cannot be set in server.properties.
"""
TOPIC: Final = Definitions(kafka_definitions.TOPIC)
GROUP: Final = Definitions(kafka_definitions.GROUP)
CLIENT_METRICS: Final = Definitions(kafka_definitions.CLIENT_METRICS)
