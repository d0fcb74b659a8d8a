"""Balances the number of replicas on each broker, and then their total size."""

from collections import OrderedDict
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final
from zlib import crc32

from ottla.operations.planner.leveling import level, sample_size
from ottla.operations.planner.placement import Placement
from ottla.protocol.ids import TopicPartition

_TOLERATED_SHARE: Final = 0.1
"""Two brokers count as balanced if their sizes differ by at most this fraction of the mean, or by
`_TOLERATED_BYTES`."""
_TOLERATED_BYTES: Final = 1_000_000
_Queue = OrderedDict[TopicPartition, None]


class ReplicaBalancer:
    """Moves the given partitions' replicas, without ever making their rack spread worse."""

    def __init__(self, placement: Placement, names: Iterable[TopicPartition]) -> None:
        self._placement = placement
        self._sizes = {name: placement.partitions[name].size for name in names}
        self._held = {broker: _Queue() for broker in placement.racks}
        self._may_leave_rack = {broker: _Queue() for broker in placement.racks}
        """Like `_held`, but excluding partitions that need the same number of replicas in every rack."""

        # Shuffle the partitions, so that a few consecutive entries are a fair sample of a broker's topics.
        for name in sorted(self._sizes, key=lambda name: crc32(str(name).encode())):
            for broker in placement.replicas[name]:
                self._append(name, broker)

        total_bytes = sum(placement.bytes.values())
        self._tolerated_bytes = max(_TOLERATED_SHARE * total_bytes / len(placement.racks), _TOLERATED_BYTES)
        self._mean_size = total_bytes / max(sum(placement.counts.values()), 1)

    def balance(self) -> None:
        placement = self._placement
        while level(placement.counts, self._move_one) or level(
            placement.bytes, self._swap, self._tolerated_bytes
        ):
            pass

    def _move_one(self, source: int, destination: int) -> bool:
        """Move the replica that best spreads out its topic.

        If there is a tie, choose the replica that best balances the brokers' bytes.
        """
        placement = self._placement
        candidates = list(islice(self._movable(source, destination), sample_size(len(self._sizes))))
        if not candidates:
            return False

        byte_gap = placement.bytes[source] - placement.bytes[destination]
        ideal_size = byte_gap / (placement.counts[source] - placement.counts[destination])
        at_source = placement.topic_counts[source]
        at_destination = placement.topic_counts[destination]
        best = min(
            candidates,
            key=lambda name: (
                at_destination.get(name.topic, 0) - at_source[name.topic],
                abs(self._sizes[name] - ideal_size),
            ),
        )

        self._move(best, source, destination)
        return True

    def _swap(self, heavy: int, light: int) -> bool:
        """Swap one broker's large replicas for another's smallest, leaving their counts unchanged."""
        placement = self._placement
        sizes = self._sizes
        small = sorted(self._movable(light, heavy), key=sizes.__getitem__, reverse=True)

        has_swapped = False
        for large in sorted(self._movable(heavy, light), key=sizes.__getitem__, reverse=True):
            gap = placement.bytes[heavy] - placement.bytes[light]
            if not small or gap <= self._tolerated_bytes:
                break
            shifted = sizes[large] - sizes[small[-1]]
            # Shifting half of the gap closes the gap completely. Shifting very little of the gap, or almost
            # all of it, isn't worth the copying.
            is_worthwhile = max(sizes[large], self._mean_size) / 4 <= shifted <= gap * 3 / 4
            if is_worthwhile and placement.has_room(large, light) and placement.has_room(small[-1], heavy):
                self._move(large, heavy, light)
                self._move(small.pop(), light, heavy)
                has_swapped = True
        return has_swapped

    def _movable(self, source: int, destination: int) -> Iterator[TopicPartition]:
        """Yield the partitions that may move. Each call resumes where the previous one left off."""
        placement = self._placement
        is_same_rack = placement.racks[source] == placement.racks[destination]
        queue = (self._held if is_same_rack else self._may_leave_rack)[source]
        for _ in range(len(queue)):
            name = next(iter(queue))
            queue.move_to_end(name)
            if (
                name not in self._held[destination]
                and (is_same_rack or placement.rack_gain(name, source, destination) >= 0)
                and placement.has_room(name, destination)
            ):
                yield name

    def _move(self, name: TopicPartition, source: int, destination: int) -> None:
        self._placement.remove(name, source)
        self._placement.add(name, destination)
        del self._held[source][name]
        self._may_leave_rack[source].pop(name, None)
        self._append(name, destination)

    def _append(self, name: TopicPartition, broker: int) -> None:
        self._held[broker][name] = None
        if len(self._placement.replicas[name]) % self._placement.rack_count:
            self._may_leave_rack[broker][name] = None
