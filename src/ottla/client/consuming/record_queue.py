"""The records that wait for the application, and the offsets that follow from them."""

import threading
from collections import deque
from collections.abc import Iterable
from itertools import chain, islice
from typing import Any

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.topic import RecordDeserializer, UndecodableRecord
from ottla.protocol.ids import TopicPartition

Positions = dict[TopicPartition, CommittedOffset]
Deserializer = RecordDeserializer[Any, Any] | None
"""None leaves keys and values as bytes."""


class RecordQueue:
    """The only queue of a consumer, for both APIs. Any thread may call its methods.

    A record is first queued, then held by the application, then handled. It leaves the queue only when the
    application gets it, so that no timeout, cancellation or error skips it. It is handled when the
    application asks for more records, or commits it. Deserializers run without the lock.
    Only `RecordReader` and `RawIterator`, which run in the event loop, change `runs` and `held` from outside.

    A signal handler can interrupt the application, and wait for the event loop, which needs the lock. Python
    runs such handlers at calls and in loops, so `len`, `pop` and `pop_many` have neither while they lock.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.is_open = False
        self.runs: deque[deque[RawRecord]] = deque()
        """Each run has records of one partition, and is not empty."""
        self._ends: Positions = {}
        """Positions after the queued records."""
        self.held: RawRecord | list[RawRecord] | None = None
        """The result of the last `pop` or `pop_many`, until the application asks again."""
        self._held_starts: tuple[object, Positions] = None, {}
        """A value of `held`, and its first unhandled position in each partition. Computed when needed."""
        self._unfinished: dict[TopicPartition, dict[int, RawRecord]] = {}
        """Records between `begin` and `finish`, by offset."""
        self._drops = 0
        """How often queued records were removed that the application did not get."""

    def __len__(self) -> int:
        with self._lock:
            runs = [*self.runs]
        return sum(map(len, runs))

    # --- for the application ---------------------------------------------------------------------

    def pop(self, deserialize: Deserializer) -> ConsumerRecord[Any, Any] | None:
        """Return the next record, or None if the caller must wait. Raises the error of `deserialize`."""
        runs = self.runs
        try:
            run = runs[0]
            record = raw = run[0]
        except IndexError:
            return None
        if deserialize is not None:
            try:
                record = deserialize(raw)
            except Exception as error:
                if self.deliver_error(raw, error):
                    raise
                return None
        with self._lock:
            if not (self.is_open and run and run[0] is raw):  # `_drop` empties the runs that it removes
                return None
            self.held = raw
            del run[0]
            if not run:
                del runs[0]
        return record

    def pop_many(self, deserialize: Deserializer, max_records: int) -> list[ConsumerRecord[Any, Any]]:
        """Return the next records, up to the first that can't be decoded. [] if the caller must wait.

        Raises the error of `deserialize` if the first record has one.
        """
        with self._lock:
            runs, drops = [*self.runs], self._drops
        raw = list(islice(chain.from_iterable(runs), max_records))
        records: list[ConsumerRecord[Any, Any]] = raw.copy() if deserialize is None else []
        if deserialize is not None:
            try:
                for each in raw:
                    records.append(deserialize(each))  # noqa: PERF401  # keeps those before an error
            except Exception as error:
                if not records and self.deliver_error(raw[0], error):
                    raise
            del raw[len(records) :]
        return records if raw and self._hold(raw, runs, drops) else []

    def release(self) -> None:
        """Count the held records as handled, because the application asks for more."""
        with self._lock:
            self.held = None

    def mark_handled(self, positions: Positions) -> None:
        """Count the held records before `positions` as handled."""
        with self._lock:
            starts, returned = self._starts(), self._next_positions()
            for partition in positions.keys() & starts.keys() & returned.keys():
                if starts[partition].offset <= positions[partition].offset <= returned[partition].offset:
                    starts[partition] = positions[partition]

    def begin(self, record: RawRecord) -> None:
        """Count the held `record` as unhandled until `finish`, while the application reads on."""
        with self._lock:
            self._unfinished.setdefault(partition_of(record), {})[record.offset] = record
            self.held = None

    def finish(self, record: RawRecord) -> None:
        """Count a record as handled that was passed to `begin`."""
        partition = partition_of(record)
        with self._lock:
            records = self._unfinished.get(partition, {})
            if records.get(record.offset) is record:
                del records[record.offset]
            if not records:
                self._unfinished.pop(partition, None)

    # --- for the consumer ------------------------------------------------------------------------

    def set_open(self, *, is_open: bool) -> None:
        """Allow or prevent that the application gets records."""
        with self._lock:
            self.is_open = is_open

    def append(self, partition: TopicPartition, records: list[RawRecord], end: CommittedOffset) -> None:
        """Queue records of one partition. `end` is the position after them."""
        with self._lock:
            self._ends[partition] = end
            if records:
                self.runs.append(deque(records))

    @property
    def is_idle(self) -> bool:
        """Whether the application has handled all records that it got."""
        return self.held is None and not self._unfinished

    def holds(self, partition: TopicPartition) -> bool:
        """Return whether the application holds records of `partition`, without a seek or revocation since."""
        with self._lock:
            return partition in self._starts()

    def returned(self) -> Positions:
        """Return the positions after the records that the application got, except unfinished ones."""
        with self._lock:
            return _lowest(self._next_positions(), self._first_unfinished())

    def handled(self) -> Positions:
        """Return the positions after the records that the application has handled."""
        with self._lock:
            return _lowest(_lowest(self._next_positions(), self._first_unfinished()), self._starts())

    def set_position(self, partition: TopicPartition, position: CommittedOffset | None) -> None:
        """Continue with another record of `partition`, or forget the partition with None."""
        with self._lock:
            self._drop(partition)
            self._starts().pop(partition, None)
            self._unfinished.pop(partition, None)
            if position is None:
                self._ends.pop(partition, None)
            else:
                self._ends[partition] = position

    def drop_queued(
        self, partition: TopicPartition, limit: CommittedOffset | None = None
    ) -> CommittedOffset | None:
        """Remove the queued records of `partition`. Returns the position to fetch, at most `limit`."""
        with self._lock:
            position = self._next_positions().get(partition)
            if limit is not None and (position is None or limit.offset <= position.offset):
                position = limit
            self._drop(partition)
            if position is not None:
                self._ends[partition] = position
            return position

    # --- details ---------------------------------------------------------------------------------

    def deliver_error(self, record: RawRecord, error: Exception) -> bool:
        """Return whether to raise the error of the first record. If not, the queue has changed meanwhile.

        UndecodableRecord delivers the record. After any other error, the next call tries the record again.
        """
        with self._lock:
            if not (self.is_open and self.runs and self.runs[0][0] is record):
                return False
            self.held = None
            runs, drops = [self.runs[0]], self._drops
        return not isinstance(error, UndecodableRecord) or self._hold([record], runs, drops)

    def _hold(self, records: list[RawRecord], runs: list[deque[RawRecord]], drops: int) -> bool:
        """Move the first records of `runs` to the application. Returns False if the queue has changed."""
        count, whole_runs = len(records), 0
        while whole_runs < len(runs) and count >= (size := len(runs[whole_runs])):
            count, whole_runs = count - size, whole_runs + 1
        shortened = [self.runs] * whole_runs + runs[whole_runs : whole_runs + 1] * count
        removals = map(deque[Any].popleft, shortened)
        with self._lock:
            if not (self.is_open and drops == self._drops and self.runs and self.runs[0][0] is records[0]):
                return False
            self.held = records
            _ = [*removals]  # pops the records in one step, which no signal handler can interrupt
        return True

    def _drop(self, partition: TopicPartition) -> None:
        for run in self.runs:
            if run[0][:2] == partition:
                run.clear()
                self._drops += 1
        kept = [run for run in self.runs if run]
        self.runs.clear()
        self.runs.extend(kept)

    def _next_positions(self) -> Positions:
        return self._ends | first_positions([run[0] for run in self.runs])

    def _first_unfinished(self) -> Positions:
        return first_positions([next(iter(records.values())) for records in self._unfinished.values()])

    def _starts(self) -> Positions:
        held = self.held
        if self._held_starts[0] is not held:
            records = held if isinstance(held, list) else [] if held is None else [held]
            self._held_starts = held, first_positions(records)
        return self._held_starts[1]


def partition_of(record: ConsumerRecord[Any, Any]) -> TopicPartition:
    return TopicPartition(record.topic, record.partition)


def first_positions(records: Iterable[RawRecord]) -> Positions:
    """Return the position of the first record of each partition."""
    firsts = {record[:2]: record for record in reversed(list(records))}
    return {partition_of(each): CommittedOffset(each.offset, each.leader_epoch) for each in firsts.values()}


def _lowest(positions: Positions, limits: Positions) -> Positions:
    return positions | {
        partition: limit
        for partition, limit in limits.items()
        if partition in positions and limit.offset < positions[partition].offset
    }
