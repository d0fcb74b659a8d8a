"""A share consumer's queue of fetched records, whose locks can expire while they are queued."""

import asyncio
import math
from collections import deque
from collections.abc import Callable, Container
from itertools import islice
from typing import NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_batch import ShareBatch
from ottla.client.core.consumer.share_session import Acknowledgement, ShareSession
from ottla.protocol.ids import TopicIdPartition

Place = tuple[TopicIdPartition, int]
"""A partition and an offset."""


class Lock(NamedTuple):
    """The renewal and expiry times of a record's acquisition lock, on the event loop's clock."""

    renew_s: float
    end_s: float

    @classmethod
    def granted(cls, now_s: float, duration_ms: int) -> "Lock":
        return cls(now_s + duration_ms / 2000, now_s + duration_ms / 1000)


class ReplaySession:
    """A stand-in session that receives the acknowledgement for a replay, which no broker has locked."""

    def __init__(self) -> None:
        self.acknowledged: asyncio.Future[Acknowledgement] = asyncio.get_running_loop().create_future()

    def acknowledge(self, partition: TopicIdPartition, offset: int, kind: Acknowledgement) -> None:
        if kind is not Acknowledgement.RENEW:
            self.acknowledged.set_result(kind)


class Delivery(NamedTuple):
    """A delivered record that has not been acknowledged yet."""

    record: RawRecord
    session: ShareSession | ReplaySession
    partition: TopicIdPartition
    lock: Lock
    has_handler: bool = False
    """Whether a `process` handler is working on the record. If so, the record stays with that handler when
    its lock is renewed."""
    batch: ShareBatch | None = None
    """The batch that holds the record's content, if the record was queued without it."""

    @property
    def place(self) -> Place:
        return self.partition, self.record.offset

    @property
    def is_in_memory(self) -> bool:
        return self.batch is None or self.batch.is_in_memory


class ShareQueue(deque[Delivery]):
    """Deliveries in the order that the application will receive them."""

    def keep(self, is_kept: Callable[[Delivery], bool]) -> None:
        """Drop the deliveries for which `is_kept` is false."""
        self._replace([delivery for delivery in self if is_kept(delivery)])

    def needs_renewal(self, count: int, now_s: float) -> bool:
        """Return whether any of the first `count` records has used at least half of its lock duration."""
        return any(min(delivery.lock) <= now_s for delivery in islice(self, count))

    def start_renewal(self, now_s: float) -> None:
        """Drop the records whose locks have expired, and allow each remaining lock one renewal attempt."""
        self._replace(
            [
                delivery._replace(lock=Lock(math.inf, delivery.lock.end_s))
                for delivery in self
                if now_s < delivery.lock.end_s
            ]
        )

    def set_lock(self, places: Container[Place], lock: Lock) -> None:
        self._replace(
            [delivery._replace(lock=lock) if delivery.place in places else delivery for delivery in self]
        )

    def _replace(self, deliveries: list[Delivery]) -> None:
        self.clear()
        self.extend(deliveries)
