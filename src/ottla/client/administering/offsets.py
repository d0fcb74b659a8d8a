"""Finds offsets and deletes records, across partitions that have different leaders."""

from collections.abc import Mapping

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.leaders import PartitionResults, call_leaders
from ottla.client.core.admin.offsets import FoundOffset, list_offsets
from ottla.client.core.admin.records import DeletedRecords, delete_records
from ottla.client.core.call import Call
from ottla.protocol.ids import TopicPartition


async def find_offsets(
    cluster: Cluster,
    timestamps: Mapping[TopicPartition, int],
    *,
    read_committed: bool = False,
    timeout_ms: int | None = None,
) -> PartitionResults[FoundOffset]:
    """Find the first offset at or after a timestamp, for each partition.

    The timestamp -1 selects the end of the log, and -2 selects its start.

    Java: `Admin.listOffsets`.

    Example:
        ```
        ends = (await admin.find_offsets({TopicPartition("vitals", 0): -1})).complete()
        ```
    """
    within_ms = cluster.settings.default_api_timeout_ms if timeout_ms is None else timeout_ms

    def create_call(
        leader: int, wanted: Mapping[TopicPartition, int]
    ) -> Call[dict[TopicPartition, FoundOffset]]:
        return list_offsets(leader, wanted, read_committed=read_committed, timeout_ms=within_ms)

    return await call_leaders(cluster, timestamps, create_call, "listOffsets", within_ms)


async def delete_before(
    cluster: Cluster, offsets: Mapping[TopicPartition, int]
) -> PartitionResults[DeletedRecords]:
    """Delete the records before the given offset in each partition. Java: `Admin.deleteRecords`."""
    within_ms = cluster.settings.default_api_timeout_ms
    return await call_leaders(cluster, offsets, delete_records, "deleteRecords", within_ms)
