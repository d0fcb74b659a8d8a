"""A queue of records to replay, which skips any record that a later record overwrites.

Until a log is compacted, most of its records are outdated offsets for the same few partitions. Extracting a
record's key is much cheaper than decoding and applying the record.
"""

from typing import Final, final

from ottla.protocol.records.batch import NO_PRODUCER_ID, BatchHeader
from ottla.protocol.records.record_spans import RecordSpan

Queued = tuple[BatchHeader, int, bytes, bytes | None]
"""A record's batch header, offset, key and value."""
_BYTES_MAX: Final = 4 * 1024 * 1024
"""The size limit for one queue. It is small because a broker may be loading many partitions at once."""
_ENTRY_BYTES: Final = 256
_COMMIT_KEY: Final = b"\0\0\0\1"
"""The key of a commit marker: version 0 and `ControlType.COMMIT`."""


@final
class LogReplayQueue:
    """Queues records in log order, dropping only the records that compaction could have removed."""

    def __init__(self, overwriting_types: frozenset[int], committed_end: int) -> None:
        """Create an empty queue.

        Records at or above `committed_end` never replace earlier ones, because the committed state is built
        from those earlier records.
        """
        self._overwriting_types = overwriting_types
        self._committed_end = committed_end
        self._records: dict[int, Queued] = {}
        """The queued records, keyed by offset."""
        self._latest: dict[bytes, int] = {}
        """For each key, the offset of the latest queued record that has taken effect. A later record with the
        same key may overwrite it."""
        self._pending: dict[int, list[tuple[bytes, int]]] = {}
        """The keys and offsets in each producer's open transaction, by producer id. These records overwrite
        earlier ones if the transaction commits."""
        self._bytes = 0

    @property
    def is_full(self) -> bool:
        return self._bytes >= _BYTES_MAX

    def add(self, header: BatchHeader, data: bytes, spans: list[RecordSpan], start: int) -> None:
        """Add a batch's records, skipping any below offset `start`."""
        base_offset = header.base_offset
        producer_id = header.producer_id
        is_control = header.is_control
        for span in spans:
            offset = base_offset + int(span.offset_delta)
            if offset < start:
                continue

            key = span.key_in(data) or b""
            value = span.value_in(data)
            record = (header, offset, key, value)
            self._records[offset] = record
            self._bytes += _size(record)

            if offset >= self._committed_end:
                continue
            if is_control:
                self._end_transaction(producer_id, key)
            elif value is not None and self._may_overwrite(key):
                if producer_id == NO_PRODUCER_ID:
                    self._overwrite(key, offset)
                else:
                    self._pending.setdefault(producer_id, []).append((key, offset))

    def pop_all(self) -> list[Queued]:
        records = list(self._records.values())
        self._records = {}
        self._latest = {}
        self._pending = {}
        self._bytes = 0
        return records

    def _may_overwrite(self, key: bytes) -> bool:
        return len(key) >= 2 and (key[0] << 8 | key[1]) in self._overwriting_types

    def _end_transaction(self, producer_id: int, marker_key: bytes) -> None:
        pending = self._pending.pop(producer_id, [])
        if marker_key == _COMMIT_KEY:
            for key, offset in pending:
                self._overwrite(key, offset)

    def _overwrite(self, key: bytes, offset: int) -> None:
        """Keep the record with the higher offset, even if the other record's transaction commits later."""
        other = self._latest.get(key, offset)
        self._latest[key] = max(other, offset)
        if other != offset:
            self._bytes -= _size(self._records.pop(min(other, offset)))


def _size(record: Queued) -> int:
    return _ENTRY_BYTES + len(record[2]) + len(record[3] or b"")
