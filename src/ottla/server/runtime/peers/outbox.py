"""Batches items for other brokers, so that a single request carries everything that is waiting."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar

from ottla.server.runtime.loop.tasks import Tasks

Item = TypeVar("Item")


class Outbox(Generic[Item]):
    """Queues items for other brokers, with one request in flight per broker at a time."""

    def __init__(self, send: Callable[[int, list[Item]], Coroutine[Any, Any, None]], tasks: Tasks) -> None:
        """`send` delivers a list of items to the given broker id, and handles the response."""
        self._send = send
        self._tasks = tasks
        self._waiting: defaultdict[int, list[Item]] = defaultdict(list)
        self._sending: set[int] = set()

    def add(self, broker_id: int, item: Item) -> None:
        """Queue `item` for a broker. It is sent once no other request to that broker is in flight."""
        self._waiting[broker_id].append(item)
        if broker_id not in self._sending:
            self._sending.add(broker_id)
            self._tasks.start(self._send_all(broker_id))

    async def _send_all(self, broker_id: int) -> None:
        await asyncio.sleep(0)  # let the rest of this iteration's items join the batch
        while items := self._waiting.pop(broker_id, None):
            await self._send(broker_id, items)
        self._sending.remove(broker_id)
