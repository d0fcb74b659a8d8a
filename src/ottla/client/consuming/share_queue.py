"""The records of a share consumer that wait for the application, while their locks run out."""

import math
from collections import deque
from collections.abc import Callable, Container
from itertools import islice
from typing import NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_session import ShareSession
from ottla.protocol.ids import TopicIdPartition

Place = tuple[TopicIdPartition, int]
"""A partition and an offset."""


class Lock(NamedTuple):
    """How long the broker locks a record for one member. Times are those of the event loop."""

    renew_s: float
    end_s: float

    @classmethod
    def granted(cls, now_s: float, duration_ms: int) -> "Lock":
        return cls(now_s + duration_ms / 2000, now_s + duration_ms / 1000)


class Delivery(NamedTuple):
    """A record of which the broker expects an acknowledgement."""

    record: RawRecord
    session: ShareSession
    partition: TopicIdPartition
    lock: Lock
    has_handler: bool = False
    """Whether `finish` ends it. Its handler then keeps it after a renewal."""

    @property
    def place(self) -> Place:
        return self.partition, self.record.offset


class ShareQueue(deque[Delivery]):
    """Deliveries in the order in which the application gets them."""

    def keep(self, is_kept: Callable[[Delivery], bool]) -> None:
        """Drop all others."""
        self._replace([each for each in self if is_kept(each)])

    def needs_renewal(self, count: int, now_s: float) -> bool:
        """Return whether one of the first `count` locks is half over, or has ended."""
        return any(min(each.lock) <= now_s for each in islice(self, count))

    def start_renewal(self, now_s: float) -> None:
        """Drop the records whose locks have ended. A lock that is not renewed now is left to end."""
        self._replace(
            [each._replace(lock=Lock(math.inf, each.lock.end_s)) for each in self if now_s < each.lock.end_s]
        )

    def set_lock(self, places: Container[Place], lock: Lock) -> None:
        self._replace([each._replace(lock=lock) if each.place in places else each for each in self])

    def _replace(self, deliveries: list[Delivery]) -> None:
        self.clear()
        self.extend(deliveries)
