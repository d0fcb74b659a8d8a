"""The byte storage beneath state stores: a map that is sorted by key."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from typing import Protocol

from ottla.streams.state.backends.scans import scan_in_blocks

_BLOCK_MAX = 2_000


class Storage(Protocol):
    """A map from bytes to bytes, in the order of its keys."""

    def get(self, key: bytes) -> bytes | None: ...

    def put(self, key: bytes, value: bytes) -> None: ...

    def delete(self, key: bytes) -> None:
        """Delete a key if it exists."""

    def last_key(self) -> bytes | None:
        """Return the greatest key, or None."""

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        """Iterate from `start` (inclusive) to `end` (exclusive), or to the last key if `end` is None.

        The caller may modify the storage while iterating, but changes to later keys may or may not be seen.
        """

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        """Iterate over the same entries as `range`, in descending key order."""


class MemoryStorage:
    """A dictionary plus a sorted list of its keys, which is split into blocks to keep inserts fast."""

    def __init__(self) -> None:
        self._values: dict[bytes, bytes] = {}
        self._blocks: list[list[bytes]] = [[]]
        self._firsts: list[bytes] = [b""]
        """The lowest key that each block can hold."""

    def get(self, key: bytes) -> bytes | None:
        return self._values.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        if key not in self._values:
            index = bisect_right(self._firsts, key) - 1
            block = self._blocks[index]
            insort(block, key)
            if len(block) > _BLOCK_MAX:
                half = len(block) // 2
                self._blocks.insert(index + 1, block[half:])
                self._firsts.insert(index + 1, block[half])
                del block[half:]

        self._values[key] = value

    def delete(self, key: bytes) -> None:
        if self._values.pop(key, None) is None:
            return

        index = bisect_right(self._firsts, key) - 1
        block = self._blocks[index]
        del block[bisect_left(block, key)]
        if not block and index:
            del self._blocks[index], self._firsts[index]

    def last_key(self) -> bytes | None:
        return self._blocks[-1][-1] if self._values else None

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._range, start, end)

    def _range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return ((key, self._values[key]) for key in self._keys(start, end))

    def _keys(self, start: bytes, end: bytes | None) -> Iterator[bytes]:
        index = bisect_right(self._firsts, start) - 1
        skipped = bisect_left(self._blocks[index], start)
        for block in self._blocks[index:]:
            if end is not None and block and block[-1] >= end:
                yield from block[skipped : bisect_left(block, end)]
                return
            yield from block[skipped:]
            skipped = 0

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._reverse_range, start, end, descending=True)

    def _reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        blocks = self._blocks if end is None else self._blocks[: bisect_right(self._firsts, end)]
        for block in reversed(blocks):
            for key in reversed(block if end is None else block[: bisect_left(block, end)]):
                if key < start:
                    return
                yield key, self._values[key]


class StoragePart:
    """A view of the entries whose keys start with the byte `first`, with that prefix removed."""

    def __init__(self, storage: Storage, first: int) -> None:
        self._storage = storage
        self._prefix = bytes([first])
        self._end = bytes([first + 1])

    def get(self, key: bytes) -> bytes | None:
        return self._storage.get(self._prefix + key)

    def put(self, key: bytes, value: bytes) -> None:
        self._storage.put(self._prefix + key, value)

    def delete(self, key: bytes) -> None:
        self._storage.delete(self._prefix + key)

    def last_key(self) -> bytes | None:
        last = self._storage.last_key()
        if last is not None and last.startswith(self._prefix):
            return last[1:]
        return max((key for key, _ in self.range()), default=None)

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        last = self._end if end is None else self._prefix + end
        return ((key[1:], value) for key, value in self._storage.range(self._prefix + start, last))

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        last = self._end if end is None else self._prefix + end
        return ((key[1:], value) for key, value in self._storage.reverse_range(self._prefix + start, last))
