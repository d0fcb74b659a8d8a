"""A program that reads records as a member of a group."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

from ottla.client.consumer import Consumer
from ottla.client.consuming.rebalance_listener import RebalanceListener
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.programs.program import (
    MEMBER_SETTINGS,
    RECORD_COUNT,
    Program,
    Record,
    earlier_with_key,
    number_of,
)

_READ_S = 0.5


class _Listener(RebalanceListener):
    def __init__(self, work: Callable[[], Awaitable[None]], commit: Callable[[], Awaitable[None]]) -> None:
        self._work = work
        self._commit = commit

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        await self._work()

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        await self._work()
        await self._commit()


class ConsumingProgram(Program):
    """Polls, iterates, processes, seeks, pauses, commits and closes, while another member joins and leaves.

    No record may be skipped or committed before it is handled.

    If the program is interrupted while it has unhandled records, it closes the consumer, as `async with`
    would.
    """

    async def run(self) -> None:
        await self._create_input()
        random = self._random
        self._settings: dict[str, Any] = MEMBER_SETTINGS | {
            "group_id": self._name,
            "group_protocol": random.choice(["classic", "consumer"]),
        }
        self._handled: set[int] = set()
        self._has_unhandled = False
        self._rival: Consumer[bytes, bytes] | None = None
        consumer = self._consumer = Consumer[bytes, bytes](self._name, **self._settings)
        if random.random() < 0.6:
            commit = random.choice([self._commit, self._idle])
            consumer.rebalance_listener = _Listener(self._interrupter.work, commit)
        reads = [self._poll, self._iterate, self._batch, self._process]
        others = [self._commit, self._seek_back, self._pause, self._resume, self._idle]
        steps = [
            self._poll_without_waiting,
            *self._draw([*reads, *others, self._rebalance, self._rebalance], 6),
            *self._draw(reads, 1),
        ]
        await self._complete(consumer.start)
        for step in steps:
            await self._attempt(step)
            await self._check_committed()
            if self._has_unhandled:
                break
        await self._close_client(consumer.close)
        if self._rival is not None:
            await self._rival.close()
        await self._check_committed()

    async def _check_committed(self) -> None:
        for partition, committed in (await self._admin.fetch_group_offsets(self._name)).items():
            numbers = range(partition.partition, RECORD_COUNT, len(self._partitions))[: committed.offset]
            if unhandled := set(numbers) - self._handled:
                raise Violation(Invariant.HANDLED_BEFORE_COMMIT, f"{sorted(unhandled)} are committed")

    async def _handle(self, record: Record) -> None:
        number = number_of(record)
        if skipped := set(earlier_with_key(number)) - self._handled:
            raise Violation(Invariant.CONSISTENT_READS, f"record {number} came before {sorted(skipped)}")
        await self._interrupter.work()
        self._handled.add(number)

    async def _handle_all(self, records: Sequence[Record]) -> None:
        self._has_unhandled = True
        for record in records:
            await self._handle(record)
        self._has_unhandled = False

    async def _poll_without_waiting(self) -> None:
        while not (records := await self._consumer.poll(max_records=2, timeout_ms=0)):
            await asyncio.sleep(0.1)
        await self._handle_all(records)

    async def _poll(self) -> None:
        await self._handle_all(
            await self._consumer.poll(max_records=self._random.randint(1, 3), timeout_ms=int(_READ_S * 1000))
        )

    async def _iterate(self) -> None:
        for _ in range(2):
            with suppress(TimeoutError):
                async with asyncio.timeout(_READ_S):
                    record = await anext(aiter(self._consumer))
                await self._handle_all([record])

    async def _batch(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(_READ_S):
                records = await self._consumer.poll(max_records=3)
            await self._handle_all(records)

    async def _process(self) -> None:
        """Process records for a short time, which ends with a cancellation or with `stop`."""
        random = self._random
        end_s = self._random.uniform(0.01, 0.05)
        if random.random() < 0.3:
            asyncio.get_running_loop().call_later(end_s / 2, self._consumer.stop)
        with suppress(TimeoutError):
            async with asyncio.timeout(end_s):
                await self._consumer.process(
                    self._handle, concurrency=random.randint(1, 4), retry_delays_ms=()
                )

    async def _commit(self) -> None:
        with suppress(ApiError):  # during a rebalance
            await self._consumer.commit()

    async def _seek_back(self) -> None:
        for partition in self._consumer.assignment[:1]:
            if position := self._consumer.position(partition):
                self._consumer.seek(partition, self._random.randrange(position))
            else:
                self._consumer.seek_to_beginning(partition)

    async def _pause(self) -> None:
        self._consumer.pause(self._consumer.assignment[:1])

    async def _resume(self) -> None:
        self._consumer.resume(self._consumer.paused())

    async def _rebalance(self) -> None:
        """Let a member that reads nothing join or leave."""
        if self._rival is None:
            self._rival = Consumer(self._name, **self._settings)
            await self._rival.start()
        else:
            await self._rival.close()
            self._rival = None
        await self._handle_all(await self._consumer.poll(max_records=1, timeout_ms=0))
        await asyncio.sleep(_READ_S)
        await self._poll()
