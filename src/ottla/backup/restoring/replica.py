"""Writes a replica's log using the same code as a follower. These functions may raise OSError."""

from collections.abc import Iterable
from functools import cache
from itertools import pairwise, takewhile
from typing import Final

from ottla.backup.restoring.batches import apply_point
from ottla.backup.restoring.checkpoint import StagedLog
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.segment_files import TAIL, read_batch_runs, require_file
from ottla.client.runtime.ports import current_ports, wall_ms
from ottla.host.ports import Disk
from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.protocol.records.batch import (
    batches,
    read_any_header,
    read_header,
    set_base_offset,
    set_leader_epoch,
)
from ottla.protocol.records.batch_builder import build_batch, empty_batch
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import Record
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.checkpoints import PARTITION_METADATA, partition_metadata
from ottla.server.core.log.files.segment_files import LOG, file_name, offset_of
from ottla.server.core.log.loading.loading import open_log
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.entry import NO_OFFSET, ProducerEntry
from ottla.server.core.replication.append_steps import AppendSteps
from ottla.server.core.state_machine.now import Now

_SEGMENT_BYTES_MIN: Final = 128 * 1024 * 1024
"""The minimum segment size. A segment must have room for any batch, even if `segment.bytes` was lowered after
the batch was written."""
_INDEX_INTERVAL_BYTES: Final = 64 * 1024
"""Sparser than a broker's index, because the indexes for all active segments are held in memory."""
_ANY_EPOCH: Final = LeaderEpoch(2**31 - 1)
_ANY_OFFSET: Final = 2**63 - 1


@cache
def replica_config(topic_config: LogConfig) -> LogConfig:
    return LogConfig(
        segment_bytes=max(topic_config.segment_bytes, _SEGMENT_BYTES_MIN),
        segment_ms=topic_config.segment_ms,
        index_interval_bytes=_INDEX_INTERVAL_BYTES,
        file_delete_delay_ms=0,
    )


def create_replica(
    disk: Disk, directory: str, cluster: NewCluster, partition: TopicPartition, start_offset: int
) -> PartitionLog:
    """Create an empty log at `start_offset`. Like a new follower, it resumes after any mirrored history."""
    disk.make_dir(directory)
    disk.replace(f"{directory}/{PARTITION_METADATA}", partition_metadata(cluster.topic_id(partition.topic)))
    log = _open(disk, directory, partition, start_offset=start_offset)
    if prefix := cluster.prefix(partition):  # tells the log which transactions are open at its start
        log.restart_after(prefix._replace(start=prefix.end), now())
    return log


def reopen_replica(disk: Disk, directory: str, staged: StagedLog, *, is_clean: bool) -> PartitionLog:
    """Reopen a log at its checkpointed state, undoing any promotion. Raises CorruptBatch if it's corrupt."""
    end = staged.end_offset if staged.cut is None else staged.cut
    first = min(staged.segments, default=staged.start_offset)
    require_file(disk, f"{directory}/{PARTITION_METADATA}", 1)
    for base, following in pairwise([*staged.segments, staged.end_offset]):
        if base < end:
            require_file(
                disk, f"{directory}/{file_name(base, LOG)}", staged.segments[base] * (following <= end)
            )

    for name in disk.list(directory):
        offset = offset_of(name)
        if offset is not None and (offset < first or (offset >= max(end, first + 1) and not is_clean)):
            disk.remove(f"{directory}/{name}")

    partition = TopicPartition(staged.partition.topic, staged.partition.partition)
    log = _open(
        disk, directory, partition, start_offset=staged.start_offset, durable_end=end, is_clean=is_clean
    )
    truncate(log, end)
    if end < staged.end_offset:
        require_file(disk, directory + TAIL, 1)
        for run in read_batch_runs(disk.file(directory + TAIL)):
            append_new(log, run)

    if log.log_end_offset != staged.end_offset:
        raise CorruptBatch(f"It ends at offset {log.log_end_offset} instead of {staged.end_offset}.")
    return log


