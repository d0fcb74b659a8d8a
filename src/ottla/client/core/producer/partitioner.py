"""Chooses partitions by key, or uses a sticky partition for records without a key (KIP-794)."""

from collections.abc import Callable, Sequence
from typing import Generic, TypeVar

from ottla.protocol.murmur2 import partition_for_key

Partition = TypeVar("Partition")


class Partitioner(Generic[Partition]):
    """Assigns a topic's records to its partitions.

    Records without a key go to the same partition until they fill about one batch.
    """

    def __init__(
        self,
        partitions: Sequence[Partition],
        batch_bytes: int,
        choose: Callable[[Sequence[Partition]], Partition],
    ) -> None:
        """`choose` returns the next partition for records without a key."""
        assert partitions, "a topic has partitions"
        self.partitions = partitions
        self._choose = choose
        self._batch_bytes = max(batch_bytes, 1)
        self._sticky = partitions[0]
        self._sticky_bytes = 0
        """How many more bytes go to the sticky partition before a new one is chosen."""

    def partition(self, key: bytes | None, size: int) -> Partition:
        """Choose the partition for a record of `size` bytes."""
        if key is not None:
            return self.partitions[partition_for_key(key, len(self.partitions))]
        if self._sticky_bytes <= 0:
            self._sticky = self._choose(self.partitions)
            self._sticky_bytes = self._batch_bytes
        self._sticky_bytes -= size
        return self._sticky
