"""The latest offset of each key in the part of a log that is being compacted (`SkimpyOffsetMap`)."""

from hashlib import blake2b
from typing import Final, final

from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.record_spans import RecordSpan

DEDUPE_BUFFER_BYTES: Final = 128 * 1024 * 1024
"""Kafka's default of `log.cleaner.dedupe.buffer.size`."""
_ENTRY_BYTES: Final = 160  # a dictionary entry with a short key and a number
_DIGEST_BYTES: Final = 16
_SHARDS: Final = 251
"""A dictionary resizes all at once. With all keys in one, that could stall the event loop for 100 ms.

The number is prime, so that the keys of a shard don't share the low bits of their hashes.
"""


@final
class OffsetMap:
    """Offsets by key, limited in size.

    If the map is full, the next round of compaction starts at the first record that did not fit.

    Keys of 16 bytes or more are stored as digests, as in Kafka. Shorter keys are stored unchanged.
    """

    def __init__(self, memory_bytes: int = DEDUPE_BUFFER_BYTES) -> None:
        self._entries_max = max(memory_bytes // _ENTRY_BYTES, 1)
        self._shards: list[dict[bytes, int]] = [{} for _ in range(_SHARDS)]
        self._count = 0
        self.latest_offset = -1
        """The map covers all records up to this offset."""

    def __len__(self) -> int:
        return self._count

    @property
    def is_full(self) -> bool:
        return self._count >= self._entries_max

    def advance_to(self, offset: int) -> None:
        """Record that the map covers all records up to `offset`."""
        assert offset >= self.latest_offset, "records are mapped in the order of the log"
        self.latest_offset = offset

    def put_all(self, data: bytes, spans: list[RecordSpan], header: BatchHeader, before: int) -> int:
        """Add the records of a batch that the map does not cover yet. Raises InvalidRecord.

        `before` is the offset of the record that precedes `spans`. Returns the offset of the last record.
        """
        base_offset = header.base_offset
        last_offset = header.last_offset
        for span in spans:
            offset = base_offset + int(span.offset_delta)
            if not before < offset <= last_offset:  # Apache Kafka stores such batches
                raise InvalidRecord(f"The batch at {base_offset} has a record with offset {offset}")
            if offset > self.latest_offset and (key := span.key_in(data)) is not None:
                self.put(key, offset)
            before = offset
        return before

    def without_obsolete(
        self, data: bytes, spans: list[RecordSpan], base_offset: int, *, keeps_tombstones: bool
    ) -> tuple[list[RecordSpan], int]:
        """Return the records that compaction retains, and the number of those that lack a key."""
        kept = []
        keyless = 0
        for span in spans:
            offset = base_offset + int(span.offset_delta)
            if offset > self.latest_offset:
                kept.append(span)
            elif (key := span.key_in(data)) is None:
                keyless += 1
            elif offset >= self.get(key) and (span.value_size >= 0 or keeps_tombstones):
                kept.append(span)
        return kept, keyless

    def put(self, key: bytes, offset: int) -> None:
        stored = _stored_key(key)
        shard = self._shard_of(stored)
        previous = shard.get(stored, -1)
        assert offset > previous, "records are mapped in the order of the log"
        shard[stored] = offset
        if previous < 0:
            self._count += 1

    def get(self, key: bytes) -> int:
        """Return the latest offset of a key, or -1 if it has none."""
        stored = _stored_key(key)
        return self._shard_of(stored).get(stored, -1)

    def discard(self, count: int) -> None:
        """Remove at least `count` keys, or all. Freeing a full map at once would stall the event loop."""
        remaining = self._count - count
        for shard in self._shards:
            if self._count <= remaining:
                return
            self._count -= len(shard)
            shard.clear()

    def _shard_of(self, stored: bytes) -> dict[bytes, int]:
        return self._shards[hash(stored) % _SHARDS]


def _stored_key(key: bytes) -> bytes:
    return key if len(key) < _DIGEST_BYTES else blake2b(key, digest_size=_DIGEST_BYTES).digest()
