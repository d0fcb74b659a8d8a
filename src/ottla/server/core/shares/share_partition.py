"""Delivers a partition's records to the members of a share group (KIP-932).

The group works through the log with a sliding window, from `start_offset` to `end_offset`. Every record
before the window is finished, and no record after it has been delivered yet.

A member acquires records for a limited time. Its acknowledgement takes effect only once the share coordinator
has stored the new state, and until then no member can acquire or acknowledge those records. If the state
can't be stored, the member keeps holding the records.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import groupby
from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.shares.config import DeliverySettings
from ottla.server.core.shares.log_batches import LogBatch, contiguous_ranges, end_of_batch, split_at_batches
from ottla.server.core.shares.record_state import FINAL_STATES, AcknowledgeType, RecordState, StateBatch
from ottla.server.core.shares.runs import NO_WRITE, Run, Runs


class Acknowledgement(NamedTuple):
    """Acknowledges offsets `first` to `last`, with either one type for all records or one for each."""

    first: int
    last: int
    types: Sequence[int]


class StateWrite(NamedTuple):
    """A state change that the share coordinator must persist."""

    id: int
    """The id to pass to `finish_write`, or NO_WRITE if the change took effect without waiting."""
    start_offset: int
    delivery_complete_count: int
    """The number of records in the window that won't be delivered again."""
    batches: list[StateBatch]


class DeadLetters(NamedTuple):
    """Consecutive records to copy to the dead-letter queue."""

    id: int
    """The id to pass to `finish_dead_letter_copy` once the records have been copied."""
    first: int
    last: int
    delivery_count: int
    reason: str
    """Why the records weren't processed, using Kafka's wording."""


REJECTED: Final = "Offset rejected by client."
DELIVERED_TOO_OFTEN: Final = "Offset delivery count exceeded the threshold."
_COUNT_MAX: Final = 2**31 - 1


