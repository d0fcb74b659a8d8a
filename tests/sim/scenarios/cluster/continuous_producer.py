"""An idempotent producer with acks=all."""

import asyncio
from functools import partial
from typing import Any

from ottla.client import Producer, RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker, Sent
from ottla.sim.world import SimWorld

_DELIVERY_TIMEOUTS_MS = (1_000, 60_000)
"""Delivery timeouts to choose from: one shorter than a leader election, one longer than any fault."""


class ContinuousProducer:
    """Sends records continuously, without waiting for acknowledgements."""

    def __init__(
        self,
        name: str,
        settings: dict[str, Any],
        partitions: list[TopicPartition],
        delivery: DeliveryChecker,
        world: SimWorld,
    ) -> None:
        self._name = name
        self._settings = settings
        self._partitions = partitions
        self._delivery = delivery
        self._world = world
        self._random = world.random
        self._numbers = dict.fromkeys(partitions, 0)
        self.stopping = False

    async def run(self) -> None:
        timeout_ms = self._random.choice(_DELIVERY_TIMEOUTS_MS)
        producer = Producer(linger_ms=2, delivery_timeout_ms=timeout_ms, **self._settings)
        await producer.start(wait=False)
        while not self.stopping:
            await self._send(producer, self._random.choice(self._partitions))
            await asyncio.sleep(self._random.expovariate(15))
        await producer.close()

    async def _send(self, producer: Producer, partition: TopicPartition) -> None:
        self._numbers[partition] += 1
        number = self._numbers[partition]
        value = f"{self._name} {partition} {number}".encode()
        self._delivery.send(value, Sent(partition, self._name, number))
        note = partial(self._note, value)
        await producer.enqueue(partition.topic, value, partition=partition.partition, on_delivery=note)

    def _note(self, value: bytes, result: RecordMetadata | ApiError) -> None:
        """Record the result of a send. After an error, the record may still have been written."""
        if not isinstance(result, ApiError):
            self._delivery.acknowledge(value, result.offset)
