"""Compares the replicas of a compacted partition, which remove old records at different times."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.records import Record, records
from ottla.sim.invariants import Invariant, Violation


@dataclass(slots=True)
class CompactedRecords:
    """The records of one partition that any replica had below its high watermark."""

    _records: dict[int, Record] = field(default_factory=dict)
    """The records by offset."""
    _newest: dict[bytes | None, int] = field(default_factory=dict)
    """Offset of the newest record of each key. A record of a transaction counts after its commit."""
    _undecided: dict[int, list[Record]] = field(default_factory=dict)
    """Records of open transactions, by producer id."""

    def compare(
        self, partition: TopicPartition, host: str, offsets: range, held: Iterable[tuple[BatchHeader, bytes]]
    ) -> None:
        """Check `held`, the batches that a replica has within `offsets`. Raises Violation."""
        newest_held: dict[bytes | None, int] = {}
        for header, data in held:
            if header.is_control:
                self._end_transaction(header, data)
                continue
            for record in records(data, 0, header):
                if record.offset not in self._records:
                    self._add(header, record)
                elif self._records[record.offset] != record:
                    raise Violation(
                        Invariant.LOG_MATCHING,
                        f"{host} has a different record at {partition}@{record.offset}",
                    )
                newest_held[record.key] = record.offset
        for key, offset in self._newest.items():
            # Compaction removes a tombstone after all older records of its key.
            is_deleted = self._records[offset].value is None and key not in newest_held
            if offset in offsets and newest_held.get(key, -1) < offset and not is_deleted:
                raise Violation(
                    Invariant.COMPACTION, f"{host} lacks {partition}@{offset}, the newest record of {key!r}"
                )

    def _add(self, header: BatchHeader, record: Record) -> None:
        self._records[record.offset] = record
        if header.is_transactional:
            self._undecided.setdefault(header.producer_id, []).append(record)
        else:
            self._commit(record)

    def _end_transaction(self, header: BatchHeader, data: bytes) -> None:
        marker = end_transaction(data, 0, header)
        undecided = self._undecided.get(header.producer_id, [])
        while undecided and undecided[0].offset < header.base_offset:
            record = undecided.pop(0)
            if marker is not None and marker.committed:
                self._commit(record)

    def _commit(self, record: Record) -> None:
        self._newest[record.key] = max(record.offset, self._newest.get(record.key, -1))
