"""Simulates one reader, its dependency and its operator through several failure episodes."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any, Final, NoReturn

from ottla.client import Admin, Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.dead_letter import DeadLetter
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.loop import context_of
from ottla.sim.world import SimWorld
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.faults import within
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.services import records
from tests.sim.scenarios.services.checker import Checker
from tests.sim.scenarios.services.dependency import Condition, Defect, Dependency
from tests.sim.scenarios.services.kinds import kind_of
from tests.sim.scenarios.services.operating import Operator
from tests.sim.scenarios.services.readers import GROUP, Deployment, Reader
from tests.sim.scenarios.services.records import FAILED, INPUT, OUTPUT
from tests.sim.scenarios.services.sinks import RECEIVER, Receiver
from tests.sim.scenarios.single_node import HOST, single_node

_EPISODES: Final = 3
_RECORDS_PER_EPISODE: Final = 40
_OUTAGE_S: Final = 140
"""Longer than the default delivery timeout, the stall timeout, and all retries of a record."""
_SHUTDOWN_S: Final = 30
"""After this time, a service manager kills a process that it has asked to stop."""
_RECOVERY_S: Final = 60
"""The longest default timeout after which the brokers release what a lost process has held."""
NODE_SETTINGS: Final = {
    "broker.session.timeout.ms": "60000",
    "broker.heartbeat.interval.ms": "5000",
    "metadata.max.idle.interval.ms": "0",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
}
_Fault = Callable[[], Awaitable[None]]


class ServiceRun:
    """Runs a reader through episodes. `Checker` has the rules.

    An episode writes records, and draws a condition of the dependency, defects of single records, and a fault
    of the reader or of the broker. The operator skips the records that the reader reports as waiting. When
    all records have ended, the defects are corrected, and the operator replays the dead letters.
    After the last episode, the operator sends a range of records again.
    """

    _node_settings = NODE_SETTINGS

    def __init__(self, seed: int, options: Options) -> None:
        self._world = world = SimWorld(seed)
        self._random = Random(seed)
        """Draws only the plan, which so stays the same when the code of the readers changes."""
        self._episode_s = options.seconds
        self._machine = single_node(world, self._node_settings)
        self._kind = kind_of(seed)
        self._dependency = Dependency(world.random)
        self._checker = Checker(self._kind, self._dependency)
        self._deployment = Deployment(
            world,
            self._dependency,
            store=self._checker.results.append,
            settings=self._random.choice([{"group_protocol": "classic"}, {}]),
            max_poll_interval_ms=self._random.choice([30_000, 100_000, 300_000]),
        )
        self._readers: list[Reader] = []
        """All processes, the newest last. Garbage collection would run the cleanup of a killed one."""
        self._stopped: set[Reader] = set()
        self._instance = "first"
        self._has_brokers = True
        self._restarts = Counter[int]()
        self._faults = Counter[str]()
        self._plan = "the start"

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        try:
            with failures_as_violations():
                trace = world.run(self._run())
        except Violation as violation:
            context = f"{self._kind.name}; {self._plan}"
            raise Violation(violation.invariant, f"{violation.observation} [{context}]") from violation
        self._faults["skip"] += len(self._checker.skipped)
        written = self._checker.written
        return Outcome(world.seed, world.loop.time(), written, self._faults, world.trace.events, trace)

    async def _run(self) -> None:
        await self._machine.start()
        await asyncio.create_task(Receiver(self._deployment).listen(), context=context_of(RECEIVER))
        async with Admin(**SETTINGS) as admin, Producer(**SETTINGS) as self._producer:
            await admin.create_topic(INPUT, records.PARTITION_COUNT)
            for topic in (OUTPUT, FAILED):
                await admin.create_topic(topic, 1, configs={"max.message.bytes": records.BYTES_MAX})
            group = ConfigResource(ConfigResourceType.GROUP, GROUP)
            await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"})
            self._operator = Operator(cluster_of(admin), self._checker, self._world.random)
            self._start()
            await first_of(self._run_episodes(), self._observe(), self._watch(), self._operate())

    async def _operate(self) -> NoReturn:
        await self._operator.skip_waiting_records()

    # --- episodes ----------------------------------------------------------------------------------

    async def _run_episodes(self) -> None:
        for _ in range(_EPISODES):
            await self._until(lambda: self._readers[-1].health.is_ready, "the idle reader is not ready")
            await self._handle_new_records()
            await self._replay_dead_letters()
        await self._send_again()
        await self._replay_dead_letters()

    async def _handle_new_records(self) -> None:
        random = self._random
        dependency = self._dependency
        numbers = range(self._checker.written, self._checker.written + _RECORDS_PER_EPISODE)
        dependency.defects = {
            random.choice([numbers[-1], *random.sample(numbers, 2)]): defect
            for defect in random.sample(self._kind.defects, random.choice([0, 1, 1, 2]))
        }
        dependency.latency_s = random.choice([0.001, 0.02, 0.2])
        condition = random.choice(list(Condition))
        self._plan = f"the dependency {condition.value}"
        self._plan += "".join(f"; {number} {defect.value}" for number, defect in dependency.defects.items())
        self._faults.update(trouble.value for trouble in (condition, *dependency.defects.values()))
        fault = self._draw_fault(probability=0.8)
        imposing = asyncio.create_task(
            self._impose(condition, delay_s=random.uniform(0, 10 * dependency.latency_s))
        )
        await self._write(numbers)
        await asyncio.gather(imposing, fault())
        await self._check_results()
        self._checker.check_letters(numbers)

    async def _write(self, numbers: range) -> None:
        self._checker.written = numbers.stop
        for number in numbers:
            is_large = self._dependency.defects.get(number) is Defect.INVALID_AND_LARGE
            value = records.value_of(number, 2 * records.BYTES_MAX if is_large else 0)
            partition = records.partition_of(number)
            await self._producer.enqueue(INPUT, value, key=records.key_of(number), partition=partition)
        await self._producer.flush()

    async def _impose(self, condition: Condition, delay_s: float) -> None:
        """Set the condition of the dependency. If that is an outage, wait for its end."""
        dependency = self._dependency
        if condition is not Condition.UNAVAILABLE:
            dependency.condition = condition
            return
        await asyncio.sleep(delay_s)
        dependency.condition = condition
        dependency.refused_calls = 0
        process_count = len(self._readers)
        await asyncio.sleep(_OUTAGE_S)
        dependency.condition = Condition.HEALTHY
        # Each process may try all records once, and then one each second.
        calls_max = (len(self._readers) - process_count + 1) * _RECORDS_PER_EPISODE + _OUTAGE_S
        if dependency.refused_calls > calls_max:
            text = f"{dependency.refused_calls} calls in an outage of {_OUTAGE_S} s"
            raise Violation(Invariant.FAILURE_POLICY, text)

    async def _replay_dead_letters(self) -> None:
        self._dependency.defects = {}
        self._dependency.condition = Condition.HEALTHY
        if self._random.random() < 0.5:
            self._plan += "; corrected with a restart"
            await self._restart()
            await self._check_results()
        fault = self._draw_fault(probability=0.3)
        if self._checker.has_open_letters:
            self._plan += "; replays"
            await self._operator.replay()
            await fault()
            await within(self._episode_s, self._operator.close_all_letters(), "a dead letter stays open")
            await self._check_results()

    async def _send_again(self) -> None:
        self._dependency.condition = self._random.choice(
            [Condition.HEALTHY, Condition.RATE_LIMITED, Condition.CLOSING]
        )
        self._plan = f"the dependency {self._dependency.condition.value}; send again"
        self._faults["send again"] += 1
        fault = self._draw_fault(probability=0.5)
        await self._operator.send_again()
        await fault()
        await self._check_results()
        await within(self._episode_s, self._operator.await_resends(), "a request to send again stays open")

    async def _check_results(self) -> None:
        await self._until(lambda: not self._checker.open_records, "a record does not end")
        await asyncio.sleep(15)  # for records that would repeat
        self._checker.check_repeats(self._restarts)
        self._checker.check_order()

    async def _until(self, condition: Callable[[], bool], failure: str) -> None:
        deadline_s = self._world.loop.time() + self._episode_s
        while not condition():
            if self._world.loop.time() > deadline_s:
                raise Violation(Invariant.LIVENESS, f"{failure}; the reader is {self._readers[-1].health}")
            await asyncio.sleep(1)

    # --- observers -------------------------------------------------------------------------------

    async def _observe(self) -> None:
        settings: dict[str, Any] = SETTINGS | {"fetch_max_wait_ms": 20_000}
        async with Consumer[Any, Any]([OUTPUT, FAILED], **settings) as reader:
            async for record in reader:
                if record.topic == FAILED:
                    self._checker.add_letter(DeadLetter(record))
                else:
                    self._checker.results.append(records.number_of(record.value))

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(1)
            for reader in self._readers:
                if reader.running.done():
                    reader.running.result()
                    if reader not in self._stopped:
                        raise Violation(Invariant.NO_UNEXPECTED_ERRORS, "the reader has ended by itself")
            self._check_progress()

    def _check_progress(self) -> None:
        health = self._readers[-1].health
        self._checker.check_progress(health, self._world.loop.time(), has_brokers=self._has_brokers)

    # --- faults ------------------------------------------------------------------------------------

    def _draw_fault(self, probability: float) -> _Fault:
        faults: list[_Fault] = [
            self._restart,
            self._restart_often,
            self._upgrade,
            self._kill,
            self._break_connections,
            self._kill_broker,
            self._freeze_broker,
        ]
        fault = self._random.choice(faults)
        delay_s = self._random.uniform(0, self._random.choice([0.1, 1, 15, 100]))
        is_injected = self._random.random() < probability

        async def inject() -> None:
            if is_injected:
                await asyncio.sleep(delay_s)
                name = fault.__name__.strip("_").replace("_", " ")
                self._faults[name] += 1
                self._plan += f"; {name} after {delay_s:.1f} s"
                await fault()

        return inject

    def _start(self) -> None:
        host = f"reader-{len(self._readers) + 1}"
        self._readers.append(self._kind.reader(self._deployment, host, self._instance))
        self._checker.expect_progress_from(self._world.loop.time())

    async def _stop(self, reader: Reader) -> None:
        self._restarts.update(self._checker.open_records)
        if self._dependency.hanging:
            self._checker.allow_repeats()
        self._stopped.add(reader)
        self._checker.expect_progress_from(self._world.loop.time() + _SHUTDOWN_S)
        reader.stop()
        if not (await asyncio.wait([reader.running], timeout=_SHUTDOWN_S))[0]:
            if not self._dependency.hanging:
                raise Violation(Invariant.LIVENESS, "the reader does not stop, although no call hangs")
            self._end(reader)

    def _end(self, reader: Reader) -> None:
        reader.kill()
        self._dependency.hanging = []
        self._interrupt()

    def _interrupt(self) -> None:
        self._checker.allow_repeats()
        self._checker.expect_progress_from(self._world.loop.time() + _RECOVERY_S)

    async def _restart(self) -> None:
        await self._stop(self._readers[-1])
        self._start()

    async def _restart_often(self) -> None:
        """Restart more often than a record has attempts, or a share group has deliveries."""
        for _ in range(7):
            await self._restart()
            await asyncio.sleep(self._world.random.uniform(0, 12))

    async def _upgrade(self) -> None:
        """Start the next process before the last one stops."""
        old = self._readers[-1]
        self._instance = f"from-{len(self._readers)}"
        self._start()
        await asyncio.sleep(12)
        await self._stop(old)

    async def _kill(self) -> None:
        self._end(self._readers[-1])
        self._start()

    async def _break_connections(self) -> None:
        self._interrupt()
        self._world.network.break_some(HOST, 1)

    async def _kill_broker(self) -> None:
        self._machine.kill()
        await self._wait_without_broker()
        await self._machine.start()

    async def _freeze_broker(self) -> None:
        self._world.loop.freeze(HOST)
        await self._wait_without_broker()
        self._world.loop.thaw(HOST)

    async def _wait_without_broker(self) -> None:
        self._has_brokers = False
        self._checker.allow_repeats()
        await asyncio.sleep(_OUTAGE_S)
        self._has_brokers = True
        self._interrupt()


async def first_of(*works: Awaitable[None]) -> None:
    """Wait until one of `works` has ended, cancel the others, and raise its error."""
    tasks = [asyncio.ensure_future(work) for work in works]
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    next(task for task in tasks if task in done).result()
