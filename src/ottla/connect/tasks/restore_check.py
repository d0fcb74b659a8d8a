"""Checks that a sink's target has no records that a restored cluster has lost."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer, reads_committed
from ottla.client.consuming.group_offsets import start_positions
from ottla.client.consuming.restored_offsets import StoredOffset, check_not_ahead
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.restored_cluster import is_restored
from ottla.connect.api.records import SinkRecord
from ottla.protocol.ids import TopicPartition

_RESET_OFFSETS: Final = (
    "Lower each stored offset to its restored end, store this cluster's id with it, and restart the task. "
    "For a JDBC sink, these are next_offset and cluster_id in its offsets.table. For an S3 sink, stop the "
    "connector, set the connector's offsets instead, choose another topics.dir, and resume it."
)
_MOVE_ROWS: Final = (
    "The target uses offsets as keys, as with pk.mode=kafka. Move or delete its rows from each restored end "
    "on, so that new records don't replace them, and restart the task. To confirm the remaining rows, set "
    "the connector's offsets to the stored offsets."
)
_NO_COMMIT: Final = CommittedOffset(0)


class RestoreCheck:
    """The checks of one task. They send no request unless the cluster was restored.

    When a partition has passed all checks, its commits get the cluster id as their metadata. This note tells
    the next task that offsets without a cluster id are now from this cluster.
    """

    def __init__(self, consumer: Consumer[Any, Any]) -> None:
        self._consumer = consumer
        self._commits: dict[TopicPartition, CommittedOffset] = {}
        """The group's commits when the partitions were assigned."""
        self._checked_topics: dict[TopicPartition, set[str]] = {}
        """For each partition that had no note, the topics of transformed records whose keys are checked."""

    def metadata(self, partition: TopicPartition) -> str:
        """Return the metadata for a commit: the note, or until the checks have passed, the old metadata."""
        if self._checked_topics.get(partition):
            return self._consumer.cluster_id
        return self._commits.get(partition, _NO_COMMIT).metadata

    async def check_stored(
        self, partitions: Sequence[TopicPartition], stored: Mapping[TopicPartition, StoredOffset]
    ) -> None:
        """Check the stored offsets of newly assigned partitions. Raises ClusterRestored."""
        if not is_restored(self._consumer.cluster_id):
            return
        group_id = self._consumer.group_metadata.group_id
        commits, _ = await start_positions(cluster_of(self._consumer), group_id, partitions)
        for partition in partitions:
            self._commits[partition] = commits.get(partition, _NO_COMMIT)
            self._checked_topics.pop(partition, None)
            if self._commits[partition].metadata != self._consumer.cluster_id:
                self._checked_topics[partition] = set()
        await self._check({name: stored[name] for name in partitions if name in stored}, _RESET_OFFSETS)

    def unchecked(self, records: Sequence[SinkRecord]) -> list[SinkRecord]:
        """Return one record for each partition and topic whose keys in the target are not checked yet."""
        if not self._checked_topics or (records and records[0].is_replay):
            return []
        by_target = {(origin_of(record), record.topic): record for record in records}
        return [
            record
            for (partition, topic), record in by_target.items()
            if partition in self._checked_topics and topic not in self._checked_topics[partition]
        ]

    async def check_keys(
        self, records: Sequence[SinkRecord], ends: Mapping[TopicPartition, int]
    ) -> set[TopicPartition]:
        """Check the sink's `offsets_in_keys` for the result of `unchecked`. Raises ClusterRestored.

        Returns the partitions that were checked for the first time.
        """
        await self._check({partition: StoredOffset(end) for partition, end in ends.items()}, _MOVE_ROWS)
        first = {partition for partition in map(origin_of, records) if not self._checked_topics[partition]}
        for record in records:
            self._checked_topics[origin_of(record)].add(record.topic)
        return first

    async def _check(self, offsets: Mapping[TopicPartition, StoredOffset], advice: str) -> None:
        """Check offsets, except those that a commit of the group confirms."""
        unconfirmed = {}
        for partition in offsets.keys() & self._commits.keys():
            commit = self._commits[partition]
            offset, cluster_id = offsets[partition]
            notes = (cluster_id, self._consumer.cluster_id) if is_restored(cluster_id) else ()
            if offset > commit.offset or (cluster_id and commit.metadata not in notes):
                unconfirmed[partition] = StoredOffset(offset, cluster_id or commit.metadata)
        read_committed = reads_committed(self._consumer)
        await check_not_ahead(cluster_of(self._consumer), unconfirmed, advice, read_committed=read_committed)


def origin_of(record: SinkRecord) -> TopicPartition:
    return TopicPartition(record.original_topic, record.original_partition)
