"""Delivers one partition's records to one share group, while this broker leads the partition.

The delivery state is stored by the share coordinator, and is reloaded whenever the leader epoch changes.
"""

import logging
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

from ottla.host.ports import ColdRead
from ottla.java.duration import duration_ms
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Offset
from ottla.protocol.records.work import WithJobs, WorkBudget
from ottla.protocol.wire.messages import (
    read_share_group_state_request,
    read_share_group_state_response,
    write_share_group_state_request,
    write_share_group_state_response,
)
from ottla.protocol.wire.messages.write_share_group_state_request import StateBatch
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.log.segments.verification import batches_per_partition
from ottla.server.core.shares.config import ShareGroupSettings
from ottla.server.core.shares.coordinator.read import ReadState
from ottla.server.core.shares.coordinator.state import UNKNOWN, decode_batches, encode_batches
from ottla.server.core.shares.coordinator.write import WriteState
from ottla.server.core.shares.dead_letter_queue import Original
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.runs import NO_WRITE
from ottla.server.core.shares.share_partition import Acknowledgement, DeadLetters, SharePartition, StateWrite
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.loop.workers import Workers
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.peers.dead_letter_queues import DeadLetterQueues
from ottla.server.runtime.peers.share_states import ShareStates
from ottla.server.runtime.shares.batch_gaps import find_gaps
from ottla.server.runtime.shares.copied_records import read_records
from ottla.server.runtime.shares.found_records import FoundRecords

_log = logging.getLogger("kafka.server.share.SharePartition")
_FENCED: Final = frozenset({ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.FENCED_STATE_EPOCH})
_GONE: Final = _FENCED | {ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}
_UNAVAILABLE: Final = frozenset(
    {
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.NETWORK_EXCEPTION,
    }
)


class PartitionFailure(NamedTuple):
    """A partition-level error to report to the client."""

    error: ErrorCode
    message: str | None = None


