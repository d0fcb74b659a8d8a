"""Applies changes to topic configurations and to this broker's configuration (`DynamicConfigPublisher`)."""

from collections.abc import Mapping

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import BrokerId
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import TOPIC
from ottla.server.config.topic_defaults import topic_defaults
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.publishers.node_configs import log_altered, update_node_configs


class ConfigsPublisher:
    """Applies each new image's config changes, before `PartitionsPublisher` runs."""

    def __init__(self, broker: BrokerId, configs: BrokerConfigs, partitions: Partitions) -> None:
        self._broker = broker
        self._configs = configs
        self._partitions = partitions
        self._defaults: Mapping[str, str] = {}
        self._default_log_config = LogConfig.of(self._defaults)
        """The configuration for topics that have no overrides."""
        self._image: MetadataImage | None = None
        configs.follow(self._changed)

    def log_config(self, topic: str) -> LogConfig:
        """Return the log configuration for `topic`: its overrides on top of this broker's defaults."""
        assert self._image is not None, "logs are opened after the first image"
        overrides = self._image.configs.in_effect(ConfigResource(ConfigResourceType.TOPIC, topic))
        if topic == REMOTE_LOG_METADATA_TOPIC:
            # Even this topic's oldest record may describe a remote segment, so disable retention, compaction
            # and DeleteRecords.
            overrides = {**overrides, "cleanup.policy": ""}
        if not overrides:
            return self._default_log_config
        return LogConfig.of({**self._defaults, **overrides})

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        self._image = image
        update_node_configs(self._broker, self._configs, delta)

        topics = set()
        for resource, _, overrides in delta.configs():
            if resource.type is ConfigResourceType.TOPIC and image.topics.by_name(resource.name) is not None:
                altered = {} if overrides is None else dict(overrides.sorted_items())
                log_altered(f"topic {resource.name}", TOPIC, altered)
                topics.add(resource.name)
        self._update_logs(topics)

    def _changed(self, values: BrokerValues) -> None:
        defaults = topic_defaults(values)
        if defaults != self._defaults:
            self._default_log_config = LogConfig.of(defaults)
            self._defaults = defaults
            self._update_logs({partition.topic_partition.topic for partition in self._partitions})

    def _update_logs(self, topics: set[str]) -> None:
        if not topics:
            return
        for partition in self._partitions:
            if partition.topic_partition.topic in topics:
                partition.update_config(self.log_config(partition.topic_partition.topic))