class SharePartition:
    """Tracks a share group's delivery state for one partition. It lives on the partition leader."""

    def __init__(self, start_offset: int, stored: Iterable[StateBatch], settings: DeliverySettings) -> None:
        """Resume from the state that the share coordinator has stored."""
        self.settings = settings
        self.start_offset = self.end_offset = start_offset
        self._runs = Runs()
        """The state of every record in the window, in offset order."""
        self._last_write = NO_WRITE
        for batch in stored:
            # Records in gaps were acquired but never acknowledged.
            self._extend(batch.first, RecordState.AVAILABLE)
            self._extend(batch.last + 1, batch.state, batch.delivery_count)
        self._advance_start()

    @property
    def next_fetch_offset(self) -> int:
        """The first offset from which a member can acquire records."""
        return next((run.first for run in self._runs if run.is_available), self.end_offset)

    @property
    def can_acquire(self) -> bool:
        """Whether a member could acquire records, provided that the log has any."""
        return self._room > 0 or self.next_fetch_offset < self.end_offset

    @property
    def _room(self) -> int:
        return self.settings.partition_max_record_locks - (self.end_offset - self.start_offset)

    def next_deadline(self) -> int | None:
        """Return when `expire_locks` must next be called, or None if no records are locked."""
        return min([run.lock_until_ms for run in self._runs if run.is_locked], default=None)

    # Acquiring

    def acquire(
        self,
        member_id: str,
        log: Sequence[LogBatch],
        now_ms: int,
        *,
        max_records: int,
        batch_size: int = 1,
        is_strict: bool = False,
        skipped: Iterable[LogBatch] = (),
    ) -> list[StateBatch]:
        """Acquire records for a member.

        Args:
            member_id: The member that is acquiring the records.
            log: The batches that were read, starting at `next_fetch_offset`. Must not be empty.
            now_ms: The current monotonic time.
            max_records: How many records the member wants.
            batch_size: How many records the member wants to process at once. Larger ranges are split.
            is_strict: Whether `max_records` is a hard limit. Log batches are only split to meet a hard limit.
            skipped: The parts of `log` that must not be delivered, namely aborted transactions and gaps
                within batches.
        """
        last = log[-1].last
        fetched_from = self.next_fetch_offset
        self._add_batches(log, fetched_from, room=min(max_records, self._room))
        for batch in skipped:
            self._archive(*batch)

        acquired: list[StateBatch] = []
        for run in self._runs.overlapping(fetched_from, last):
            if not run.is_available or max_records <= 0:
                continue

            first = run.first
            run_last = min(run.last, last)
            portion = self._portion(run.delivery_count, run_last - first + 1)
            if portion is not None and acquired:
                break

            taken = min(max_records, portion or max_records)
            end = first + taken - 1
            if portion is None and not is_strict:
                end = end_of_batch(log, end)
            end = min(end, run_last)

            self._lock(first, end, member_id, now_ms)
            acquired += split_at_batches(first, end, run.delivery_count + 1, log, batch_size)
            max_records -= end - first + 1
            if portion is not None:
                break

        self._advance_start()
        return acquired

    def _portion(self, delivery_count: int, available: int) -> int | None:
        """Return how many of `available` records to deliver together, or None for all.

        The portion shrinks as the delivery count grows, down to a single record for the last attempt, so that
        a poison pill doesn't cause its neighbours to be archived too.
        """
        limit = self.settings.delivery_count_limit
        divided_from = max(2, (limit + 1) // 2)
        if delivery_count < divided_from:
            return None
        return 1 if delivery_count >= limit - 1 else max(1, available >> (delivery_count - divided_from + 1))

    def _lock(self, first: int, last: int, member_id: str, now_ms: int) -> None:
        until_ms = now_ms + self.settings.record_lock_duration_ms
        self._runs.change(
            first,
            last,
            lambda run: run._replace(
                state=RecordState.ACQUIRED,
                delivery_count=run.delivery_count + 1,
                member_id=member_id,
                lock_until_ms=until_ms,
            ),
        )

    # Acknowledging

    def acknowledge(
        self, member_id: str, acknowledgements: Sequence[Acknowledgement], now_ms: int
    ) -> StateWrite | None:
        """Apply a member's acknowledgements, which must be in offset order, and return any state to store.

        Raises:
            ApiError: If the member doesn't hold one of the records. In that case, nothing changes.
        """
        for acknowledgement in acknowledgements:
            self._check(member_id, acknowledgement)

        write_id = self._last_write = self._last_write + 1
        for first, last, types in acknowledgements:
            start = first
            for type_, same_type in groupby(types):
                end = last if len(types) == 1 else start + len(list(same_type)) - 1
                if type_ == AcknowledgeType.RENEW:
                    self._runs.change(start, end, partial(self._renew, now_ms=now_ms))
                else:
                    kind = AcknowledgeType(type_)
                    self._runs.change(start, end, partial(self._start_write, kind=kind, write_id=write_id))
                start = end + 1

        return self._write(write_id)

    def release(self, member_id: str) -> StateWrite | None:
        """Release all the unacknowledged records held by a member that has left."""
        write_id = self._last_write = self._last_write + 1
        self._runs.change_all(
            lambda run: (
                self._start_write(run, AcknowledgeType.RELEASE, write_id)
                if run.is_locked and run.member_id == member_id
                else run
            )
        )
        return self._write(write_id)

    def finish_write(self, write_id: int, *, is_stored: bool) -> None:
        """Complete a state write, or roll it back if the share coordinator failed to store it."""

        def finish(run: Run) -> Run:
            if run.write_id != write_id:
                return run
            if is_stored:
                return Run(*run[:4], reason=run.reason)
            return run._replace(state=RecordState.ACQUIRED, write_id=NO_WRITE, reason="")

        self._runs.change_all(finish)
        self._advance_start()

    def expire_locks(self, now_ms: int) -> StateWrite | None:
        """Release the records that weren't acknowledged before their locks expired."""
        expired: list[StateBatch] = []

        def expire(run: Run) -> Run:
            if not run.is_locked or run.lock_until_ms > now_ms:
                return run
            released = self._release(Run(*run[:4]))
            expired.append(StateBatch(*released[:4]))
            return released

        self._runs.change_all(expire)
        return self._write_now(expired)

    def _check(self, member_id: str, acknowledgement: Acknowledgement) -> None:
        first, last, types = acknowledgement
        if last < self.start_offset:
            return  # already finished, or deleted from the log
        if last >= self.end_offset:
            raise ApiError(
                ErrorCode.INVALID_REQUEST if self._runs else ErrorCode.INVALID_RECORD_STATE,
                "Batch record not found. The last offset in request is past acquired records.",
            )

        for run in self._runs.overlapping(first, last):
            if not run.is_locked:
                raise _invalid_state(
                    "The batch cannot be acknowledged. The batch is not in the acquired state."
                )
            if run.member_id != member_id:
                raise _invalid_state("Member is not the owner of batch record")

        if AcknowledgeType.RENEW in types and not self.settings.renew_acknowledge_enable:
            raise _invalid_state("Renewing acquisition locks is not enabled for the group.")

    def _renew(self, run: Run, now_ms: int) -> Run:
        return run._replace(lock_until_ms=now_ms + self.settings.record_lock_duration_ms)

    def _start_write(self, run: Run, kind: AcknowledgeType, write_id: int) -> Run:
        if kind is AcknowledgeType.RELEASE:
            run = self._release(run)
        elif kind is AcknowledgeType.REJECT:
            run = self._give_up(run, REJECTED)
        else:
            accepted = kind is AcknowledgeType.ACCEPT
            run = run._replace(state=RecordState.ACKNOWLEDGED if accepted else RecordState.ARCHIVED)
        return run._replace(write_id=write_id)

    def _release(self, run: Run) -> Run:
        """Make records available again, unless they have reached the delivery limit."""
        if run.delivery_count >= self.settings.delivery_count_limit:
            return self._give_up(run, DELIVERED_TOO_OFTEN)
        return run._replace(state=RecordState.AVAILABLE)

    def _give_up(self, run: Run, reason: str) -> Run:
        """Archive unprocessed records, first copying them to the dead-letter queue if there is one."""
        if self.settings.has_dead_letter_queue:
            return run._replace(state=RecordState.ARCHIVING, reason=reason)
        return run._replace(state=RecordState.ARCHIVED)

    def _write(self, write_id: int) -> StateWrite | None:
        batches = [StateBatch(*run[:4]) for run in self._runs if run.write_id == write_id]
        return self._state_write(write_id, batches) if batches else None

    def _write_now(self, changed: list[StateBatch]) -> StateWrite | None:
        """Return the state to store for a change that takes effect without waiting for the write."""
        if not changed:
            return None
        write = self._state_write(NO_WRITE, changed)
        self._advance_start()
        return write

    def _state_write(self, write_id: int, batches: list[StateBatch]) -> StateWrite:
        start_offset = self.start_offset
        finished = sum([run.last - run.first + 1 for run in self._runs if run.state in FINAL_STATES])

        if finished > _COUNT_MAX:
            # The window contains a huge gap, which would overflow the count. Move the start offset past
            # everything that this write finishes, so that the lag stays accurate.
            for run in self._runs:
                if run.state not in FINAL_STATES or run.write_id not in (NO_WRITE, write_id):
                    break
                start_offset = run.last + 1
            finished -= start_offset - self.start_offset

        return StateWrite(write_id, start_offset, min(finished, _COUNT_MAX), batches)

    # The dead-letter queue

    def start_dead_letter_copies(self) -> list[DeadLetters]:
        """Return the records that must be copied to the dead-letter queue now."""
        copies: list[DeadLetters] = []

        def start(run: Run) -> Run:
            if run.state is not RecordState.ARCHIVING or run.write_id:
                return run
            self._last_write += 1
            is_last = run.delivery_count >= self.settings.delivery_count_limit
            reason = run.reason or (DELIVERED_TOO_OFTEN if is_last else REJECTED)
            copies.append(DeadLetters(self._last_write, run.first, run.last, run.delivery_count, reason))
            return run._replace(write_id=self._last_write)

        if any(run.state is RecordState.ARCHIVING for run in self._runs):
            self._runs.change_all(start)
        return copies

    def finish_dead_letter_copy(self, copy_id: int) -> StateWrite | None:
        """Archive records that have been copied to the dead-letter queue, and return any state to store."""
        archived: list[StateBatch] = []

        def finish(run: Run) -> Run:
            if run.write_id != copy_id:
                return run
            archived.append(StateBatch(run.first, run.last, RecordState.ARCHIVED, run.delivery_count))
            return Run(*archived[-1])

        self._runs.change_all(finish)
        return self._write_now(archived)

    # The window

    def advance_to(self, log_start_offset: int) -> int:
        """Skip offsets that were deleted from the log, and return how many of them were unfinished."""
        unfinished = max(0, log_start_offset - self.end_offset) + sum(
            min(run.last + 1, log_start_offset) - run.first
            for run in self._runs
            if run.first < log_start_offset and run.state not in FINAL_STATES
        )

        self._runs[:] = [
            run if run.first >= log_start_offset else run._replace(first=log_start_offset)
            for run in self._runs
            if run.last >= log_start_offset
        ]

        self.start_offset = max(self.start_offset, log_start_offset)
        self.end_offset = max(self.end_offset, log_start_offset)
        self._advance_start()
        return unfinished

    def _advance_start(self) -> None:
        """Remove finished records from the start of the window."""
        finished = next(
            (index for index, run in enumerate(self._runs) if not run.is_finished), len(self._runs)
        )
        del self._runs[:finished]
        self.start_offset = self._runs[0].first if self._runs else self.end_offset

    def _add_batches(self, log: Sequence[LogBatch], fetched_from: int, room: int) -> None:
        """Extend the window with batches from `log`, until about `room` records have been added.

        Gaps between batches, such as those left by compaction, are archived right away and don't use up any
        room.
        """
        gap_start = fetched_from
        for first, last in contiguous_ranges(log):
            self._archive(gap_start, first - 1)
            gap_start = last + 1
            if room > 0 and last >= self.end_offset:
                self._extend(first, RecordState.ARCHIVED)
                end_offset = 1 + min(last, end_of_batch(log, self.end_offset + room - 1))
                room -= end_offset - self.end_offset
                self._extend(end_offset, RecordState.AVAILABLE)

    def _extend(self, end_offset: int, state: RecordState, delivery_count: int = 0) -> None:
        """Extend the window to `end_offset`, unless it already reaches that far."""
        if end_offset > self.end_offset:
            self._runs.append(Run(self.end_offset, end_offset - 1, state, delivery_count))
            self.end_offset = end_offset

    def _archive(self, first: int, last: int) -> None:
        """Archive the available records in a range without delivering them."""
        self._runs.change(
            first, last, lambda run: run._replace(state=RecordState.ARCHIVED) if run.is_available else run
        )


def _invalid_state(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_RECORD_STATE, message)
