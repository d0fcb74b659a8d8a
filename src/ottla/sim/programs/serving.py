"""Simulation of a service whose handler fails, waits and blocks, while its database and its broker fail."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from typing import Any, Final

from ottla.client.admin import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.consuming.rebalance_listener import RebalanceListener
from ottla.client.producer import Producer
from ottla.client.share_consumer import ShareConsumer
from ottla.overview.dead_letters import DeadLetterTopic
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import TopicPartition
from ottla.sim.failures import failures_as_violations
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.outcome import Outcome
from ottla.sim.programs.interrupter import ApplicationError
from ottla.sim.programs.program import SETTINGS, Record, earlier_with_key, key_of, number_of, value_of
from ottla.sim.scenario import Options
from ottla.sim.single_node import HOST, single_node
from ottla.sim.world import SimWorld

_KINDS: Final = ("process", "transactions", "shares", "iteration")
"""The ways to read. The seed modulo 4 selects one."""
_NUMBERS: Final = range(60)
_CLIENT: Final = SETTINGS | {"request_timeout_ms": 4_000, "default_api_timeout_ms": 6_000}
_RETRY_DELAYS_MS: Final = (1_000, 20_000)
_OUTAGE_S: Final = 40
"""Longer than every timeout of the service, and than all retries of a record."""
_NODE_SETTINGS: Final = {
    "broker.session.timeout.ms": "60000",
    "broker.heartbeat.interval.ms": "2000",
    "metadata.max.idle.interval.ms": "0",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "group.share.record.lock.duration.ms": "15000",
}


class ServiceRun(RebalanceListener):
    """Runs a service until it has finished all records. Faults start in random calls of its handler.

    Exactly the invalid records must become dead letters. Keys keep their order. A handled record may repeat
    only if its transaction was aborted, or if an outage of the broker has taken it from the consumer.
    In the end, the dead letters are replayed, and must be handled by the same rules.
    """

    def __init__(self, seed: int, options: Options) -> None:
        self._world = SimWorld(seed)
        self._random = random = self._world.random
        self._seconds = options.seconds
        self._machine = single_node(self._world, _NODE_SETTINGS)
        self._kind = _KINDS[seed % len(_KINDS)]
        self._member = _CLIENT | {
            "group_id": "service",
            "group_protocol": random.choice(["classic", "consumer"]),
            "auto_offset_reset": "earliest",
            "session_timeout_ms": 10_000,
            "max_poll_interval_ms": 15_000,
        }
        can_fail = self._kind != "iteration"
        failing = random.sample(_NUMBERS, 5 if can_fail else 0)
        self._invalid = set(failing[:2])
        self._failures_left = Counter(dict.fromkeys(failing[2:], len(_RETRY_DELAYS_MS)))
        faults = [self._lose_database, self._kill_broker, self._freeze_broker, self._rebalance]
        self._possible_faults = faults
        self._is_corrected = False
        self._plan = {random.choice(_NUMBERS): fault for fault in random.sample(faults, 3 if can_fail else 0)}
        self._faults = Counter[str]()
        self._one_fault = asyncio.Lock()
        self._has_database = True
        self._handled: set[int] = set()
        self._may_repeat = set(_NUMBERS if self._kind == "transactions" else ())
        self._violation: Violation | None = None

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        with failures_as_violations():
            trace = world.run(self._run())
        return Outcome(world.seed, world.loop.time(), len(_NUMBERS), self._faults, world.trace.events, trace)

    async def _run(self) -> None:
        await self._machine.start()
        await self._create_input()
        async with asyncio.TaskGroup() as self._tasks:
            serving = self._tasks.create_task(self._serve())
            await self._wait_until(self._is_finished)
            if self._invalid and self._violation is None:
                await self._replay_dead_letters()
            await asyncio.sleep(15)  # for records that would repeat
            serving.cancel()
        if self._violation is not None:
            raise self._violation
        if (dead := set(await self._read("failed"))) != self._invalid:
            raise Violation(Invariant.FAILURE_POLICY, f"{sorted(dead - self._invalid)} are dead letters")
        if self._kind == "transactions":
            written = sorted(await self._read("output") + await self._read("failed"))
            if written != sorted([*_NUMBERS, *self._invalid]):
                raise Violation(Invariant.EXACTLY_ONCE, f"the results and dead letters are {written}")
        if self._world.uncaught_errors:
            raise Violation(Invariant.NO_UNEXPECTED_ERRORS, f"uncaught: {self._world.uncaught_errors[0]}")

    async def _wait_until(self, condition: Callable[[], Awaitable[bool]]) -> None:
        deadline_s = self._world.loop.time() + self._seconds
        while self._violation is None and not await condition():
            await asyncio.sleep(10)
            if self._world.loop.time() > deadline_s:
                self._violation = Violation(Invariant.LIVENESS, f"{len(self._handled)} are handled")

    async def _replay_dead_letters(self) -> None:
        """Correct the handler, and replay all dead letters. Another fault starts during a replay."""
        self._is_corrected = True
        self._plan = {min(self._invalid): self._random.choice(self._possible_faults)}
        async with Admin(**SETTINGS | {"default_api_timeout_ms": 2_000 * _OUTAGE_S}) as admin:
            letters = DeadLetterTopic(cluster_of(admin), "failed")

            async def are_closed() -> bool:
                async with self._one_fault:
                    await letters.refresh()
                return not any(letters.open_counts().values()) and self._handled >= self._invalid

            await letters.refresh()
            if sum(letters.open_counts().values()) > len(self._invalid):  # a write was repeated
                self._may_repeat |= self._invalid
            await letters.replay(letters.open_ids())
            await self._wait_until(are_closed)

    async def _create_input(self) -> None:
        async with Admin(**SETTINGS) as admin, Producer(**SETTINGS) as producer:
            for topic in ("input", "output", "failed"):
                await admin.create_topic(topic, 2)
            group = ConfigResource(ConfigResourceType.GROUP, "service")
            await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"})
            for number in _NUMBERS:
                await producer.enqueue("input", value_of(number), key=key_of(number), partition=number % 2)

    async def _is_finished(self) -> bool:
        if self._one_fault.locked():
            return False
        handled = set(await self._read("output")) if self._kind == "transactions" else self._handled
        return handled.union(await self._read("failed")) == set(_NUMBERS)

    async def _read(self, topic: str) -> list[int]:
        numbers: list[int] = []
        reader: Consumer = Consumer(
            topic, auto_offset_reset="earliest", isolation_level="read_committed", **SETTINGS
        )
        await reader.start(wait=False)
        async with reader:
            while records := await reader.poll(timeout_ms=2_000):
                numbers += map(number_of, records)
        return numbers

    # --- the service -----------------------------------------------------------------------------

    async def _serve(self) -> None:
        options: dict[str, Any] = {"retry_delays_ms": _RETRY_DELAYS_MS, "dead_letter_topic": "failed"}
        concurrency = self._random.choice([1, 3])
        if self._kind == "shares":
            async with ShareConsumer[bytes, bytes]("input", group_id="service", **_CLIENT) as worker:
                await worker.process(self._handle, concurrency=concurrency, **options)
            return
        consumer = Consumer[bytes, bytes]("input", **self._member)
        consumer.rebalance_listener = self
        async with consumer, AsyncExitStack() as stack:
            if self._kind == "process":
                await consumer.process(self._handle, concurrency=concurrency, **options)
            elif self._kind == "transactions":
                timeouts = dict.fromkeys(("transaction_timeout_ms", "delivery_timeout_ms"), 8_000)
                self._producer = Producer(transactional_id="service", **_CLIENT | timeouts)
                await stack.enter_async_context(self._producer)
                await consumer.process_in_transactions(self._handle, self._producer, **options)
            else:
                await self._iterate(consumer)

    async def _iterate(self, consumer: Consumer[bytes, bytes]) -> None:
        """Block the event loop for each record. Requests must still get their responses meanwhile."""
        request = None
        async for record in consumer:
            request = request or self._tasks.create_task(consumer.end_offsets(consumer.assignment))
            if len(self._handled) > len(_NUMBERS) // 2 and not request.done():
                request.cancel()
                self._violation = Violation(Invariant.FAILURE_POLICY, "a backlog starves the heartbeats")
            self._world.loop.block(0.3)
            self._count_as_handled(number_of(record))

    async def _handle(self, record: Record) -> None:
        number = number_of(record)
        if number in self._plan:
            self._tasks.create_task(self._inject(self._plan.pop(number)))
        if self._kind == "transactions":
            write = self._producer.send if self._random.random() < 0.5 else self._producer.enqueue
            await write("output", record.value)
        await asyncio.sleep(self._random.choice([0, 0.01, 0.2]))
        self._world.loop.block(self._random.choice([0, 0, 0.1]))
        if not self._has_database:
            raise ConnectionRefusedError
        self._failures_left[number] -= 1
        if (number in self._invalid and not self._is_corrected) or self._failures_left[number] >= 0:
            raise ApplicationError
        self._count_as_handled(number)

    def _count_as_handled(self, number: int) -> None:
        skipped = set(earlier_with_key(number)) - self._handled - self._invalid
        if skipped and self._kind != "shares":  # a share group delivers in any order
            self._violation = Violation(Invariant.CONSISTENT_READS, f"{number} came before {sorted(skipped)}")
        if number in self._handled - self._may_repeat:
            self._violation = Violation(Invariant.FAILURE_POLICY, f"record {number} is handled again")
        self._handled.add(number)

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        if not any("broker" in fault for fault in self._faults):
            self._violation = Violation(Invariant.FAILURE_POLICY, "the consumer has lost its membership")
        self._may_repeat |= self._handled

    # --- faults ----------------------------------------------------------------------------------

    async def _inject(self, fault: Any) -> None:
        async with self._one_fault:
            await asyncio.sleep(self._random.choice([0, 0.2]) + self._random.uniform(0, 0.01))
            name = fault.__name__.strip("_").replace("_", " ")
            self._faults[name] += 1
            if self._kind == "shares" and "broker" in name:  # locks end with their connection
                self._may_repeat.update(_NUMBERS)
            await fault()

    async def _lose_database(self) -> None:
        self._has_database = False
        await asyncio.sleep(_OUTAGE_S)
        self._has_database = True

    async def _kill_broker(self) -> None:
        self._machine.kill()
        await asyncio.sleep(_OUTAGE_S)
        await self._machine.start()

    async def _freeze_broker(self) -> None:
        self._world.loop.freeze(HOST)
        await asyncio.sleep(_OUTAGE_S)
        self._world.loop.thaw(HOST)

    async def _rebalance(self) -> None:
        """Let a member that reads nothing join and leave."""
        if self._kind != "shares":
            async with Consumer[bytes, bytes]("input", **self._member):
                await asyncio.sleep(12)
