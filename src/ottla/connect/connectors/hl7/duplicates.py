"""Detects duplicates: messages that a sender resends after missing the acknowledgement."""

from collections import OrderedDict
from collections.abc import Iterable
from hashlib import blake2b
from typing import Final

from ottla.connect.api.records import Position

_REMEMBERED_MAX: Final = 100_000


def digest_of(data: bytes) -> str:
    """Hash the whole message, because different messages can share a control id."""
    return blake2b(data, digest_size=16).hexdigest()


def position_of(digest: str, now_ms: int) -> tuple[Position, Position]:
    """Return the source partition and the offset under which a digest is stored.

    Up to 256 digests survive a restart.
    """
    return {"slot": digest[:2]}, {"digest": digest, "time": now_ms}


class DuplicateDetector:
    """Remembers the digests of the messages written to Kafka within the deduplication window."""

    def __init__(self, window_ms: int, offsets: Iterable[Position]) -> None:
        self._window_ms = window_ms
        stored = [(offset["digest"], offset["time"]) for offset in offsets if is_offset(offset)]
        self._written_ms = OrderedDict(sorted(stored, key=lambda entry: entry[1]))

    def is_duplicate(self, digest: str, now_ms: int) -> bool:
        return digest in self._written_ms and abs(now_ms - self._written_ms[digest]) < self._window_ms

    def add(self, digest: str, now_ms: int) -> None:
        self._written_ms[digest] = now_ms
        self._written_ms.move_to_end(digest)
        if len(self._written_ms) > _REMEMBERED_MAX:
            self._written_ms.popitem(last=False)


def is_offset(offset: Position) -> bool:
    return isinstance(offset.get("digest"), str) and isinstance(offset.get("time"), int)
