"""Applies changed configurations of topics and of this broker (`DynamicConfigPublisher`)."""

import logging
from collections.abc import Mapping

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import BrokerId
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, TOPIC, Definitions
from ottla.server.config.topic_defaults import topic_defaults
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.server.metadata.DynamicConfigPublisher")


class ConfigsPublisher:
    """Called with each new image, before `PartitionsPublisher`."""

    def __init__(self, broker: BrokerId, configs: BrokerConfigs, partitions: Partitions) -> None:
        self._own = ConfigResource(ConfigResourceType.BROKER, str(broker))
        self._configs, self._partitions = configs, partitions
        self._defaults: Mapping[str, str] = {}
        self._default_log_config = LogConfig()
        """The configuration of topics without overrides."""
        self._image: MetadataImage | None = None
        configs.follow(self._changed)

    def log_config(self, topic: str) -> LogConfig:
        """Return the configuration for the logs of `topic`: its overrides and this broker's defaults."""
        assert self._image is not None, "logs are opened after the first image"
        overrides = self._image.configs.topic(topic)
        if not overrides:
            return self._default_log_config
        return LogConfig.of({**self._defaults, **dict(overrides.sorted_items())})

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        self._image = image
        topics = set()
        for resource, _, overrides in delta.configs():
            altered = {} if overrides is None else dict(overrides.sorted_items())
            if resource == ALL_BROKERS:
                _log_altered("cluster", BROKER, altered)
                _warn(self._configs.update_default(altered))
            elif resource == self._own:
                _log_altered(f"node {resource.name}", BROKER, altered)
                _warn(self._configs.update_broker(altered))
            elif (
                resource.type is ConfigResourceType.TOPIC and image.topics.by_name(resource.name) is not None
            ):
                _log_altered(f"topic {resource.name}", TOPIC, altered)
                topics.add(resource.name)
        self._update_logs(topics)

    def _changed(self, values: BrokerValues) -> None:
        defaults = topic_defaults(values)
        if defaults != self._defaults:
            self._defaults, self._default_log_config = defaults, LogConfig.of(defaults)
            self._update_logs({partition.topic_partition.topic for partition in self._partitions})

    def _update_logs(self, topics: set[str]) -> None:
        if not topics:
            return
        for partition in self._partitions:
            if partition.topic_partition.topic in topics:
                partition.update_config(self.log_config(partition.topic_partition.topic))


def _log_altered(target: str, definitions: Definitions, altered: Mapping[str, str]) -> None:
    """Log altered configurations. Values that are or may be secret are hidden."""
    shown = [
        f"{name} -> {value if _is_public(name, definitions) else '[hidden]'}"
        for name, value in altered.items()
    ]
    _log.info("Updating %s with new configuration : %s", target, ",".join(shown))


def _is_public(name: str, definitions: Definitions) -> bool:
    key = definitions.get(name)
    return key is not None and not key.is_sensitive


def _warn(ignored: list[str]) -> None:
    for reason in ignored:
        _log.error("%s", reason)
