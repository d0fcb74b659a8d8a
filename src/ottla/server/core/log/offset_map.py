"""The latest offset of each key in the part of a log that is being compacted (`SkimpyOffsetMap`)."""

from hashlib import blake2b

DEDUPE_BUFFER_BYTES = 128 * 1024 * 1024
"""Kafka's default of `log.cleaner.dedupe.buffer.size`."""
_ENTRY_BYTES = 160  # a dictionary entry with a short key and a number
_DIGEST_BYTES = 16


class OffsetMap:
    """Offsets by key, limited in size. If the map is full, the next round of compaction continues there.

    Keys of 16 bytes or more are stored as digests, as in Kafka. Shorter keys are stored unchanged.
    """

    def __init__(self, memory_bytes: int = DEDUPE_BUFFER_BYTES) -> None:
        self._entries_max = max(memory_bytes // _ENTRY_BYTES, 1)
        self._offsets: dict[bytes, int] = {}
        self.latest_offset = -1
        """The map covers all records up to this offset."""

    def __len__(self) -> int:
        return len(self._offsets)

    @property
    def is_full(self) -> bool:
        return len(self._offsets) >= self._entries_max

    def advance_to(self, offset: int) -> None:
        """Record that the map covers all records up to `offset`."""
        assert offset >= self.latest_offset, "records are mapped in the order of the log"
        self.latest_offset = offset

    def put(self, key: bytes, offset: int) -> None:
        stored = _stored_key(key)
        assert offset > self._offsets.get(stored, -1), "records are mapped in the order of the log"
        self._offsets[stored] = offset

    def get(self, key: bytes) -> int:
        """Return the latest offset of a key, or -1 if it has none."""
        return self._offsets.get(_stored_key(key), -1)


def _stored_key(key: bytes) -> bytes:
    return key if len(key) < _DIGEST_BYTES else blake2b(key, digest_size=_DIGEST_BYTES).digest()
