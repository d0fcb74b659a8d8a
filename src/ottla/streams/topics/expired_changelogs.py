"""Estimates which windows are missing from a changelog whose oldest records have expired.

Expiry is normal, because closed windows aren't needed any more. The deleted records can't be examined, so
we compute an upper bound for their timestamps. `processors/expired_windows.py` stops a step that needs
anything below that bound.
"""

from typing import Final

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.streams.topology.graph import Store
from ottla.streams.topology.offset_metadata import OffsetMetadata
from ottla.streams.topology.stored_formats import changelog_retention_name

_KAFKA_MARGIN_MS: Final = 24 * 60 * 60 * 1000
"""How much longer than its store a changelog kept windows, if Kafka Streams or Ottla 0.1 last used it."""


async def find_expired_time(
    cluster: Cluster, changelog: TopicPartition, store: Store, metadata: OffsetMetadata
) -> int:
    """Return the latest time that a deleted record of a window store can have had. Raises KafkaError.

    `metadata` is what the store's task last committed.
    """
    assert store.retention_ms is not None, "only windows expire"

    # The topic's retention may have been raised only now, after the records had expired.
    last_known_ms = metadata.times.get(
        changelog_retention_name(store.name), store.retention_ms + _KAFKA_MARGIN_MS
    )
    expired_ms = wall_ms() - min([last_known_ms, *await _configured_retention_ms(cluster, changelog.topic)])

    # When the oldest remaining record was written, its window was live, so no earlier record was much newer.
    oldest = (await find_offsets(cluster, {changelog: 0})).complete()[changelog]
    return expired_ms if oldest.offset < 0 else min(expired_ms, oldest.timestamp + store.retention_ms)


async def _configured_retention_ms(cluster: Cluster, topic: str) -> list[int]:
    """Return a topic's `retention.ms`, or nothing if it is unlimited or the application may not see it."""
    resource = ConfigResource(ConfigResourceType.TOPIC, topic)
    try:
        entries = (await cluster.call(describe_configs([resource], names=["retention.ms"])))[resource]
    except ApiError as error:
        if error.code not in (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION):
            raise
        return []
    return [ms for entry in entries if (ms := int(entry.value or -1)) >= 0]
