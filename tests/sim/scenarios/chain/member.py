"""A group member that copies each record in a chain to the next level."""

import asyncio
from contextlib import suppress
from itertools import pairwise
from typing import Any, Final

from ottla.client import Consumer, Producer
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.consumer.record import RawRecord
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.loop import context_of
from ottla.sim.world import SimWorld
from tests.sim.scenarios.chain.levels import LEVELS

_SESSION_MS = 2_000
_HEARTBEAT_MS = 300
_POLL_INTERVAL_MAX_MS = 5_000
BROKER_SETTINGS: Final = {
    "group.min.session.timeout.ms": str(_SESSION_MS),
    "group.consumer.min.session.timeout.ms": str(_SESSION_MS),
    "group.consumer.session.timeout.ms": str(_SESSION_MS),
    "group.consumer.min.heartbeat.interval.ms": str(_HEARTBEAT_MS),
    "group.consumer.heartbeat.interval.ms": str(_HEARTBEAT_MS),
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
}
_NEXT_LEVELS: Final = dict(pairwise(LEVELS))
_TRANSACTION_TIMEOUT_MS = 5_000
_FROZEN_MAX_S = 7.0
"""Longest freeze. It is long enough for a member to lose its partitions, and then its transaction."""
_TIMEOUTS_MS: Final = (1_000, 10_000)
"""Timeouts to choose from.

With the shorter timeout, a producer often gives up on a request that succeeds later.
"""
_MEAN_WORK_S = 0.01
_FAILING_SHARE = 0.02


class _HandlerFailed(Exception):
    """An error of the application, which aborts the transaction."""


class CopyingMember:
    """A process on a host of its own. It runs from its creation until it fails or is stopped."""

    def __init__(self, host: str, transactional_id: str, settings: dict[str, Any], world: SimWorld) -> None:
        self._host = host
        self._world = world
        self._random = world.random
        self._producer = Producer(
            transactional_id=transactional_id,
            transaction_timeout_ms=_TRANSACTION_TIMEOUT_MS,
            delivery_timeout_ms=self._random.choice(_TIMEOUTS_MS),
            default_api_timeout_ms=self._random.choice(_TIMEOUTS_MS),
            **settings,
        )
        self._consumer = Consumer(
            list(_NEXT_LEVELS),
            group_id=GROUP,
            group_protocol="consumer" if world.seed % 2 else "classic",
            session_timeout_ms=_SESSION_MS,
            heartbeat_interval_ms=_HEARTBEAT_MS,
            max_poll_interval_ms=_POLL_INTERVAL_MAX_MS,
            **settings,
        )
        self.has_faulty_handler = True
        """Whether the handler is slow, and fails for some records."""
        context = context_of(host)
        self.running = world.loop.create_task(self._run(), context=context)

    async def stop(self) -> None:
        """Finish the current transaction, and leave the group."""
        self._consumer.stop()
        await self.running

    def kill(self) -> None:
        """Simulate a power loss: the process never continues, and the brokers are not notified."""
        self._world.loop.freeze(self._host)
        self._world.network.power_off(self._host)

    async def freeze(self) -> None:
        """Suspend the process for a random time."""
        self._world.loop.freeze(self._host)
        await asyncio.sleep(self._random.uniform(0, _FROZEN_MAX_S))
        self._world.loop.thaw(self._host)

    def disconnect(self) -> None:
        """Reset all connections."""
        self._world.network.break_all(self._host)

    async def _run(self) -> None:
        with suppress(ApiError, CallTimedOut, Disconnected, _HandlerFailed):
            async with self._producer, self._consumer:
                await self._consumer.process_in_transactions(
                    self._copy, self._producer, retry_delays_ms=(100, 500)
                )

    async def _copy(self, record: RawRecord) -> None:
        await self._producer.enqueue(
            _NEXT_LEVELS[record.topic], record.value, key=record.key, partition=record.partition
        )
        if self.has_faulty_handler:
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_WORK_S))
            if self._random.random() < _FAILING_SHARE:
                raise _HandlerFailed
