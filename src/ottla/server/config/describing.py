"""Builds DescribeConfigs entries, with each setting's value, source and synonyms (`ConfigHelper`)."""

from collections.abc import Callable, Mapping
from enum import IntEnum
from typing import NamedTuple

from ottla.config.value_types import format_value
from ottla.java.hash_order import hash_order
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.defaults import default_replication_factor
from ottla.server.config.definitions import (
    AUTHORIZER,
    BROKER,
    CLIENT_METRICS,
    DYNAMIC_BROKER,
    GROUP,
    OWN_BROKER,
    TOPIC,
    ConfigKey,
    Definitions,
)
from ottla.server.config.group_rules import group_defaults
from ottla.server.config.kafka_definitions import GROUP_SYNONYMS, TOPIC_SYNONYMS
from ottla.server.config.synonyms import synonyms
from ottla.server.config.topic_defaults import topic_defaults

_REPLICAS = "default.replication.factor"


class ConfigSource(IntEnum):
    """The layer that a value comes from, numbered as in the DescribeConfigs protocol."""

    TOPIC = 1
    DYNAMIC_BROKER = 2
    DYNAMIC_DEFAULT_BROKER = 3
    STATIC_BROKER = 4
    DEFAULT = 5
    DYNAMIC_BROKER_LOGGER = 6
    CLIENT_METRICS = 7
    GROUP = 8


class Synonym(NamedTuple):
    """The value that a setting has in a lower layer, or under another name."""

    name: str
    value: str | None
    source: ConfigSource


class DescribedConfig(NamedTuple):
    """One setting in a DescribeConfigs response. Sensitive values are replaced with None."""

    name: str
    value: str | None
    source: ConfigSource
    is_sensitive: bool
    is_read_only: bool
    type: str | None
    """The setting's type, or None if the setting is unknown.

    The value of an unknown setting is treated as sensitive.
    """
    synonyms: tuple[Synonym, ...]


def describe_broker(configs: BrokerConfigs, broker_count: int) -> list[DescribedConfig]:
    """Describe this broker's entire configuration, in a cluster with `broker_count` registered brokers."""
    entries = {
        name: _broker_entry(configs, name, _broker_value(configs, name), all_layers=True)
        for name in _ordered_names(BROKER, configs.values.given)
    }

    # Clients such as Debezium request this many replicas for their own topics, so it must be attainable.
    if not configs.values.is_given(_REPLICAS):
        factor = str(default_replication_factor(broker_count))
        layers = (Synonym(_REPLICAS, factor, ConfigSource.DEFAULT),)
        entries[_REPLICAS] = entries[_REPLICAS]._replace(value=factor, synonyms=layers)
    return list(entries.values())


def describe_all_brokers(configs: BrokerConfigs) -> list[DescribedConfig]:
    """Describe the cluster-wide dynamic defaults."""
    altered = configs.dynamic_default
    return [_broker_entry(configs, name, altered[name], all_layers=False) for name in hash_order(altered)]


def describe_topic(configs: BrokerConfigs, overrides: Mapping[str, str]) -> list[DescribedConfig]:
    def of_broker(name: str) -> tuple[Synonym, ...]:
        names = TOPIC_SYNONYMS.get(name)
        return () if names is None else _layers(configs, names[0][0])

    defaults = topic_defaults(configs.values)
    return _with_overrides(TOPIC, defaults, overrides, ConfigSource.TOPIC, of_broker)


def describe_group(configs: BrokerConfigs, overrides: Mapping[str, str]) -> list[DescribedConfig]:
    def of_broker(name: str) -> tuple[Synonym, ...]:
        broker_name = GROUP_SYNONYMS.get(name)
        if broker_name is not None:
            return _layers(configs, broker_name)
        key = GROUP.get(name)
        if key is None or key.default is None:
            return ()
        return (Synonym(name, key.default, ConfigSource.DEFAULT),)

    defaults = group_defaults(configs.values)
    return _with_overrides(GROUP, defaults, overrides, ConfigSource.GROUP, of_broker)


