"""A program that writes records without transactions."""

import asyncio
from collections import Counter
from functools import partial
from itertools import count

from ottla.client.producer import Producer
from ottla.client.producing.deliveries import RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.programs.program import SETTINGS, Program, key_of, value_of

_SIZES = (0, 0, 0, 20_000, 65_503)


class ProducingProgram(Program):
    """Sends, enqueues, flushes and closes. Acknowledged records must be written once and in order."""

    async def run(self) -> None:
        await self._create_topic(self._name)
        self._producer = Producer(
            linger_ms=self._random.choice([0, 5, 500]),
            buffer_memory=self._random.choice([70_000, 1_000_000]),
            **SETTINGS,
        )
        self._numbers = count()
        self._enqueued: set[int] = set()
        """Records that were enqueued without a callback, and whose outcome no flush has reported yet."""
        self._acknowledged: set[int] = set()
        self._callbacks_due = Counter[int]()
        steps = [self._send, self._send_at_once, self._enqueue, self._enqueue_with_callback]
        await self._complete(self._producer.start)
        for step in self._draw([*steps, *steps, self._flush, self._idle], 10):
            await self._attempt(step)
        await self._close_client(self._close)
        if lost := self._acknowledged - set(await self._visible(self._name)):
            raise Violation(Invariant.DURABILITY, f"the topic lacks the records {sorted(lost)}")
        if any(self._callbacks_due.values()):
            raise Violation(Invariant.LIVENESS, "on_delivery was not called once for each record")

    def _value(self, number: int) -> bytes:
        return value_of(number, self._random.choice(_SIZES))

    async def _send(self) -> None:
        number = next(self._numbers)
        await self._producer.send(self._name, self._value(number), key=key_of(number))
        self._acknowledged.add(number)

    async def _send_at_once(self) -> None:
        await asyncio.gather(*(self._send() for _ in range(12)))

    async def _enqueue(self) -> None:
        for _ in range(3):
            number = next(self._numbers)
            await self._producer.enqueue(self._name, self._value(number), key=key_of(number))
            self._enqueued.add(number)

    async def _enqueue_with_callback(self) -> None:
        number = next(self._numbers)
        on_delivery = partial(self._on_delivery, number)
        self._callbacks_due[number] += 1
        try:
            await self._producer.enqueue(
                self._name, self._value(number), key=key_of(number), on_delivery=on_delivery
            )
        except asyncio.CancelledError:
            del self._callbacks_due[number]  # the record may be in the buffer or not
            raise

    def _on_delivery(self, number: int, result: RecordMetadata | ApiError) -> None:
        if number in self._callbacks_due:
            self._callbacks_due[number] -= 1
        if isinstance(result, RecordMetadata):
            self._acknowledged.add(number)
        if number % 2:
            raise asyncio.CancelledError

    async def _flush(self) -> None:
        await self._producer.flush()
        self._acknowledged |= self._enqueued

    async def _close(self) -> None:
        await self._producer.close()
        self._acknowledged |= self._enqueued
