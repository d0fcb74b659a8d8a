"""Applies a follower's effects to its log."""

import logging
from collections.abc import Callable, Iterable
from typing import Final

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.assigned_offsets import OffsetsOutOfOrder, UnexpectedOffset
from ottla.server.core.log.files.disk_waits import PAUSE, DiskSteps
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.producers.snapshots import SnapshotDamaged, entries_in
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.replication.append_steps import AppendSteps
from ottla.server.core.replication.follower import (
    AdvanceLogStart,
    Append,
    AppendFailed,
    Effect,
    FollowerReplica,
    Locate,
    Records,
    TruncateFullyAndStartAt,
    TruncateTo,
)
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.partitions.partition import Partition

_log = logging.getLogger("kafka.server.ReplicaFetcherThread")
UNSOUND: Final = (AppendRefused, *UNREADABLE, OffsetsOutOfOrder, SnapshotDamaged, UnexpectedOffset)
"""Errors raised for batches that can't be replicated. They don't affect other logs."""


def apply_effects(
    partition: Partition,
    replica: FollowerReplica,
    effects: Iterable[Effect],
    now: Now,
    steps: AppendSteps | None = None,
) -> DiskSteps[Locate | None]:
    """Apply `effects` in order. Stop at the first that needs a request to the leader, and return it.

    Readers are woken even if there are no effects, because the follower may have learned a new high
    watermark. Partitions from the same response share their `steps`.
    """
    try:
        for effect in effects:
            if isinstance(effect, Locate):
                return effect
            if isinstance(effect, Append):
                yield from _append(partition, replica, effect.records, now, steps or AppendSteps())
            else:
                yield from _remove_records(partition, effect)
    except LogGone:
        return None
    except UNSOUND as damage:
        _log.error(
            "Found invalid messages during fetch for partition %s: %s", partition.topic_partition, damage
        )
        replica.step(AppendFailed(), now)
    except OSError as error:
        partition.disk_failed("appending records to", error)

    partition.wake()
    return None


def _append(
    partition: Partition, replica: FollowerReplica, records: Records, now: Now, steps: AppendSteps
) -> DiskSteps[None]:
    """Append in chunks that each fit in a segment. Raises LogGone if the role changes meanwhile."""
    log = partition.log

    for part in steps.split(records, log.config.segment_bytes):
        if part.must_pause_first:
            # A follower that is catching up can append a million batches between periodic checkpoints.
            log.checkpoint_producers(replica.high_watermark)
            yield PAUSE
            partition.require_role(replica)

        yield from append_copied(
            log,
            part.records,
            replica.epoch,
            now,
            restart_at=partition.restart_at,
            advance_start=partition.advance_log_start,
        )
        if log.log_end_offset <= part.last_batch_offset:
            return  # the log stopped at a batch from a later epoch, so the next part would leave a gap


def _remove_records(partition: Partition, effect: Effect) -> DiskSteps[None]:
    log = partition.log
    match effect:
        case TruncateTo(offset):
            if offset < log.log_end_offset:
                _log.info("Truncating partition %s to local offset %d", partition.topic_partition, offset)
            yield from partition.truncate_to(offset)
        case TruncateFullyAndStartAt(offset, producers):
            _log.warning(
                "Reset fetch offset for partition %s from %d to current leader's start offset %d",
                partition.topic_partition,
                log.log_end_offset,
                offset,
            )
            yield from partition.restart_at(offset, entries_in(producers) if producers else ())
        case AdvanceLogStart(offset):
            if (start := min(offset, partition.high_watermark)) > log.log_start_offset:
                partition.advance_log_start(start)
        case _:
            raise AssertionError(effect)


def append_copied(
    log: PartitionLog,
    records: Records,
    epoch: LeaderEpoch,
    now: Now,
    *,
    restart_at: Callable[[Offset, Iterable[ProducerEntry]], DiskSteps[None]],
    advance_start: Callable[[Offset], object],
) -> DiskSteps[None]:
    """Append batches from another replica, using the callbacks if the log starts inside the first one.

    Raises any error in `UNSOUND`.
    """
    try:
        log.append_as_follower(records, epoch, now)
        return
    except UnexpectedOffset as unexpected:
        # An empty log's start offset may fall in the middle of a batch. In that case, the log stores the
        # whole batch but keeps its start offset.
        if log.log_end_offset != log.local_start_offset or unexpected.last_offset < log.log_end_offset:
            raise
        first_offset = Offset(unexpected.first_offset)

    start = log.local_start_offset
    yield from restart_at(first_offset, log.producers())
    log.append_as_follower(records, epoch, now)
    advance_start(min(start, log.log_end_offset))
