"""Maps each key to its latest offset in the part of a log being compacted (`SkimpyOffsetMap`)."""

from hashlib import blake2b
from typing import Final, final

from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.record_spans import RecordSpan

DEDUPE_BUFFER_BYTES: Final = 128 * 1024 * 1024
"""Kafka's default for `log.cleaner.dedupe.buffer.size`."""
_ENTRY_BYTES: Final = 160  # approximate size of a dict entry with a short key and an int
_DIGEST_BYTES: Final = 16
_SHARDS: Final = 251
"""Keys are spread over many dicts because resizing a single large one could stall the event loop for 100 ms.

The number is prime so that the keys in a shard don't share the low bits of their hashes.
"""


@final
class OffsetMap:
    """A size-limited map from record keys to offsets.

    If the map fills up, the next compaction round starts at the first record that didn't fit.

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

    def __bool__(self) -> bool:
        return len(self) > 0

    @property
    def is_full(self) -> bool:
        return self._count >= self._entries_max

    def advance_to(self, offset: int) -> None:
        """Record that the map covers all records up to `offset`."""
        assert offset >= self.latest_offset, "records are mapped in the order of the log"
        self.latest_offset = offset

    def put_all(self, data: bytes, spans: list[RecordSpan], header: BatchHeader, before: int) -> int:
        """Add any of a batch's records that the map doesn't cover yet. Raises InvalidRecord.

        `before` is the offset of the record that precedes `spans`. Returns the last record's offset.
        """
        base_offset = header.base_offset
        last_offset = header.last_offset
        for span in spans:
            offset = base_offset + int(span.offset_delta)
            if not before < offset <= last_offset:  # Apache Kafka does store such invalid batches
                raise InvalidRecord(f"The batch at {base_offset} has a record with offset {offset}")
            if offset > self.latest_offset and (key := span.key_in(data)) is not None:
                self.put(key, offset)
            before = offset
        return before

    def without_obsolete(
        self, data: bytes, spans: list[RecordSpan], base_offset: int, *, keeps_tombstones: bool
    ) -> tuple[list[RecordSpan], int]:
        """Return the records that survive compaction, and the number dropped for having no key."""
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
        """Return a key's latest offset, or -1 if the key is unknown."""
        stored = _stored_key(key)
        return self._shard_of(stored).get(stored, -1)

    def discard(self, count: int) -> None:
        """Remove at least `count` keys, or all the keys that remain.

        Freeing the whole map at once would stall the event loop.
        """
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
