"""Simulates a two-service pipeline with default settings while topics and a group grow."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable
from random import Random
from typing import Final

from ottla.client import Admin, Consumer, ConsumerRecord, Producer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.loop import context_of
from ottla.sim.world import SimWorld
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.services.dependency import Dependency
from tests.sim.scenarios.services.kinds import KINDS
from tests.sim.scenarios.services.readers import GROUP, Deployment, Processing, Reader
from tests.sim.scenarios.services.records import FAILED, INPUT, OUTPUT, number_of, value_of
from tests.sim.scenarios.services.scenario import NODE_SETTINGS, first_of
from tests.sim.scenarios.services.sinks import RECEIVER, Receiver
from tests.sim.scenarios.single_node import single_node

_ORDERS: Final = "orders"
_FAILING_SHARE: Final = 0.1
_SLOW_CALL_S: Final = 100
_REBALANCE_S: Final = 20
"""Longer than the heartbeats that move a partition."""
_SHARE_GROUP: Final = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
"""Only the brokers have these settings."""


class _SlowDependency(Dependency):
    """A healthy dependency, except that one call can be slow."""

    is_next_slow = False

    async def call(self, number: int) -> bytes:
        if self.is_next_slow:
            self.is_next_slow = False
            self.have_hung.add(number)
            await asyncio.sleep(_SLOW_CALL_S)
        return await super().call(number)


class PipelineRun:
    """The first service copies orders in transactions. Some orders fail after their copy was sent.

    The second service is one of `KINDS`. It must call its dependency for each valid order, and for no other.
    """

    def __init__(self, seed: int, options: Options) -> None:
        self._world = world = SimWorld(seed)
        self._random = Random(seed)
        self._episode_s = options.seconds
        self._machine = single_node(world, NODE_SETTINGS)
        self._kind = KINDS[seed % len(KINDS)]
        self._dependency = _SlowDependency(world.random)
        self._starts_at_end = issubclass(self._kind.reader, Processing) and seed // len(KINDS) % 2 == 1
        settings = {"auto_offset_reset": "latest"} if self._starts_at_end else {}
        self._deployment = Deployment(world, self._dependency, lambda number: None, settings, 300_000)
        self._processes: list[Reader] = []
        """All processes of the second service. Garbage collection would run the cleanup of a killed one."""
        self._members: list[Reader] = []
        self._partition_count = self._random.randint(3, 6)
        self._partitions: list[int] = []
        """The partition of each order, by its number."""
        self._failing: set[int] = set()
        self._copied: set[int] = set()
        self._expected: set[int] = set()
        self._faults = Counter[str]()

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        try:
            with failures_as_violations():
                trace = world.run(self._run())
        except Violation as violation:
            context = "; ".join([self._kind.name, *self._deployment.settings.values(), *self._faults])
            raise Violation(violation.invariant, f"{violation.observation} [{context}]") from violation
        written = len(self._partitions)
        return Outcome(world.seed, world.loop.time(), written, self._faults, world.trace.events, trace)

    async def _run(self) -> None:
        await self._machine.start()
        await asyncio.create_task(Receiver(self._deployment).listen(), context=context_of(RECEIVER))
        async with Admin(**SETTINGS) as self._admin, Producer(**SETTINGS) as self._producer:
            for topic in (_ORDERS, INPUT, OUTPUT, FAILED):
                await self._admin.create_topic(topic, self._partition_count)
            await self._admin.alter_configs(ConfigResource(ConfigResourceType.GROUP, GROUP), _SHARE_GROUP)
            await first_of(self._run_episodes(), self._copy_orders())

    async def _copy_orders(self) -> None:
        consumer = Consumer[bytes, bytes](_ORDERS, group_id=_ORDERS, **SETTINGS)
        async with Producer(transactional_id=_ORDERS, **SETTINGS) as producer, consumer:

            async def copy(order: ConsumerRecord[bytes, bytes]) -> None:
                await producer.send(INPUT, order.value, key=order.key, partition=order.partition)
                self._copied.add(number_of(order.value))
                if number_of(order.value) in self._failing:
                    raise ValueError

            await consumer.process_in_transactions(
                copy,
                producer,
                retry_delays_ms=(100, 1_000, 10_000),
                permanent_errors=(ValueError,),
                dead_letter_topic=f"{_ORDERS}.failed",
            )

    # --- episodes ----------------------------------------------------------------------------------

    async def _run_episodes(self) -> None:
        await self._restart_before_first_commit()
        episodes = [self._add_partitions, self._add_partitions_during_restart, self._join_during_slow_call]
        for episode in self._random.sample(episodes, len(episodes)):
            await self._check_calls()
            self._faults[episode.__name__.strip("_").replace("_", " ")] += 1
            await episode()
        await self._check_calls()

    async def _restart_before_first_commit(self) -> None:
        await self._write(range(self._partition_count))
        if self._starts_at_end:
            self._expected.clear()
            await self._add_member()
            self._members.pop().kill()
            await self._write(range(self._partition_count))
        await self._add_member()

    async def _add_partitions(self) -> None:
        self._partition_count += self._random.randint(1, 2)
        for topic in (INPUT, _ORDERS):
            await self._admin.create_partitions({topic: self._partition_count})
        await self._write(range(self._partition_count))

    async def _add_partitions_during_restart(self) -> None:
        while self._members:
            member = self._members.pop()
            member.stop()
            await member.running
        await self._add_partitions()
        await self._add_member()

    async def _join_during_slow_call(self) -> None:
        """Check that a partition waits only if it moves, or if the slow call takes its member's only slot."""
        await self._add_member()
        await asyncio.sleep(_REBALANCE_S)
        self._dependency.is_next_slow = True
        await self._write([self._random.randrange(self._partition_count)], failing_share=0)
        self._start()
        await asyncio.sleep(_REBALANCE_S)
        await self._write(range(self._partition_count), failing_share=0)
        await asyncio.sleep(_REBALANCE_S)
        waiting = {self._partitions[number] for number in self._open_orders() - self._dependency.have_hung}
        moving_max = -(-self._partition_count // len(self._members))
        if len(waiting) > (moving_max if self._kind.is_concurrent else self._partition_count - 1):
            text = f"{len(waiting)} of {self._partition_count} partitions wait for one slow call"
            raise Violation(Invariant.LIVENESS, text)

    # --- steps and checks --------------------------------------------------------------------------

    def _start(self) -> None:
        host = f"reader-{len(self._processes) + 1}"
        self._processes.append(self._kind.reader(self._deployment, host, host))
        self._members.append(self._processes[-1])

    async def _add_member(self) -> None:
        self._start()
        await self._until(lambda: self._members[-1].health.is_ready, "a new member is not ready")

    async def _write(self, partitions: Iterable[int], failing_share: float = _FAILING_SHARE) -> None:
        """Write three orders to each partition, and wait until the first service has ended them."""
        first = len(self._partitions)
        self._partitions += 3 * list(partitions)
        numbers = range(first, len(self._partitions))
        for number in numbers:
            (self._failing if self._random.random() < failing_share else self._expected).add(number)
            order = value_of(number)
            await self._producer.enqueue(_ORDERS, order, key=order, partition=self._partitions[number])
        await self._producer.flush()
        await self._until(lambda: self._copied.issuperset(numbers), "the first service skips an order")
        await asyncio.sleep(2)  # for its last transactions

    def _open_orders(self) -> set[int]:
        return self._expected - self._dependency.successes.keys()

    async def _check_calls(self) -> None:
        await self._until(lambda: not self._open_orders(), "the second service skips an order")
        await asyncio.sleep(_REBALANCE_S)  # for records that would repeat
        for number, calls in self._dependency.successes.items():
            if number in self._failing:
                raise Violation(Invariant.NO_ABORTED_READS, f"the aborted order {number} was handled")
            if number not in self._expected:
                raise Violation(Invariant.CONSISTENT_READS, f"order {number} is older than the group")
            if calls > 1 and not self._kind.works_in_batches and number not in self._dependency.have_hung:
                raise Violation(Invariant.EXACTLY_ONCE, f"order {number} was handled {calls} times")

    async def _until(self, condition: Callable[[], bool], failure: str) -> None:
        deadline_s = self._world.loop.time() + self._episode_s
        while not condition():
            for member in self._members:
                if member.running.done():
                    member.running.result()
            if self._world.loop.time() > deadline_s:
                healths = ", ".join(str(member.health) for member in self._members)
                raise Violation(Invariant.LIVENESS, f"{failure}; the members are {healths}")
            await asyncio.sleep(0.5)
