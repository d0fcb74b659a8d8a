"""A program that reads records as a member of a share group."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from ottla.client.consuming.shares.deliveries import AcknowledgedOffsets
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.share_consumer import ShareConsumer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.programs.program import RECORD_COUNT, SETTINGS, Program, Record, number_of

_KINDS = (
    Acknowledgement.ACCEPT,
    Acknowledgement.ACCEPT,
    Acknowledgement.REJECT,
    Acknowledgement.RELEASE,
    Acknowledgement.RENEW,
)
_READ_MS = 1_000


class SharingProgram(Program):
    """Polls, iterates, processes, acknowledges, commits and closes. Then a successor reads the rest.

    The successor must get exactly the unhandled records. It can get more only if `close` was interrupted.
    """

    async def run(self) -> None:
        await self._create_input()
        group = ConfigResource(ConfigResourceType.GROUP, self._name)
        # With the brokers' queue, `process` raises a handler's error, and releases its record.
        queue = f"dlq.{self._name}"
        await self._admin.create_topic(queue, 1, configs={"errors.deadletterqueue.group.enable": True})
        await self._admin.alter_configs(group, {"errors.deadletterqueue.topic.name": queue})
        self._handled: set[int] = set()
        self._postponed: set[int] = set()
        """Records that were released or renewed once."""
        self._has_unhandled = False
        consumer = self._consumer = self._create_consumer(self._random.choice([3, 500]))
        consumer.on_acknowledged = self._on_acknowledged
        await self._complete(consumer.start)
        steps = self._draw(
            [self._poll, self._poll, self._iterate, self._process, consumer.commit, self._idle], 6
        )
        for step in (self._iterate, *steps):
            await self._attempt(step)
            if self._has_unhandled:
                break
        is_closed = await self._close_client(consumer.close)
        rest = await self._read_rest()
        if lost := set(range(RECORD_COUNT)) - self._handled - rest:
            raise Violation(Invariant.HANDLED_BEFORE_COMMIT, f"{sorted(lost)} are not delivered again")
        if is_closed and (repeated := rest & self._handled):
            raise Violation(Invariant.SINGLE_COMPLETION, f"{sorted(repeated)} are delivered again")

    def _create_consumer(self, max_poll_records: int) -> ShareConsumer[bytes, bytes]:
        return ShareConsumer(
            self._name,
            group_id=self._name,
            max_poll_records=max_poll_records,
            share_acquire_mode="record_limit",
            **SETTINGS,
        )

    async def _read_rest(self) -> set[int]:
        rest: set[int] = set()
        async with self._create_consumer(500) as successor:
            while len(rest | self._handled) < RECORD_COUNT and (
                records := await successor.poll(max_records=500, timeout_ms=20_000)
            ):
                rest.update(map(number_of, records))
            rest.update(map(number_of, await successor.poll(max_records=500, timeout_ms=_READ_MS)))
        return rest

    def _on_acknowledged(self, outcomes: Sequence[AcknowledgedOffsets]) -> None:
        for outcome in outcomes:
            if outcome.error is not None:
                raise Violation(Invariant.SINGLE_COMPLETION, f"an acknowledgement failed: {outcome.error}")

    async def _handle(self, record: Record) -> None:
        if number_of(record) in self._handled:
            raise Violation(Invariant.SINGLE_COMPLETION, f"record {number_of(record)} is delivered again")
        await self._interrupter.work()
        self._handled.add(number_of(record))

    async def _handle_all(self, records: Sequence[Record]) -> None:
        self._has_unhandled = True
        for record in records:
            number = number_of(record)
            kind = self._random.choice(_KINDS)
            if kind in (Acknowledgement.RELEASE, Acknowledgement.RENEW) and number not in self._postponed:
                self._postponed.add(number)
                self._consumer.acknowledge(record, kind)
                continue
            await self._handle(record)
            is_rejected = kind is Acknowledgement.REJECT
            self._consumer.acknowledge(
                record, Acknowledgement.REJECT if is_rejected else Acknowledgement.ACCEPT
            )
        self._has_unhandled = False

    async def _poll(self) -> None:
        timeout_ms = self._random.choice([0, _READ_MS])
        await self._handle_all(
            await self._consumer.poll(max_records=self._random.randint(1, 4), timeout_ms=timeout_ms)
        )

    async def _iterate(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(2 * _READ_MS / 1000):
                record = await anext(self._consumer)
            await self._handle_all([record])

    async def _process(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(self._random.uniform(0.01, 0.08)):
                await self._consumer.process(self._handle, concurrency=2, retry_delays_ms=())