class SharePartitionLeader:
    """Connects the delivery state to the log, the share coordinator and any waiting requests."""

    def __init__(
        self,
        key: SharePartitionKey,
        partition: Partition,
        settings: Callable[[], ShareGroupSettings],
        states: ShareStates,
        queues: DeadLetterQueues,
        clock: Clock,
        deadlines: Deadlines,
        workers: Workers,
        on_close: Callable[["SharePartitionLeader"], None],
    ) -> None:
        """Start loading the state. `on_close` is called once this object must no longer be used."""
        assert partition.leader is not None, "only the leader delivers records"
        self.key = key
        self.partition = partition
        self._leader_epoch = partition.leader.epoch
        self._settings = settings
        self._states = states
        self._queues = queues
        self._on_close = on_close
        self._clock = clock
        self._deadlines = deadlines
        self._workers = workers

        self.failure: PartitionFailure | None = None
        """The reason why this object was closed, or None while it is in use."""
        self._state: SharePartition | None = None
        """The delivery state, or None until it is loaded from the share coordinator."""
        self._state_epoch = UNKNOWN
        self._open_writes = 0
        self._watchers: dict[object, Callable[[], None]] = {}
        self._deadline: Deadline | None = None

        partition.watch(self, self._on_partition_change)
        data = read_share_group_state_request.PartitionData(
            partition=key.partition, leader_epoch=self._leader_epoch
        )
        states.submit(ReadState(key, data)).on_result(self._on_state)

    @property
    def is_idle(self) -> bool:
        """Whether no changes are waiting to be stored or copied to a dead-letter queue."""
        return self._state is not None and not self._open_writes

    def watch(self, key: object, watcher: Callable[[], None]) -> None:
        """Call `watcher` whenever there may be more records to deliver, until `unwatch` is called."""
        self._watchers[key] = watcher

    def unwatch(self, key: object) -> None:
        self._watchers.pop(key, None)

    def close(self, error: ErrorCode, message: str | None = None) -> None:
        """Stop delivering records. The next request will reload the state."""
        if self.failure is None:
            self.failure = PartitionFailure(error, message)
            self.partition.unwatch(self)
            if self._deadline is not None:
                self._deadline.cancel()
            self._on_close(self)
            self._wake()

    # Delivering

    def find(self, max_bytes: int, max_records: int) -> FoundRecords | PartitionFailure | None:
        """Return records that a member can acquire, or None if there aren't any right now.

        Damage only fails this request, so that members can still acknowledge the records before it.
        """
        state = self._state
        settings = self._settings()
        if state is None or self.failure is not None:
            return None

        state.settings = settings.delivery
        log = self.partition.log
        if state.start_offset < log.log_start_offset:
            self._skip_deleted(state, log.log_start_offset)
        if not state.can_acquire:
            return None

        partition = self.partition
        offset = Offset(state.next_fetch_offset)
        end = partition.last_stable_offset if settings.read_committed else partition.high_watermark
        if offset >= end:
            return None

        try:
            with log.cache_only:
                found = log.read(offset, max_bytes, end_offset=end, min_one_message=True)
                aborted = (
                    log.aborted_transactions(offset, found.next_offset) if settings.read_committed else ()
                )
                records = FoundRecords.read(found, state.end_offset, max_records, transactions=aborted)

                # Verify recent records too: a member that rejects a damaged batch uses up its deliveries. The
                # slice can be much larger than the records that this request takes.
                taken = found._replace(length=0 if records is None else records.size)
                intact, _ = log.verify(taken, offset, batches_per_partition(1))
                if intact == taken:
                    return records
                return FoundRecords.read(intact, state.end_offset, max_records, transactions=aborted)
        except ColdRead as cold:
            partition.load(cold)
        except OSError as error:
            self._close_unreadable(error)
        except UNREADABLE as damage:
            partition.report_damage(offset, damage)
            return PartitionFailure(ErrorCode.CORRUPT_MESSAGE, f"The records at offset {offset} are corrupt.")
        return None

    def _skip_deleted(self, state: SharePartition, log_start_offset: int) -> None:
        """Move the group past deleted records. Log and count the loss, which members can't be told about.

        The new start offset is only stored with the next acknowledgement, so `status` sees the loss too.
        """
        first = state.start_offset
        if unfinished := state.advance_to(log_start_offset):
            self.partition.traffic.deleted_jobs += unfinished
            _log.warning(
                "Share group %s may have missed records: offsets %d to %d of %s were deleted before it "
                "finished %d of them.",
                self.key.group_id,
                first,
                log_start_offset - 1,
                self.partition.topic_partition,
                unfinished,
            )

    def _close_unreadable(self, error: Exception) -> None:
        if isinstance(error, OSError):
            self.partition.disk_failed("reading records of", error)
            self.close(ErrorCode.KAFKA_STORAGE_ERROR)
        else:
            _log.error(
                "Error processing share fetch on partition %s: %s", self.partition.topic_partition, error
            )
            self.close(ErrorCode.CORRUPT_MESSAGE)

    def _run(self, computation: WithJobs[None]) -> None:
        """Run a computation on records, moving it to a worker thread if it is slow."""

        def on_fault(fault: Exception) -> None:
            _log.error("Unexpected error in share partition %s", self.key, exc_info=fault)
            self.close(ErrorCode.UNKNOWN_SERVER_ERROR)

        self._workers.run_jobs(computation, lambda: self.failure is not None).on_result(
            lambda _: None, on_fault
        )

    def acquire(
        self, member_id: str, found: FoundRecords, max_records: int, batch_size: int, *, is_strict: bool
    ) -> FoundRecords:
        """Acquire records for a member, and return them."""
        assert self._state is not None, "records are only found after the state is loaded"
        try:
            acquired = self._state.acquire(
                member_id,
                found.batches,
                self._clock.mono_ms(),
                max_records=max_records,
                batch_size=batch_size,
                is_strict=is_strict,
                skipped=[*found.aborted, *find_gaps(found.slice.file, found.sparse)],
            )
            self._schedule_expiry()
            return found.only(acquired)
        except OSError as error:
            self._close_unreadable(error)
            return found.only([])

    def acknowledge(
        self, member_id: str, acknowledgements: Sequence[Acknowledgement]
    ) -> Deferred[PartitionFailure | None]:
        """Apply a member's acknowledgements. The result is available once they have been stored."""
        if self._state is None:
            return settled_deferred(PartitionFailure(ErrorCode.INVALID_RECORD_STATE))

        self._state.settings = self._settings().delivery
        try:
            write = self._state.acknowledge(member_id, acknowledgements, self._clock.mono_ms())
        except ApiError as error:
            return settled_deferred(PartitionFailure(error.code, str(error)))
        return self._store(write)

    def release(self, member_id: str) -> Deferred[PartitionFailure | None]:
        """Release a departed member's records, so that the other members can acquire them."""
        return self._store(None if self._state is None else self._state.release(member_id))

    # The share coordinator

    def _on_state(self, result: read_share_group_state_response.PartitionResult) -> None:
        if self.failure is not None:
            return
        error = ErrorCode(result.error_code)
        if error:
            _log.error("Failed to load share partition %s: %s", self.key, result.error_message)
            self.close(*_failure(error, result.error_message))
            return

        self._state_epoch = result.state_epoch
        self._run(self._load(result))

    def _load(self, result: read_share_group_state_response.PartitionResult) -> WithJobs[None]:
        start_offset = result.start_offset
        try:
            if start_offset == UNKNOWN:
                start_offset = yield from self._first_offset()
        except LogGone:
            self.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        except (OSError, *UNREADABLE) as error:
            self._close_unreadable(error)
        if self.failure is not None:
            return

        self._state = SharePartition(
            start_offset, decode_batches(result.state_batches), self._settings().delivery
        )
        if result.start_offset == UNKNOWN:
            self._store(StateWrite(NO_WRITE, start_offset, 0, []))  # or a reload would skip ahead
        self._copy_dead_letters()
        self._wake()

    def _first_offset(self) -> WithJobs[int]:
        """Return the offset at which a new group starts (`share.auto.offset.reset`)."""
        log = self.partition.log
        policy = self._settings().auto_offset_reset
        if policy == "earliest":
            return log.log_start_offset

        if policy != "latest":
            timestamp = self._clock.now().wall_ms - duration_ms(policy.removeprefix("by_duration:"))
            found = yield from log.offset_for_timestamp(timestamp, WorkBudget())
            if found is not None:
                return found.offset
        return self.partition.high_watermark

    def _store(self, write: StateWrite | None) -> Deferred[PartitionFailure | None]:
        """Write a state change to the share coordinator, or succeed immediately if there is none."""
        self._schedule_expiry()
        if write is None:
            return settled_deferred(None)
        stored: Deferred[PartitionFailure | None] = Deferred()

        def on_result(result: write_share_group_state_response.PartitionResult) -> None:
            self._open_writes -= 1
            stored.settle(self._on_stored(write, ErrorCode(result.error_code), result.error_message))

        self._open_writes += 1
        data = write_share_group_state_request.PartitionData(
            partition=self.key.partition,
            state_epoch=self._state_epoch,
            leader_epoch=self._leader_epoch,
            start_offset=write.start_offset,
            delivery_complete_count=write.delivery_complete_count,
            state_batches=encode_batches(StateBatch, write.batches),
        )
        self._states.submit(WriteState(self.key, data)).on_result(on_result)
        return stored

    def _on_stored(self, write: StateWrite, error: ErrorCode, message: str | None) -> PartitionFailure | None:
        if self._state is not None and write.id != NO_WRITE:
            self._state.finish_write(write.id, is_stored=not error)

        failure = _failure(error, message) if error else None
        if failure is not None:
            _log.error("Failed to write the share group state for share partition: %s: %s", self.key, message)
            if error in _GONE:
                self.close(*failure)

        if self.failure is None:
            self._copy_dead_letters()
            self._schedule_expiry()
            self._wake()
        return failure

    # The dead-letter queue

    def _copy_dead_letters(self) -> None:
        """Copy unprocessed records to the group's dead-letter queue, if it has one."""
        assert self._state is not None, "the state is loaded"
        for letters in self._state.start_dead_letter_copies():
            self._open_writes += 1
            self._run(self._copy(letters))

    def _copy(self, letters: DeadLetters) -> WithJobs[None]:
        settings = self._settings()
        partition = self.partition
        originals: dict[int, Original] = {}
        if settings.copies_dead_letters:
            offsets = range(letters.first, letters.last + 1)
            originals = yield from read_records(partition.log, offsets, partition.high_watermark)

        self._queues.write(
            self.key.group_id, settings.dead_letter_topic, letters, partition.topic_partition, originals
        ).on_result(partial(self._on_copied, letters.id))

    def _on_copied(self, copy_id: int, failure: str | None) -> None:
        self._open_writes -= 1
        if failure is not None:
            _log.error("Failed to write to DLQ, proceeding to ARCHIVED regardless. %s", failure)
        if self._state is not None and self.failure is None:
            self._store(self._state.finish_dead_letter_copy(copy_id))
            self._wake()

    # Changes

    def _on_partition_change(self) -> None:
        """Deliver new records, or stop if this broker no longer leads the partition in the same epoch."""
        leader = self.partition.leader
        if leader is None or leader.epoch != self._leader_epoch:
            self.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        else:
            self._wake()

    def _wake(self) -> None:
        for watcher in list(self._watchers.values()):
            watcher()

    def _schedule_expiry(self) -> None:
        """Set the timer for the next acquisition lock to expire."""
        at_ms = None if self._state is None or self.failure is not None else self._state.next_deadline()
        if self._deadline is not None:
            if self._deadline.at_ms == at_ms:
                return
            self._deadline.cancel()
        self._deadline = None if at_ms is None else self._deadlines.at(at_ms, self._expire)

    def _expire(self) -> None:
        self._deadline = None
        assert self._state is not None, "only a loaded state has locks"
        self._store(self._state.expire_locks(self._clock.mono_ms()))
        self._copy_dead_letters()
        self._wake()


def _failure(error: ErrorCode, message: str | None) -> PartitionFailure:
    """Map a share coordinator error to the error that clients see."""
    if error in _UNAVAILABLE:
        return PartitionFailure(ErrorCode.COORDINATOR_NOT_AVAILABLE, message)
    if error in _FENCED:
        return PartitionFailure(ErrorCode.NOT_LEADER_OR_FOLLOWER, message)
    return PartitionFailure(error if error in _GONE else ErrorCode.UNKNOWN_SERVER_ERROR, message)
