"""Computes a restored cluster's metadata. This is pure, so every node gets the same result."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from hashlib import sha256
from typing import Final, TypeGuard

from ottla.backup.errors import DamagedObject
from ottla.backup.repository.manifest import TIERED, Manifest, MirroredHistory, PartitionCopy
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import EPOCHS_PER_RESTORE, Offset, TopicPartition, epoch_of_restore
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC, is_internal
from ottla.protocol.uuid import RESTORED_ID_PREFIX, ZERO, format_uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.producer_ids_record import ProducerIdsRecord
from ottla.protocol.wire.messages.register_broker_record import RegisterBrokerRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.server.config.tiering import MetadataTopicSettings
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.metadata.replay import apply_all
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.runtime.tiering.metadata_topic import new_topic

BROKER_EPOCH: Final = 0
# The lost cluster kept running after the restore point, and its clients may still be alive. The new cluster
# therefore skips any producer ids that they might be using.
_SKIPPED_PRODUCER_IDS: Final = 10**9


def stored_image(manifest: Manifest, *, keeps_expired: bool) -> MetadataImage:
    """Return a restore point's metadata, excluding topics. `keeps_expired` disables `retention.ms`.

    Without a mirror, topics aren't restored as tiered, because the backup contains all their records.
    """
    records = [
        record for record in _stored_records(manifest) if manifest.history_object or not _sets_tiering(record)
    ]
    records += [
        ConfigRecord(
            resource_type=ConfigResourceType.TOPIC, resource_name=topic, name="retention.ms", value="-1"
        )
        for topic in manifest.topics
        if keeps_expired and not is_internal(topic)
    ]
    return apply_all(EMPTY, records)


def tiered_topics(manifest: Manifest) -> list[str]:
    """Return the topics that were tiered at a restore point."""
    records = filter(_sets_tiering, _stored_records(manifest))
    return [record.resource_name for record in records if record.value == "true"]


def _stored_records(manifest: Manifest) -> list[Message]:
    records = [decode_metadata_record(record)[0] for record in manifest.restore_point.metadata]
    # Reject topic records, because their names would escape validation.
    if any(isinstance(record, TopicRecord) for record in records):
        raise DamagedObject(
            "The restore point defines a topic among its settings, which a valid backup never does."
        )
    return records


def _sets_tiering(record: Message) -> TypeGuard[ConfigRecord]:
    return isinstance(record, ConfigRecord) and record.name == TIERED


def topic_configs(image: MetadataImage, topic: str) -> dict[str, str]:
    return dict(image.configs.get(ConfigResource(ConfigResourceType.TOPIC, topic)).sorted_items())


def restored_cluster_id(point_ms: int, brokers: Sequence[int], label: str, *, keeps_expired: bool) -> str:
    """Derive a cluster id from all of the restore options.

    Nodes that were restored with different options therefore reject each other.
    """
    identity = (point_ms, sorted(set(brokers)), label, keeps_expired)
    digest = format_uuid(sha256(repr(identity).encode()).digest()[:16])
    return RESTORED_ID_PREFIX + digest[len(RESTORED_ID_PREFIX) :]


class NewCluster:
    """A cluster whose state looks as if every broker had shut down cleanly at a restore point."""

    def __init__(
        self,
        manifest: Manifest,
        brokers: Sequence[int],
        label: str,
        *,
        history: MirroredHistory | None = None,
        keeps_expired: bool = False,
    ) -> None:
        """Use a different `label` for each restore of the same point, so that their cluster ids differ."""
        assert history or not manifest.history_object, "a restore point with a mirror needs its list"
        self.manifest = manifest
        self.history = history or MirroredHistory()
        self.keeps_expired = keeps_expired
        self.is_tiered = bool(manifest.history_object and tiered_topics(manifest))
        self.brokers = sorted(set(brokers))

        epochs = (copy.leader_epoch for topic in manifest.topics.values() for copy in topic.partitions)
        self.leader_epoch = epoch_of_restore(max(epochs, default=0)) + EPOCHS_PER_RESTORE
        self.id = restored_cluster_id(manifest.point_ms, brokers, label, keeps_expired=keeps_expired)
        self._stored = stored_image(manifest, keeps_expired=keeps_expired)
        self._log_configs: dict[tuple[str, int], LogConfig] = {}

        count = self.history.metadata_partitions if self.is_tiered else 0
        self._metadata_topic = new_topic(MetadataTopicSettings(count, None, None), len(self.brokers))
        factor = self._metadata_topic.replication_factor
        self.metadata_replicas = [self._spread(index, factor) for index in range(count)]
        """The brokers assigned to each `__remote_log_metadata` partition."""

    @cached_property
    def image(self) -> MetadataImage:
        return apply_all(self._stored, self._records())

    @cached_property
    def remote_copies(self) -> list[RemoteSegmentMetadata]:
        return self.manifest.remote_copies(self.history)

    def topic_id(self, topic: str) -> bytes:
        if topic == REMOTE_LOG_METADATA_TOPIC:
            return sha256(self.id.encode()).digest()[:16]
        return self.manifest.topics[topic].id

    def log_config(self, topic: str, node_segment_bytes: int) -> LogConfig:
        """Return a topic's configuration on a node whose `log.segment.bytes` is `node_segment_bytes`.

        As on a broker, a cluster-wide segment size overrides the node's, and the topic's overrides both.
        """
        key = topic, node_segment_bytes
        if key not in self._log_configs:
            cluster_wide = self._stored.configs.get(ALL_BROKERS).get("log.segment.bytes")
            defaults = {"segment.bytes": cluster_wide or str(node_segment_bytes)}
            self._log_configs[key] = LogConfig.of(defaults | topic_configs(self._stored, topic))
        return self._log_configs[key]

    def prefix(self, partition: TopicPartition) -> RemotePrefix | None:
        """Return the log state that precedes a partition's local records, if it has mirrored history."""
        if partition.topic in self.manifest.topics and (copy := self.manifest.copy_of(partition)).has_history:
            prefix = self.history.prefixes[copy.id]
            assert prefix.end == copy.start_offset, "a manifest names the list that its starts belong to"
            return prefix._replace(start=Offset(copy.log_start_offset))
        return None

    def replicas(self, partition: TopicPartition) -> list[int]:
        """Return a partition's brokers, keeping the original placement if the broker count is the same."""
        old = self.manifest.restore_point.brokers
        replicas = self.manifest.copy_of(partition).replicas
        if len(old) == len(self.brokers) and set(replicas) <= set(old):
            return [self.brokers[old.index(replica)] for replica in replicas]
        return self._spread(
            int.from_bytes(self.topic_id(partition.topic)) + partition.partition, len(replicas)
        )

    def copies_of(self, node_id: int) -> dict[TopicPartition, PartitionCopy]:
        """Return the restore point's partitions that have a replica on the given node."""
        return {
            partition: copy
            for partition, copy in self.manifest.copies()
            if node_id in self.replicas(partition)
        }

    def _spread(self, first: int, factor: int) -> list[int]:
        count = len(self.brokers)
        return [self.brokers[(first + step) % count] for step in range(min(factor, count))]

    def _records(self) -> Iterator[Message]:
        for broker in self.brokers:
            yield RegisterBrokerRecord(broker_id=broker, broker_epoch=BROKER_EPOCH, rack=None)
        yield ProducerIdsRecord(next_producer_id=self.manifest.producer_id_max + 1 + _SKIPPED_PRODUCER_IDS)

        for name, topic in self.manifest.topics.items():
            partitions = (TopicPartition(name, index) for index in range(len(topic.partitions)))
            yield from self._topic_records(name, list(map(self.replicas, partitions)))

        if self.is_tiered:
            yield from self._topic_records(REMOTE_LOG_METADATA_TOPIC, self.metadata_replicas)
            for config in self._metadata_topic.configs:
                yield ConfigRecord(
                    resource_type=ConfigResourceType.TOPIC,
                    resource_name=REMOTE_LOG_METADATA_TOPIC,
                    name=config.name,
                    value=config.value,
                )

    def _topic_records(self, name: str, assignment: Sequence[list[int]]) -> Iterator[Message]:
        has_elr = self._stored.features.elr_enabled
        yield TopicRecord(name=name, topic_id=self.topic_id(name))
        for index, replicas in enumerate(assignment):
            yield PartitionRecord(
                topic_id=self.topic_id(name),
                partition_id=index,
                replicas=replicas,
                directories=[ZERO] * len(replicas),
                leader=NO_LEADER,
                leader_epoch=self.leader_epoch,
                partition_epoch=0,
                isr=[] if has_elr else replicas,
                eligible_leader_replicas=replicas if has_elr else None,
                last_known_elr=replicas[:1] if has_elr else None,
            )