def describe_client_metrics(overrides: Mapping[str, str]) -> list[DescribedConfig]:
    return _with_overrides(CLIENT_METRICS, {}, overrides, ConfigSource.CLIENT_METRICS, lambda name: ())


def _with_overrides(
    definitions: Definitions,
    defaults: Mapping[str, str],
    overrides: Mapping[str, str],
    source: ConfigSource,
    below: Callable[[str], tuple[Synonym, ...]],
) -> list[DescribedConfig]:
    values = {**defaults, **overrides}
    entries = []
    for name in _ordered_names(definitions, overrides):
        key = definitions.get(name)
        hidden = key is None or key.is_sensitive
        value = None if key is None or hidden else _display_value(key, values.get(name))

        layers = below(name)
        if name in overrides:
            layers = (Synonym(name, value, source), *layers)
        effective_source = layers[0].source if layers else ConfigSource.DEFAULT
        type_ = None if key is None else key.type
        entries.append(DescribedConfig(name, value, effective_source, hidden, False, type_, layers))

    return entries


def _ordered_names(definitions: Definitions, given: Mapping[str, str]) -> list[str]:
    """Return setting names in Kafka's order.

    Names that are configured but aren't publicly defined come first, followed by all the public names.
    """
    public = [key.name for key in definitions if not key.is_internal]
    others = [name for name in given if name not in public]
    return hash_order(others) + hash_order(public)


def _display_value(key: ConfigKey, text: str | None) -> str | None:
    return key.default if text is None else format_value(key.parse(text))


def _broker_value(configs: BrokerConfigs, name: str) -> str | None:
    if name in BROKER:
        return format_value(configs.values.value(name))
    return configs.values.given.get(name)


def _broker_entry(
    configs: BrokerConfigs, name: str, value: str | None, *, all_layers: bool
) -> DescribedConfig:
    type_ = _broker_type(name)
    hidden = _is_hidden(type_)

    layers = _layers(configs, name)
    if not all_layers:
        layers = tuple(synonym for synonym in layers if synonym.source is ConfigSource.DYNAMIC_DEFAULT_BROKER)

    source = layers[0].source if layers else ConfigSource.DEFAULT
    read_only = name not in DYNAMIC_BROKER
    return DescribedConfig(name, None if hidden else value, source, hidden, read_only, type_, layers)


def _broker_type(name: str) -> str | None:
    """Return the type of a setting, or None. A listener prefix does not change the type."""
    for candidate in (name, *synonyms(name, with_listener_base=True)):
        for definitions in (BROKER, DYNAMIC_BROKER, OWN_BROKER, AUTHORIZER):
            if (key := definitions.get(candidate)) is not None:
                return key.type
    return None


def _is_hidden(type_: str | None) -> bool:
    return type_ is None or type_ == "PASSWORD"


def _layers(configs: BrokerConfigs, name: str) -> tuple[Synonym, ...]:
    """Return the values of `name` and its synonyms in all layers, highest priority first."""
    hidden = _is_hidden(_broker_type(name))
    names = synonyms(name, with_listener_base=True)
    layers = (
        (configs.dynamic_broker, ConfigSource.DYNAMIC_BROKER),
        (configs.dynamic_default, ConfigSource.DYNAMIC_DEFAULT_BROKER),
        (configs.static, ConfigSource.STATIC_BROKER),
    )

    candidates = [
        Synonym(alias, None if hidden else layer[alias], source)
        for layer, source in layers
        for alias in names
        if alias in layer
    ]
    for alias in names:
        key = BROKER.get(alias)
        if key is not None and key.default is not None:
            candidates.append(Synonym(alias, None if hidden else key.default, ConfigSource.DEFAULT))

    first = next((index for index, synonym in enumerate(candidates) if synonym.name == name), len(candidates))
    return tuple(candidates[first:])
