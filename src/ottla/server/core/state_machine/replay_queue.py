"""Records that wait to be replayed, without those that a later record overwrites.

Until a log is compacted, most of its records are old offsets of the same few partitions. Finding the key of a
record costs a small part of decoding and applying it.
"""

from typing import Final, final

from ottla.protocol.records.batch import NO_PRODUCER_ID, BatchHeader
from ottla.protocol.records.record_spans import RecordSpan

Queued = tuple[BatchHeader, int, bytes, bytes | None]
"""The header of a record's batch, and the record's offset, key and value."""
_BYTES_MAX: Final = 4 * 1024 * 1024
"""Size limit of one queue. It is small, because a broker may load many partitions at the same time."""
_ENTRY_BYTES: Final = 256


@final
class LogReplayQueue:
    """A queue in the order of the log. A record is dropped only where compaction could have removed it."""

    def __init__(self, overwriting_types: frozenset[int], committed_end: int) -> None:
        """Create an empty queue.

        Records from `committed_end` on never replace earlier records, because the committed state is built
        from those earlier records.
        """
        self._overwriting_types = overwriting_types
        self._committed_end = committed_end
        self._records: dict[object, Queued] = {}
        """The queued records. The dict key is the record key if overwriting is allowed, else the offset."""
        self._bytes = 0

    @property
    def is_full(self) -> bool:
        return self._bytes >= _BYTES_MAX

    def add(self, header: BatchHeader, data: bytes, spans: list[RecordSpan], start: int) -> None:
        """Add records of one batch, except for those before the offset `start`."""
        base_offset = header.base_offset
        is_plain = header.producer_id == NO_PRODUCER_ID
        for span in spans:
            offset = base_offset + int(span.offset_delta)
            if offset < start:
                continue
            key = span.key_in(data) or b""
            value = span.value_in(data)
            overwrites = is_plain and value is not None and self._may_overwrite(key, offset)
            self._put(key if overwrites else offset, (header, offset, key, value))

    def pop_all(self) -> list[Queued]:
        records = list(self._records.values())
        self._records = {}
        self._bytes = 0
        return records

    def _may_overwrite(self, key: bytes, offset: int) -> bool:
        has_type = len(key) >= 2
        return has_type and (key[0] << 8 | key[1]) in self._overwriting_types and offset < self._committed_end

    def _put(self, place: object, record: Queued) -> None:
        overwritten = self._records.pop(place, None)
        if overwritten is not None:
            self._bytes -= _size(overwritten)
        self._records[place] = record
        self._bytes += _size(record)


def _size(record: Queued) -> int:
    return _ENTRY_BYTES + len(record[2]) + len(record[3] or b"")
