"""Splits a plan into batches, which keeps requests small and limits the work lost to an interruption."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from ottla.operations.planner.layout import Move

_MOVES_MAX: Final = 200


def batches(moves: Sequence[Move], bytes_per_broker: int) -> Iterator[list[Move]]:
    """Yield the moves in batches.

    Once a broker has `bytes_per_broker` to copy in a batch, the batch takes no more partitions for that
    broker. Moves that are already in progress come first. The rest are sorted by size, so that the moves in a
    batch finish at about the same time.
    """
    if started := [move for move in moves if move.has_started]:
        yield started

    waiting = sorted((move for move in moves if not move.has_started), key=lambda move: move.bytes_to_copy)
    while waiting:
        batch: list[Move] = []
        later = []
        incoming = Counter[int]()
        for move in waiting:
            if len(batch) < _MOVES_MAX and all(incoming[broker] < bytes_per_broker for broker in move.added):
                batch.append(move)
                incoming.update(dict.fromkeys(move.added, move.size))
            else:
                later.append(move)
        yield batch
        waiting = later
