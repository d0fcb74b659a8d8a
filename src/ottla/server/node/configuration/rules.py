"""Validates configurations and supplies their defaults for the controller (`KafkaConfigSchema`)."""

from collections.abc import Mapping, Sequence
from functools import cached_property

from ottla.config.config_exception import ConfigException
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, TOPIC, ConfigKey, Definitions
from ottla.server.config.tiering import has_tiered_storage
from ottla.server.config.topic_defaults import given_synonym, topic_defaults
from ottla.server.core.controller.settings import EffectiveConfig

_DEFINITIONS: Mapping[ConfigResourceType, Definitions] = {
    ConfigResourceType.TOPIC: TOPIC,
    ConfigResourceType.BROKER: BROKER,
}
"""The setting definitions by resource type (`KafkaRaftServer.configSchema`).

APPEND and SUBTRACT operations are only supported on the list settings of these resource types.
"""
_DEFAULT = 5
_STATIC = 4
_DYNAMIC_DEFAULT = 3
_DYNAMIC_BROKER = 2
_TOPIC = 1
"""The ids in Kafka's `ConfigSource` enum, which identifies where a value comes from."""


class NodeConfigRules:
    """Implements the `ConfigRules` port. `values` is this controller's static configuration."""

    def __init__(self, values: BrokerValues) -> None:
        self._values = values

    def validate(
        self, resource: ConfigResource, configs: Mapping[str, str], existing: Mapping[str, str]
    ) -> None:
        try:
            match resource.type:
                case ConfigResourceType.TOPIC:
                    from ottla.server.config.topic_rules import check_remote_log_metadata, check_topic

                    if resource.name == REMOTE_LOG_METADATA_TOPIC:
                        check_remote_log_metadata(configs, existing)
                    is_tiered = has_tiered_storage(self._values)
                    check_topic(configs, existing, self._topic_defaults, has_tiered_storage=is_tiered)
                case ConfigResourceType.GROUP:
                    from ottla.server.config.group_rules import check_group

                    check_group(configs, self._values)
                case ConfigResourceType.CLIENT_METRICS:
                    from ottla.server.config.client_metrics_rules import check_client_metrics

                    check_client_metrics(resource.name, configs)
                case _:
                    pass
        except ConfigException as error:
            raise ApiError(ErrorCode.INVALID_CONFIG, str(error)) from None

    @cached_property
    def _topic_defaults(self) -> dict[str, str]:
        return topic_defaults(self._values)

    def is_list(self, type_: ConfigResourceType, name: str) -> bool:
        key = self._key(type_, name)
        return key is not None and key.type == "LIST"

    def default(self, type_: ConfigResourceType, name: str) -> str | None:
        key = self._key(type_, name)
        return None if key is None else key.default

    def effective_topic_configs(
        self, topic: Mapping[str, str], broker: Mapping[str, str], cluster: Mapping[str, str]
    ) -> Sequence[EffectiveConfig]:
        layers = (
            (broker, _DYNAMIC_BROKER),
            (cluster, _DYNAMIC_DEFAULT),
            (self._values.given, _STATIC),
        )
        keys = sorted(key for key in TOPIC if key.name in topic or not key.is_internal)
        return [_effective(key, topic, layers) for key in keys]

    def _key(self, type_: ConfigResourceType, name: str) -> ConfigKey | None:
        definitions = _DEFINITIONS.get(type_)
        return None if definitions is None else definitions.get(name)


def _effective(
    key: ConfigKey, topic: Mapping[str, str], layers: Sequence[tuple[Mapping[str, str], int]]
) -> EffectiveConfig:
    """Return a setting's effective value for a topic.

    The topic's override takes priority, followed by the first layer that has a value, and finally the
    setting's default.
    """
    if key.name in topic:
        return EffectiveConfig(key.name, topic[key.name], _TOPIC, key.is_sensitive)

    for given, source in layers:
        synonym = given_synonym(key.name, given)
        if synonym is not None:
            name, factor = synonym
            value = given[name] if factor == 1 else str(int(given[name]) * factor)
            return EffectiveConfig(key.name, value, source, key.is_sensitive)

    return EffectiveConfig(key.name, key.default, _DEFAULT, key.is_sensitive)
