"""Rescues records that a share group is delivering for the last time.

The brokers count every delivery, even one that was cut short by a restart, and drop a record after its last
delivery. To avoid losing such a record, the consumer dead-letters it before anything can delay it. The record
then comes back as a replay.
"""

import asyncio
from contextlib import suppress
from typing import Final, Self

from ottla.client.consuming.dead_letters import DeadLetters
from ottla.client.consuming.record_queue import partition_of
from ottla.client.consuming.shares.deliveries import Interceptor, ShareDeliveries
from ottla.client.consuming.shares.replays import ShareReplays
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import OUTAGE_BACKOFF, LastDelivery, SkippedByOperator
from ottla.client.core.outages import is_kafka_outage
from ottla.client.runtime.background import Background
from ottla.protocol.errors import KafkaError

_CLOSING_S: Final = 5


class LastDeliveries:
    """Intercepts last deliveries as they arrive, for the duration of an `async with` block."""

    def __init__(self, deliveries: ShareDeliveries, letters: DeadLetters, replays: ShareReplays) -> None:
        self._deliveries = deliveries
        self._letters = letters
        self._replays = replays
        self._records = asyncio.Queue[RawRecord]()
        self._background = Background(deliveries.fail)

    async def __aenter__(self) -> Self:
        self._deliveries.interceptor = Interceptor(self._replays.is_last_delivery, self._intercept)
        self._background.start(self._save_all())
        return self

    async def __aexit__(self, *error: object) -> None:
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(_CLOSING_S):
                    await self._records.join()
        finally:
            self._deliveries.interceptor = None
            self._deliveries.intercepted_count = 0
            await self._background.stop()

    def _intercept(self, record: RawRecord) -> None:
        self._records.put_nowait(record)
        self._deliveries.intercepted_count += 1

    async def _save_all(self) -> None:
        while True:
            record = await self._records.get()
            await self._save(record)
            self._records.task_done()
            self._deliveries.intercepted_count -= 1

    async def _save(self, record: RawRecord) -> None:
        reason = LastDelivery("It reached its delivery limit because of restarts, and will be replayed.")
        while True:
            try:
                if self._replays.requests.is_skipped(record):
                    await self._letters.send(record, SkippedByOperator(), 0)
                else:
                    letter = await self._letters.send(record, reason, 0)
                    await self._letters.request_replay(letter, partition_of(record))
            except KafkaError as error:
                if not is_kafka_outage(error):
                    raise
                await asyncio.sleep(OUTAGE_BACKOFF.max_ms / 1000)
            else:
                # Don't reject the record, or the brokers might write a second dead letter to their own queue.
                return self._deliveries.finish([record])
