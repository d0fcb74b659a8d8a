"""Builds a restored cluster's `__remote_log_metadata` from the mirrored segments. This is pure."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Final

from ottla.backup.restoring.new_cluster import NewCluster
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.records import Record
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.tiering.records import (
    CopyState,
    PartitionId,
    RemoteSegmentMetadata,
    start_record,
    update_record,
)

_COPIES_PER_BATCH: Final = 100


def metadata_logs(cluster: NewCluster, node_id: int) -> dict[int, Iterator[Buffer]]:
    """Return the batches for each metadata partition that has a replica on the given node."""
    index_of = cache(PartitionId.metadata_partition)
    listed = defaultdict[int, list[RemoteSegmentMetadata]](list)
    for copy in sorted(cluster.remote_copies, key=lambda copy: copy.base_offset):
        listed[index_of(copy.partition, len(cluster.metadata_replicas))].append(copy)

    return {
        index: _batches(cluster, listed[index])
        for index, replicas in enumerate(cluster.metadata_replicas)
        if node_id in replicas
    }


def _batches(cluster: NewCluster, copies: Sequence[RemoteSegmentMetadata]) -> Iterator[Buffer]:
    broker = cluster.brokers[0]
    time_ms = cluster.manifest.point_ms
    for first in range(0, len(copies), _COPIES_PER_BATCH):
        messages = (
            message
            for copy in copies[first : first + _COPIES_PER_BATCH]
            for message in (
                start_record(copy, broker, time_ms),
                update_record(copy, CopyState.FINISHED, broker, time_ms),
            )
        )
        records = [
            Record(offset, time_ms, None, encode_metadata_record(message, 0))
            for offset, message in enumerate(messages, 2 * first)
        ]
        yield build_batch(records, base_offset=2 * first, leader_epoch=cluster.leader_epoch)
