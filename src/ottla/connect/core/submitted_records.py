"""Tracks a source's offsets, which only advance over a contiguous run of acknowledged records."""

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Mapping

from msgspec import Struct

from ottla.connect.core.source_offsets import Position, SourceOffset

OnDurable = Callable[[], object]


class Submitted(Struct, eq=False):
    """A record that a source has submitted, or an offset change that has no record."""

    offset: Position | None
    has_offset: bool
    """Whether this entry changes the offset of its source partition.

    If so, an offset of None deletes the stored offset.
    """
    on_durable: OnDurable | None
    is_acknowledged: bool
    """Set once Kafka has acknowledged the record or its dead letter, or the record is deliberately
    dropped."""


class _Partition:
    """The pending records and offsets for one source partition.

    From the most advanced to the least, the four offsets are `last`, `advanced`, `taken` and `stored`.
    """

    __slots__ = ("advanced", "fields", "last", "last_record", "records", "stored", "taken")

    def __init__(self, fields: Position | None, offset: Position | None) -> None:
        self.fields = None if fields is None else dict(fields)
        self.records: deque[Submitted] | None = None
        """The pending records, starting at the first unacknowledged one. None if there are none."""
        self.last_record: Submitted | None = None
        """The record that set `last`, for as long as any record is pending."""
        self.last = self.advanced = self.taken = self.stored = offset


class SubmittedRecords:
    """Tracks a task's records from submission until Kafka acknowledges them.

    Records for different topic partitions can be acknowledged in any order. If a source partition submitted
    records 1, 2 and 3, and only 1 and 3 are acknowledged, its offset only advances to record 1.

    Pending records may share an offset, such as the cursor after their page. Only the last of them stores it,
    because a restart would otherwise skip the rest of the page.
    """

    def __init__(self, stored: Iterable[SourceOffset]) -> None:
        self._partitions = {
            _key(entry.partition): _Partition(entry.partition, entry.offset)
            for entry in stored
            if entry.offset is not None
        }
        self._waiting: dict[Hashable, _Partition] = {}
        """The source partitions that have pending records."""
        self._advanced: dict[Hashable, _Partition] = {}
        """The partitions whose offsets have advanced since the last call to `take_offsets`."""
        self._recent: _Partition | None = None
        """The last record's partition, cached for as long as it has pending records."""
        self.count = 0
        """The number of records that `advance` has not removed yet."""

    def submit(self, fields: Position | None, record: Submitted) -> None:
        """Add a source partition's next record. Raises TypeError if `fields` contains a list or mapping."""
        partition = self._recent
        if partition is None or partition.fields != fields:
            partition = self._recent = self._wait_for(fields)
        assert partition.records is not None, "a waiting partition has a record queue"
        partition.records.append(record)
        if record.has_offset:
            if partition.last_record is not None and partition.last == record.offset:
                partition.last_record.has_offset = False
            partition.last = record.offset
            partition.last_record = record
        self.count += 1

    def advance(self) -> list[OnDurable]:
        """Remove the acknowledged records from the front of each partition's queue.

        Returns the removed records' callbacks, in record order.
        """
        callbacks = []
        for key, partition in list(self._waiting.items()):
            records = partition.records
            last = None
            assert records is not None, "a waiting partition has a record queue"

            self.count -= len(records)
            while records and records[0].is_acknowledged:
                record = records.popleft()
                if record.has_offset:
                    last = record
                if record.on_durable is not None:
                    callbacks.append(record.on_durable)
            self.count += len(records)

            if last is not None:
                partition.advanced = last.offset
                self._advanced[key] = partition
            if not records:
                self._stop_waiting(key, partition)

        assert bool(self.count) == bool(self._waiting), "each pending record holds back a source partition"
        return callbacks

    def take_offsets(self) -> dict[Hashable, SourceOffset]:
        """Return the offsets that have advanced since the last call, keyed by source partition."""
        advanced = self._advanced
        self._advanced = {}
        for key, partition in advanced.items():
            partition.taken = partition.advanced
            self._forget_if_unused(key, partition)
        return {key: SourceOffset(partition.fields, partition.taken) for key, partition in advanced.items()}

    def mark_stored(self, offsets: Mapping[Hashable, SourceOffset]) -> None:
        """Record that the offsets returned by `take_offsets` have been stored durably."""
        for key, (_, offset) in offsets.items():
            if key in self._partitions:
                self._partitions[key].stored = offset

    def stored_offset(self, fields: Position | None) -> Position | None:
        partition = self._partitions.get(_key(fields))
        return None if partition is None or partition.stored is None else dict(partition.stored)

    def roll_back(self) -> None:
        """Discard all records and offsets since `take_offsets`, because their transaction was aborted."""
        changed = self._waiting | self._advanced
        self._advanced.clear()
        self.count = 0
        for key, partition in changed.items():
            partition.last = partition.advanced = partition.taken
            self._stop_waiting(key, partition)

    def offset(self, fields: Position | None) -> Position | None:
        """Return the offset of a partition's last submitted record, falling back to the stored offset."""
        partition = self._partitions.get(_key(fields))
        last = None if partition is None else partition.last
        return None if last is None else dict(last)

    def offsets(self) -> list[tuple[Position, Position]]:
        """Return every partition that has an offset, paired with that offset."""
        # Copy the partitions before iterating, because any thread may call this method.
        pairs = [(partition.fields, partition.last) for partition in list(self._partitions.values())]
        return [
            (dict(fields), dict(last)) for fields, last in pairs if fields is not None and last is not None
        ]

    def _wait_for(self, fields: Position | None) -> _Partition:
        key = _key(fields)
        if (partition := self._partitions.get(key)) is None:
            partition = self._partitions[key] = _Partition(fields, None)
        if partition.records is None:
            partition.records = deque()
            self._waiting[key] = partition
        return partition

    def _stop_waiting(self, key: Hashable, partition: _Partition) -> None:
        self._waiting.pop(key, None)
        partition.records = partition.last_record = self._recent = None
        self._forget_if_unused(key, partition)

    def _forget_if_unused(self, key: Hashable, partition: _Partition) -> None:
        if partition.taken is None and partition.records is None and key not in self._advanced:
            del self._partitions[key]


def _key(fields: Position | None) -> Hashable:
    return None if fields is None else frozenset(fields.items())