def truncate(log: PartitionLog, offset: int) -> None:
    """Truncate a log after its last batch below `offset`. The offset may fall in a gap."""
    log.truncate_to(Offset(offset), now())
    log.truncate_to(Offset(log.segments.active.next_offset()), now())


def _open(
    disk: Disk,
    directory: str,
    partition: TopicPartition,
    *,
    start_offset: int,
    durable_end: int = 0,
    is_clean: bool = False,
) -> PartitionLog:
    """Open or create a log, recovering any records from `durable_end` onwards."""
    steps = open_log(
        disk,
        directory,
        partition,
        replica_config(LogConfig()),
        entropy=current_ports().entropy,
        now=now(),
        clean=is_clean,
        log_start_offset=start_offset,
        recovery_point=durable_end,
        high_watermark=_ANY_OFFSET,  # even the batches after the checkpoint came from the backup
    )

    while True:
        try:
            next(steps)
        except StopIteration as opened:
            log: PartitionLog = opened.value
            return log


def append_new(log: PartitionLog, run: Buffer) -> None:
    """Append the batches in `run` that aren't in the log yet. Raises OSError."""
    new = (position for position, header in batches(run) if header.base_offset >= log.log_end_offset)
    if (position := next(new, None)) is None:
        return

    # Append in parts. Each append decodes all its headers at once, and for small batches that takes several
    # times as much memory as the batches themselves.
    for part in AppendSteps().split(memoryview(run)[position:], log.config.segment_bytes):
        log.append_as_follower(part.records, _ANY_EPOCH, now())
        log.on_high_watermark(log.log_end_offset)  # a backup contains only replicated records
    log.segments.active.time_index.write()


def finish_replica(log: PartitionLog, tail: Iterable[bytes], cluster: NewCluster) -> None:
    """Extend a log to the end of the restore point, and add the leader epochs from its history.

    `tail` contains the batches that follow the log's current end.
    """
    copy = cluster.manifest.copy_of(log.partition)
    reopened: set[int] = set()
    for run in takewhile(lambda run: read_any_header(run).base_offset < copy.end_offset, tail):
        append_new(log, apply_point(memoryview(run), copy, cluster.manifest.restore_point, reopened))

    if (prefix := cluster.prefix(log.partition)) and prefix.epochs:
        # Without the history's epochs, Apache Kafka would treat its segments as diverged and delete them.
        remote = [entry for entry in prefix.epochs if entry.start_offset < prefix.end]
        local = [entry for entry in log.epochs.entries() if entry.epoch > remote[-1].epoch]
        log.epochs.reset(remote + local, prefix.start)

    time_ms = cluster.manifest.point_ms
    end = cluster.manifest.restored_end(copy)
    if log.log_end_offset < end:  # pad with an empty batch, so that offsets aren't reused
        last = end - 1
        batch = build_batch(
            [Record(last, time_ms, None, None)], base_offset=last, leader_epoch=log.latest_epoch
        )
        append_new(log, empty_batch(read_header(batch)))
    assert log.log_end_offset == end, "the log has all batches of the restore point"

    for producer in _open_transactions(log, copy.log_start_offset):
        marker = build_end_transaction(
            False,
            producer_id=producer.producer_id,
            producer_epoch=producer.epoch,
            coordinator_epoch=0,
            timestamp=time_ms,
        )
        set_base_offset(marker, log.log_end_offset)
        set_leader_epoch(marker, LeaderEpoch(cluster.leader_epoch))
        append_new(log, marker)

    if any(log.producers()):  # a surviving producer would be ahead of the log's sequence numbers
        log.forget_producers(now())


def now() -> Now:
    return Now(0, wall_ms())


def _open_transactions(log: PartitionLog, start_offset: int) -> list[ProducerEntry]:
    """Return the producers that have an open transaction.

    Transactions whose records have all been deleted are skipped, because only some replicas know about them.
    """
    return [
        producer
        for producer in sorted(log.producers())
        if producer.transaction_start != NO_OFFSET and producer.last_data_offset >= start_offset
    ]
