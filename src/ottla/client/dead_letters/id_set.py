"""A compact set of dead-letter ids, which uses about one bit per id."""

from collections.abc import Iterator
from typing import Final

from ottla.client.core.dead_letter import LetterId

_BLOCK: Final = 1_024


class IdSet:
    """A sorted set of dead-letter ids, kept compact because a bad converter can produce millions."""

    def __init__(self) -> None:
        self.blocks: dict[tuple[int, int], int] = {}
        """Bitmaps of offsets, keyed by partition and block number."""

    def add(self, id_: LetterId) -> None:
        block, bit = _locate(id_)
        self.blocks[block] = self.blocks.get(block, 0) | bit

    def discard(self, id_: LetterId) -> None:
        block, bit = _locate(id_)
        if rest := self.blocks.pop(block, 0) & ~bit:
            self.blocks[block] = rest

    def discard_before(self, start: LetterId) -> None:
        """Remove the ids that precede `start` in its partition."""
        first, bit = _locate(start)
        self.blocks = {
            block: bits & ~(bit - 1) if block == first else bits
            for block, bits in self.blocks.items()
            if block[0] != start.partition or block >= first
        }

    def __contains__(self, id_: LetterId) -> bool:
        block, bit = _locate(id_)
        return bool(self.blocks.get(block, 0) & bit)

    def __len__(self) -> int:
        return sum(bits.bit_count() for bits in self.blocks.values())

    def __iter__(self) -> Iterator[LetterId]:
        for (partition, number), bits in sorted(self.blocks.items()):
            for index in range(bits.bit_length()):
                if bits >> index & 1:
                    yield LetterId(partition, number * _BLOCK + index)

    def __sub__(self, other: "IdSet") -> "IdSet":
        rest = IdSet()
        rest.blocks = {block: bits & ~other.blocks.get(block, 0) for block, bits in self.blocks.items()}
        return rest


def _locate(id_: LetterId) -> tuple[tuple[int, int], int]:
    number, index = divmod(id_.offset, _BLOCK)
    return (id_.partition, number), 1 << index
