"""The queue of fetched records, which also tracks the offsets that can be committed."""

from collections import Counter, deque
from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import groupby, islice, pairwise
from operator import attrgetter
from typing import Any

from ottla.client.consuming.loop_yielder import LoopYielder
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.handled_ranges import HandledRanges
from ottla.client.core.offset_gaps import gap_start, with_gap
from ottla.client.core.producer.batch import record_size
from ottla.client.topic import RecordDeserializer, UndecodableRecord
from ottla.protocol.ids import TopicPartition

Positions = dict[TopicPartition, CommittedOffset]
Deserializer = RecordDeserializer[Any, Any] | None
"""A function that decodes a record, or None if keys and values stay bytes."""
_EMPTY_RUN = deque[RawRecord]()
_topic_and_partition: Callable[[RawRecord], Any] = attrgetter("topic", "partition")
"""Returns a plain tuple that equals the record's `TopicPartition`, but is much cheaper to create."""


class RecordQueue:
    """A consumer's record queue, shared by the asyncio API and the blocking API.

    A record is first queued, then held by the application, and finally handled. It leaves the queue only when
    the application receives it, so that a timeout, cancellation or error can never skip it. It counts as
    handled once the application asks for more records or commits it. Outside this class, only `RecordReader`
    and `RawIterator` modify `runs` and `held`, and both run on the event loop.

    The event loop may call any method, while a blocking consumer's thread calls only `len`, `pop` and
    `pop_many`. A lock isn't an option, because a signal handler can interrupt that thread at any point and
    then wait for the event loop. Two rules take its place:

    - A record belongs to the thread that removes it from its run. The application removes from the front,
      and the event loop drops from the back.
    - The application sets `held` before it reads `is_open` and removes a record. The event loop reads `held`
      last, so it finds each unhandled record in a run, in `held`, or in both.
    """

    def __init__(self) -> None:
        self.is_open = False
        self.runs: deque[deque[RawRecord]] = deque()
        """The queued records, grouped into runs. Each run comes from one partition, and is removed once
        empty."""
        self._ends: Positions = {}
        """The position just after each partition's last queued record."""
        self.held: RawRecord | list[RawRecord] | None = None
        """The result of the last `pop` or `pop_many`, kept until the application asks for more."""
        self._held_starts: tuple[object, Positions] = None, {}
        """Caches the first unhandled position in each partition, along with the `held` value that these
        positions were computed from."""
        self._unfinished: dict[TopicPartition, dict[int, RawRecord]] = {}
        """The records from `take` that haven't been passed to `finish` yet, by partition and offset."""
        self.unfinished_bytes = Counter[TopicPartition]()
        """The total size of the unfinished records' values, by partition."""
        self._handled_before: dict[TopicPartition, HandledRanges] = {}
        """Records beyond the committed offset that the partition's previous owner already handled."""
        self.notes_gaps = False
        """Whether a position after transaction markers says where the markers began (`offset_gaps.py`)."""
        self.running_attempts = 0
        self.yielder = LoopYielder()

    def __len__(self) -> int:
        return sum(map(len, self.runs.copy()))

    # --- for the application ---------------------------------------------------------------------

    def pop(self, deserialize: Deserializer) -> ConsumerRecord[Any, Any] | None:
        """Return the next record, or None if the caller must wait. `deserialize` errors propagate."""
        runs = self.runs
        try:
            run = runs[0]
            record = raw = run[0]
        except IndexError:
            self._remove_empty_runs()  # a signal may have interrupted the last call
            return None

        if deserialize is not None:
            try:
                record = deserialize(raw)
            except Exception as error:
                if self.handle_decode_error(raw, error):
                    raise
                return None

        self.held = raw
        try:
            if self.is_open:
                run.remove(raw)
                if not run:
                    self._remove_empty_runs()
                return record
        except ValueError:  # the event loop dropped it in the meantime
            pass
        self.held = None
        return None

    def pop_many(self, deserialize: Deserializer, max_records: int) -> list[ConsumerRecord[Any, Any]]:
        """Return records up to the first one that can't be decoded, or [] if the caller must wait.

        An error from `deserialize` is raised only if it occurs on the first record.
        """
        raw: list[RawRecord] = []
        runs: list[deque[RawRecord]] = []
        for run in self.runs.copy():
            try:
                raw += islice(run, max_records - len(raw))
            except RuntimeError:  # the run changed while we were reading it
                return []
            runs += [run] * (len(raw) - len(runs))
            if len(raw) == max_records:
                break

        records: list[ConsumerRecord[Any, Any]] = raw.copy() if deserialize is None else []
        if deserialize is not None:
            try:
                for record in raw:
                    records.append(deserialize(record))  # noqa: PERF401  # keep the records before an error
            except Exception as error:
                if not records and self.handle_decode_error(raw[0], error):
                    raise
            del raw[len(records) :]

        return records[: self._hold(raw, runs)] if raw else []

    def release(self) -> None:
        """Mark the held records as handled, because the application is asking for more."""
        self.held = None

    def mark_handled(self, positions: Positions) -> None:
        """Mark the held records before `positions` as handled."""
        starts = self._starts()
        returned = self._next_positions()
        for partition in positions.keys() & starts.keys() & returned.keys():
            if starts[partition].offset <= positions[partition].offset <= returned[partition].offset:
                starts[partition] = positions[partition]

    def past_markers(self, positions: Positions) -> Positions:
        """Move each position that follows a partition's last held record past any transaction markers.

        A commit at a marker would stop the group once retention has deleted that marker.
        """
        returned = self._next_positions()
        held = self.held if isinstance(self.held, list) else []
        ends = {partition_of(record): record.offset + 1 for record in first_of_each_partition(held[::-1])}
        return positions | {
            partition: returned[partition]
            for partition in positions.keys() & self._starts().keys()
            if positions[partition].offset == ends[partition] < returned[partition].offset
        }

    def take(self) -> Iterator[RawRecord]:
        """Yield queued records, which stay unhandled until `finish`, even if later records are read.

        Each record leaves the queue only when it is yielded, so the caller may stop at any point. Use this
        only on the event loop, and don't await between two records.
        """
        self.release()
        while self.is_open and self.runs:
            run = self.runs[0]
            if not run:  # a signal may have interrupted `pop`
                self.runs.popleft()
                continue

            partition = partition_of(run[0])
            before = self._handled_before.get(partition)
            while run:
                record = run.popleft()
                if not run:
                    self.runs.popleft()
                # A record may be re-read only because an earlier record was unfinished.
                if before is None or not before.covers(record):
                    self._unfinished.setdefault(partition, {})[record.offset] = record
                    self.unfinished_bytes[partition] += len(record.value or b"")
                    yield record

    def unfinished(self, partition: TopicPartition) -> Mapping[int, RawRecord]:
        """Return the records from `take` that haven't been passed to `finish` yet, by offset."""
        return self._unfinished.get(partition, {})

    def is_unfinished(self, record: RawRecord) -> bool:
        """Return whether this very record is unfinished, rather than another one with the same offset."""
        return self._unfinished.get(_topic_and_partition(record), {}).get(record.offset) is record

    def finish(self, records: Iterable[RawRecord]) -> None:
        """Mark records from `take` as handled, unless a seek or a revocation has dropped them."""
        for partition, finished in groupby(records, _topic_and_partition):
            unfinished = self._unfinished.get(partition, {})
            for record in finished:
                if unfinished.get(record.offset) is record:
                    del unfinished[record.offset]
                    self.unfinished_bytes[partition] -= len(record.value or b"")

            if not unfinished:
                self._unfinished.pop(partition, None)
                self.unfinished_bytes.pop(partition, None)

    # --- for the consumer ------------------------------------------------------------------------

    def set_open(self, *, is_open: bool) -> None:
        """Start or stop delivering records to the application."""
        self.is_open = is_open

    def append(self, partition: TopicPartition, records: list[RawRecord], end: CommittedOffset) -> None:
        """Queue records from one partition. `end` is the position just after the last one."""
        if self.notes_gaps and not records and partition in self._ends:
            end = with_gap(gap_start(self._ends[partition]), end)
        self._ends[partition] = end
        if records:
            self.runs.append(deque(records))

    @property
    def is_idle(self) -> bool:
        """Whether the application currently isn't working on any record.

        Some records may still be waiting for a retry.
        """
        return self.held is None and not self.running_attempts

    def holds(self, partition: TopicPartition) -> bool:
        """Return whether the application is holding any records from `partition`.

        Records from before a seek or a revocation do not count.
        """
        return partition in self._starts()

    def size_bytes(self) -> int:
        """Return the total size of the queued records."""
        records = (record for run in self.runs.copy() for record in run.copy())
        return sum(record_size(record.key, record.value, record.headers) for record in records)

    def is_drained(self, partition: TopicPartition) -> bool:
        """Return whether none of the partition's records are queued or unfinished."""
        is_queued = any(first[:2] == partition for _, first in self._first_records())
        return not is_queued and partition not in self._unfinished

    def returned(self) -> Positions:
        """Return each partition's position after the records that have been returned so far.

        If a partition has unfinished records, its position is that of the first unfinished record.
        """
        return _lowest(self._next_positions(), self._first_unfinished())

    def handled(self, including: Sequence[RawRecord] = ()) -> Positions:
        """Return the position of the first unhandled record in each partition.

        Each position's metadata lists any later records that have already been handled. The records in
        `including` are treated as handled too.
        """
        returned = self._next_positions()
        positions = _lowest(returned, self._starts())
        included = set(map(id, including))
        for partition in positions.keys() & {*self._unfinished, *self._handled_before}:
            positions[partition] = self._first_unhandled(partition, positions[partition], included)

        assert all(
            position.offset <= returned[partition].offset for partition, position in positions.items()
        ), "only records that the application received can be committed"
        return positions

    def _first_unhandled(
        self, partition: TopicPartition, unread: CommittedOffset, including: Container[int]
    ) -> CommittedOffset:
        unhandled = [
            CommittedOffset(offset, record.leader_epoch)
            for offset, record in sorted(self.unfinished(partition).items())
            if offset < unread.offset and id(record) not in including
        ] + [unread]

        between = [range(first.offset + 1, second.offset) for first, second in pairwise(unhandled)]
        before = self._handled_before.get(partition, HandledRanges())
        ahead = [range(max(offsets.start, unread.offset), offsets.stop) for offsets in before.ranges]
        leader_epoch = before.leader_epoch if any(ahead) else unread.leader_epoch
        return HandledRanges(between + ahead, leader_epoch).attach_to(unhandled[0])

    def set_position(self, partition: TopicPartition, position: CommittedOffset | None) -> None:
        """Set the position of `partition`. If `position` is None, forget the partition."""
        self._drop(partition)
        self._starts().pop(partition, None)
        self._unfinished.pop(partition, None)
        self.unfinished_bytes.pop(partition, None)
        self._handled_before.pop(partition, None)

        if position is not None and (before := HandledRanges.of(position)).ranges:
            self._handled_before[partition] = before
        if position is None:
            self._ends.pop(partition, None)
        else:
            self._ends[partition] = position

    def drop_queued(
        self, partition: TopicPartition, limit: CommittedOffset | None = None
    ) -> CommittedOffset | None:
        """Remove a partition's queued records, and return where to fetch next (at most `limit`)."""
        position = self._drop(partition) or self._ends.get(partition)
        if limit is not None and (position is None or limit.offset <= position.offset):
            position = limit
        if position is not None:
            self._ends[partition] = position
        return position

    # --- details ---------------------------------------------------------------------------------

    def handle_decode_error(self, record: RawRecord, error: Exception) -> bool:
        """Handle an error from decoding the first record, and return whether the caller should raise it.

        The result is False if the queue has changed in the meantime. After an UndecodableRecord error the
        record counts as delivered, so the next call skips it. After any other error, the next call retries
        the record.
        """
        runs = [run for run, first in self._first_records() if first is record]
        if not (self.is_open and runs):
            return False
        self.held = None
        return not isinstance(error, UndecodableRecord) or self._hold([record], runs) == 1

    def _hold(self, records: list[RawRecord], runs: list[deque[RawRecord]]) -> int:
        """Move records from the queue to `held`, stopping at any dropped one, and return the count.

        `runs[i]` is the run that contains `records[i]`.
        """
        self.held = records
        removed: list[None] = []
        if self.is_open:
            with suppress(ValueError):
                removed += map(deque[Any].remove, runs, records)

        if len(removed) < len(records):
            self.held = records[: len(removed)] or None
        self._remove_empty_runs()
        return len(removed)

    def _drop(self, partition: TopicPartition) -> CommittedOffset | None:
        """Remove a partition's queued records, and return the position of the first one."""
        dropped: list[RawRecord] = []
        for run, first in reversed(self._first_records()):
            if first[:2] == partition:
                with suppress(IndexError):
                    while True:
                        dropped.append(run.pop())
                with suppress(ValueError):
                    self.runs.remove(_EMPTY_RUN)
        return first_positions(dropped[-1:]).get(partition)

    def _remove_empty_runs(self) -> None:
        """Remove the empty runs at the front.

        `popleft` is not safe here: if both threads called it for the same empty run, the second call would
        remove the next run.
        """
        try:
            while self.runs and not self.runs[0]:
                self.runs.remove(_EMPTY_RUN)
        except (IndexError, ValueError):  # the other thread got there first
            pass

    def _first_records(self) -> list[tuple[deque[RawRecord], RawRecord]]:
        firsts = []
        for run in self.runs.copy():
            with suppress(IndexError):
                firsts.append((run, run[0]))
        return firsts

    def _next_positions(self) -> Positions:
        return self._ends | first_positions(first for _, first in self._first_records())

    def _first_unfinished(self) -> Positions:
        return first_positions([next(iter(records.values())) for records in self._unfinished.values()])

    def _starts(self) -> Positions:
        held = self.held
        if self._held_starts[0] is not held:
            if isinstance(held, list):
                records = held
            elif held is None:
                records = []
            else:
                records = [held]
            self._held_starts = held, first_positions(records)
        return self._held_starts[1]


def partition_of(record: ConsumerRecord[Any, Any]) -> TopicPartition:
    return tuple.__new__(TopicPartition, record[:2])  # twice as fast as the constructor


def first_of_each_partition(records: Sequence[RawRecord]) -> Collection[RawRecord]:
    return {_topic_and_partition(record): record for record in reversed(records)}.values()


def first_positions(records: Iterable[RawRecord]) -> Positions:
    """Return the position of the first record in each partition."""
    return {
        partition_of(record): CommittedOffset(record.offset, record.leader_epoch)
        for record in first_of_each_partition(list(records))
    }


def _lowest(positions: Positions, limits: Positions) -> Positions:
    return positions | {
        partition: limit
        for partition, limit in limits.items()
        if partition in positions and limit.offset < positions[partition].offset
    }
