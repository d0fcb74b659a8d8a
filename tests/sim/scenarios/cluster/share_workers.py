"""Share group workers that crash, freeze and are replaced."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.share_groups import fetch_share_offsets
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.share_consumer import AcknowledgedOffsets, ShareConsumer
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.loop import context_of
from ottla.sim.world import SimWorld
from tests.sim.scenarios.cluster.dead_letters import Place

DELIVERIES_MAX: Final = 10
LOCK_S: Final = 6.0
"""Duration of the acquisition lock.

It is longer than a client waits for a response, so that a worker never gets records whose lock has expired.
"""
_FAILURES: Final = (ApiError, CallTimedOut, Disconnected)
_MEAN_LIFE_S = 4.0
_MEAN_REST_S = 0.5
_MEAN_WORK_S = 0.02
_AUDIT_INTERVAL_S: Final = 0.5
_POISONED_SHARE: Final = 20
"""One in this many records is a poison record, which no worker can process."""


class ShareChecker:
    """Tracks the deliveries and acknowledgements of all records.

    A broker also confirms a late acknowledgement of a record that another worker has finished meanwhile. So a
    second acknowledgement is a violation only if the record was delivered after it had been finished.
    """

    def __init__(self, delivery: DeliveryChecker) -> None:
        self._delivery = delivery
        self._values: dict[Place, bytes] = {}
        self._finished_s: dict[Place, float] = {}
        self._released: Counter[Place] = Counter()
        self.has_finished = False

    def deliver(self, record: RawRecord) -> None:
        """Record that a worker has got a record. Raises Violation."""
        assert record.value is not None, "no tombstones are sent"
        assert record.delivery_count is not None, "share groups count deliveries"
        self._values[_place(record)] = record.value
        if record.delivery_count > DELIVERIES_MAX:
            raise Violation(
                Invariant.DELIVERY_LIMIT, f"{record.value!r} was delivered {record.delivery_count} times"
            )

    def acknowledge(self, at: Place, kind: Acknowledgement, delivered_s: float, now_s: float) -> None:
        """Record that the broker has confirmed an acknowledgement. Raises Violation."""
        finished_s = self._finished_s.get(at, now_s)
        if finished_s < delivered_s:
            raise Violation(
                Invariant.SINGLE_COMPLETION,
                f"{at} was finished at {finished_s:.3f} s and delivered again at {delivered_s:.3f} s",
            )
        if kind is not Acknowledgement.RELEASE:
            self._finished_s.setdefault(at, now_s)
            return
        self._released[at] += 1
        if self._released[at] > DELIVERIES_MAX:
            raise Violation(
                Invariant.DELIVERY_LIMIT, f"{at} was delivered and released {self._released[at]} times"
            )

    def check(self, dead_letters: Mapping[Place, bytes | None]) -> None:
        """Check that each record was delivered. Raises Violation.

        Records that no worker could process must be in `dead_letters`.
        """
        readable = self._delivery.readable_values()
        missing = readable - set(self._values.values())
        if missing:
            raise Violation(Invariant.COMPLETE_DELIVERY, f"no worker got {sorted(missing)[:3]}")
        for place, value in self._values.items():
            if _is_poisoned(place[1]) and value in readable and dead_letters.get(place) != value:
                raise Violation(
                    Invariant.DEAD_LETTERS, f"{value!r} at {place} was copied as {dead_letters.get(place)!r}"
                )


class ShareAuditor:
    """Waits until the group has finished all records, and then stops the workers."""

    def __init__(
        self,
        cluster: Cluster,
        checker: ShareChecker,
        partitions: Sequence[TopicPartition],
        read_dead_letters: Callable[[], Awaitable[Mapping[Place, bytes | None]]],
    ) -> None:
        self._cluster = cluster
        self._checker = checker
        self._partitions = partitions
        self._read_dead_letters = read_dead_letters
        self.stopping = False

    async def run(self) -> None:
        has_finished = False
        while not has_finished:
            await asyncio.sleep(_AUDIT_INTERVAL_S)
            has_finished = self.stopping and await self._has_finished()
        self._checker.has_finished = True
        self._checker.check(await self._read_dead_letters())
        await self._cluster.close()

    async def _has_finished(self) -> bool:
        try:
            offsets = await self._cluster.call(fetch_share_offsets(GROUP))
        except _FAILURES:
            return False
        found = [offsets.get(partition) for partition in self._partitions]
        return all(progress is not None and progress.lag == 0 for progress in found)


class ShareWorkers:
    """A sequence of workers. Each worker has its own host, and exits in a random way."""

    def __init__(
        self, name: str, settings: Callable[[str], dict[str, Any]], checker: ShareChecker, world: SimWorld
    ) -> None:
        self._name = name
        self._settings = settings
        self._checker = checker
        self._world = world
        self._random = world.random
        self._instances = 0
        self.stopping = False

    async def run(self) -> None:
        while not self._checker.has_finished:
            await self._run_worker()
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_REST_S))

    async def _run_worker(self) -> None:
        self._instances += 1
        host = f"{self._name}.{self._instances}"
        loop = self._world.loop
        context = context_of(host)
        ending = asyncio.Event()
        working = loop.create_task(self._work(host, ending), context=context)
        await asyncio.wait([working], timeout=self._random.expovariate(1 / _MEAN_LIFE_S))
        fate = self._random.choice(["stop", "kill", "freeze"])
        if fate != "stop" and not working.done():
            loop.freeze(host)
            if fate == "kill":
                self._world.network.power_off(host)
                return
            await asyncio.sleep(self._random.expovariate(1 / LOCK_S))
            loop.thaw(host)
        ending.set()
        with suppress(*_FAILURES):
            await working

    async def _work(self, name: str, ending: asyncio.Event) -> None:
        """Process records until `ending` is set."""
        consumer = ShareConsumer("orders", group_id=GROUP, max_poll_records=10, **self._settings(name))
        processed: dict[Place, tuple[Acknowledgement, float]] = {}
        """Acknowledgements without a confirmation, and when the record was delivered."""

        def note(outcomes: Sequence[AcknowledgedOffsets]) -> None:
            for partition, offsets, error in outcomes:
                for offset in offsets:
                    known = processed.pop((partition, offset), None)
                    if known is not None and error is None and not ending.is_set():
                        self._checker.acknowledge((partition, offset), *known, self._world.loop.time())

        consumer.on_acknowledged = note
        async with consumer:
            while not ending.is_set():
                records = await consumer.poll(timeout_ms=500)
                delivered_s = self._world.loop.time()
                for record in records:
                    self._checker.deliver(record)
                    kind = self._result(record)
                    processed[_place(record)] = kind, delivered_s
                    consumer.acknowledge(record, kind)
                    await asyncio.sleep(self._random.expovariate(1 / _MEAN_WORK_S))
                await consumer.commit()

    def _result(self, record: RawRecord) -> Acknowledgement:
        if _is_poisoned(record.offset):
            return Acknowledgement.RELEASE
        weights = {Acknowledgement.ACCEPT: 17, Acknowledgement.REJECT: 1, Acknowledgement.RELEASE: 2}
        return self._random.choices(list(weights), list(weights.values()))[0]


def _place(record: RawRecord) -> Place:
    return TopicPartition(record.topic, record.partition), record.offset


def _is_poisoned(offset: int) -> bool:
    return offset % _POISONED_SHARE == 0
