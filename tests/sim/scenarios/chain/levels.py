"""The topics in a chain, and a check of their records.

Each topic is one level. The keys are 0, 1, 2 and so on, and key n is in partition n modulo `PARTITIONS`.
"""

from typing import Any, Final

from ottla.client import Consumer
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.cluster.polling import end_offset

LEVELS: Final = ("level-0", "level-1", "level-2")
PARTITIONS: Final = 3
_POLL_MS: Final = 500


class LevelReader:
    """A `read_committed` consumer that must get each key once and in order, at every level."""

    def __init__(self, settings: dict[str, Any]) -> None:
        self._consumer = Consumer(LEVELS, **settings)
        self._next_keys = {
            TopicPartition(level, index): index for level in LEVELS for index in range(PARTITIONS)
        }

    async def start(self) -> None:
        await self._consumer.start(wait=False)

    def has_read(self, key_count: int) -> bool:
        """Return whether the reader has got all keys below `key_count` from every level."""
        return min(self._next_keys.values()) >= key_count

    async def read(self) -> None:
        """Check the next records, if there are any. Raises Violation."""
        for record in await self._consumer.poll(timeout_ms=_POLL_MS):
            partition = TopicPartition(record.topic, record.partition)
            key = int(record.key or b"")
            if key != self._next_keys[partition]:
                text = f"{partition}@{record.offset} has key {key} instead of {self._next_keys[partition]}"
                raise Violation(Invariant.EXACTLY_ONCE, text)
            self._next_keys[partition] += PARTITIONS

    @property
    def has_equal_levels(self) -> bool:
        """Whether the reader has got the same keys from every level."""
        return len(set(self._next_keys.values())) == PARTITIONS

    async def read_to_ends(self) -> None:
        """Check the rest of all logs. This waits for open transactions. Raises Violation."""
        for partition in self._next_keys:
            end = await end_offset(self._consumer, partition)
            while (self._consumer.position(partition) or 0) < end:
                await self.read()

    async def finish(self, key_count: int) -> None:
        """Check that all logs have all keys below `key_count`, and close. Raises Violation."""
        await self.read_to_ends()
        for partition in self._next_keys:
            if self._next_keys[partition] < key_count:
                raise Violation(
                    Invariant.EXACTLY_ONCE, f"{partition} ends before key {self._next_keys[partition]}"
                )
        await self._consumer.close()
