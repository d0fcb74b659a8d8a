"""Offsets for `mode=bulk`, which let an interrupted pass over a table resume.

Rows don't have a position in this mode, so the offset holds the number of rows written to Kafka and their
checksum. If the query's next result starts with the same rows, those rows are skipped. Otherwise, the pass
starts again from the beginning.
"""

from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from hashlib import blake2b
from itertools import chain, islice, pairwise
from typing import Any

from ottla.connect.api.records import Position

Rows = Generator[Any, None, None]


def remaining_rows(query: Callable[[], Rows], offset: Position, now_ms: int) -> Rows:
    """Yield the rows that the current pass has not written yet, each with its offset."""
    if (count := offset.get("rows", 0)) > 0:
        with closing(query()) as rows:
            pairs = _with_offsets(rows, now_ms)
            if any(reached == offset for _, reached in islice(pairs, count - 1, count)):
                yield from pairs
                return

    with closing(query()) as rows:
        yield from _with_offsets(rows, now_ms)


def _with_offsets(rows: Rows, now_ms: int) -> Iterator[tuple[Any, Position]]:
    digest = blake2b(digest_size=6)
    for count, (row, following) in enumerate(pairwise(chain(rows, [None])), 1):
        digest.update(repr(tuple(row or ())).encode())
        if following is None:
            yield row, {"completed": now_ms}
        else:
            yield row, {"rows": count, "_checksum": int.from_bytes(digest.digest())}
