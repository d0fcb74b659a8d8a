"""A program that copies records from one topic to another, exactly once."""

import asyncio
from contextlib import suppress
from typing import Any

from ottla.client.consumer import Consumer
from ottla.client.producer import Producer
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.programs.interrupter import ApplicationError
from tests.sim.scenarios.programs.program import MEMBER_SETTINGS, SETTINGS, Program, Record, number_of

_COMMITTED = range(6)
_ABORTED = range(100, 102)


class CopyingProgram(Program):
    """Runs `process_in_transactions`, and after an interruption continues with the same or new clients."""

    async def run(self) -> None:
        self._output = f"{self._name}-copy"
        await self._create_topic(self._output)
        await self._create_input()
        protocol = self._random.choice(["classic", "consumer"])
        self._settings: dict[str, Any] = MEMBER_SETTINGS | {
            "group_id": self._name,
            "group_protocol": protocol,
        }
        await self._start()
        while not await self._attempt(self._copy):
            if self._random.random() < 0.5:
                await self._close()
                await self._start()
        await self._close()
        if (copied := sorted(await self._visible(self._output))) != list(_COMMITTED):
            raise Violation(Invariant.EXACTLY_ONCE, f"the copy has the records {copied}")

    async def _create_input(self) -> None:
        await self._create_topic(self._name)
        async with Producer(transactional_id=self._name, **SETTINGS) as producer:
            with suppress(ApplicationError):
                async with producer.transaction():
                    await self._write_input(producer, _ABORTED)
                    raise ApplicationError
            async with producer.transaction():
                await self._write_input(producer, _COMMITTED)

    async def _start(self) -> None:
        self._producer = Producer(transactional_id=self._name, **SETTINGS)
        # `process_in_transactions` must override this isolation level.
        self._consumer = Consumer[bytes, bytes](
            self._name, isolation_level="read_uncommitted", **self._settings
        )
        await self._producer.start()
        await self._consumer.start()

    async def _close(self) -> None:
        await self._consumer.close()
        await self._producer.close()

    async def _copy(self) -> None:
        stop = asyncio.get_running_loop().call_later(2, self._consumer.stop)
        try:
            await self._consumer.process_in_transactions(
                self._handle,
                self._producer,
                max_records=self._random.randint(2, 6),
                retry_delays_ms=self._random.choice([(), (10,)]),
            )
        finally:
            stop.cancel()

    async def _handle(self, record: Record) -> None:
        if number_of(record) in _ABORTED:
            raise Violation(Invariant.NO_ABORTED_READS, f"the handler got record {number_of(record)}")
        await self._producer.enqueue(self._output, record.value, key=record.key)
        await self._interrupter.work()
