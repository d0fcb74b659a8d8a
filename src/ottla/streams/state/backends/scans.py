"""Scans a key range in blocks, which uses little memory and doesn't keep a cursor open."""

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

_FIRST_ENTRIES: Final = 16
"""The first block is small, because many callers only need the first entries."""
_ENTRIES_MAX: Final = 512

Entries = Iterator[tuple[bytes, bytes]]


def scan_in_blocks(
    read: Callable[[bytes, bytes | None], Entries], start: bytes, end: bytes | None, descending: bool = False
) -> Entries:
    """Iterate like `Storage.range`.

    The iterators that `read` returns only need to stay valid until the next write.
    """
    count = _FIRST_ENTRIES
    while True:
        block = list(islice(read(start, end), count))
        yield from block
        if len(block) < count:
            return

        last = block[-1][0]
        count = min(2 * count, _ENTRIES_MAX)
        start, end = (start, last) if descending else (key_after(last), end)


def key_after(key: bytes) -> bytes:
    """Return the lowest key that is greater than `key`."""
    return key + b"\0"
