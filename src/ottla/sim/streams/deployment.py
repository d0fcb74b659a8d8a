"""Runs an application on a simulated cluster, injecting faults while it processes a test's records."""

import asyncio
import logging
import sys
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from ottla.client.producer import Producer
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.fault_injector import FaultInjector
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import create_cluster
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.streams.observer import Observer
from ottla.sim.streams.process import (
    BROKER_SETTINGS,
    SESSION_S,
    ProcessFault,
    SimProcess,
    await_unless_failed,
)
from ottla.sim.streams.rounds import split_into_rounds
from ottla.sim.streams.timing import Timing
from ottla.sim.world import SimWorld
from ottla.streams.queries.replicas import Replica
from ottla.streams.settings import StreamsSettings
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.results import Output

_FOREVER_MS: Final = str(2**50)
_SETTINGS: Final = BROKER_SETTINGS | {
    "broker.session.timeout.ms": "3000",
    "replica.lag.time.max.ms": "4000",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "log.flush.interval.messages": "1",
    # Tests can use arbitrary timestamps, such as 0, and brokers must neither reject nor delete those records.
    "log.message.timestamp.after.max.ms": _FOREVER_MS,
    "log.retention.check.interval.ms": _FOREVER_MS,
    "log.cleaner.enable": "false",
}
_BROKER_FAULTS: Final = (
    Kind.KILL,
    Kind.POWER,
    Kind.DISK,
    Kind.RESTART,
    Kind.FREEZE,
    Kind.ISOLATE,
    Kind.BREAK,
)
_BROKER_FAULT_PROBABILITY: Final = 0.4
_FAULTY_ROUNDS: Final = 8
"""The most rounds that can have faults in one `process` call. This keeps long tests from taking too long."""
_ROUND_S: Final = 0.2
"""Roughly how long a round takes without faults. A round's faults start at random times within this
period."""
_TIMEOUT_S: Final = 120
_CHECK_INTERVAL_S: Final = 0.1
_log = logging.getLogger("ottla.simulation")


class Deployment:
    """A controller, three brokers and two application processes. Each topic has one partition.

    Its coroutines raise whichever error stopped the application, or TimeoutError if the application stops
    making progress.
    """

    def __init__(
        self, world: SimWorld, topology: Topology, settings: StreamsSettings, wall_s: Callable[[], float]
    ) -> None:
        """Set up the deployment. `wall_s` is the application's wall clock, in seconds since 1970."""
        self._world = world
        self._random = world.random
        self._wall_s = wall_s
        world.loop.iterations_max = sys.maxsize  # tests can be arbitrarily long

        self._timing = Timing(world, self._log)
        topology = replace(topology, repartition_topics=dict.fromkeys(topology.repartition_topics))
        self._topology = self._timing.with_slow_steps(self._timing.with_async_step(topology))

        standby = {"group.streams.num.standby.replicas": world.random.choice(["0", "1"])}
        sizes = {"message.max.bytes": str(settings.max_request_size)}
        self._members = members = create_cluster(world, 1, 3, _SETTINGS | standby | sizes)
        self._settings = StreamsSettings(
            processing_guarantee=settings.processing_guarantee,
            dead_letter_topic=settings.dead_letter_topic,
            state_store=settings.state_store,
            statestore_cache_max_bytes=settings.statestore_cache_max_bytes,
            retry_delays_ms=(),  # like `TopologyTestDriver`
            max_task_idle_ms=settings.max_task_idle_ms,
            error_handler=settings.error_handler,
            group_instance_id=settings.group_instance_id,
            transaction_timeout_ms=settings.transaction_timeout_ms,
            max_request_size=settings.max_request_size,
            max_poll_records=self._timing.poll_records_max,
            **members.settings(topology.application_id),
        )

        self._timeout_s = _TIMEOUT_S + settings.transaction_timeout_ms // 1000
        self._injector = FaultInjector(world, members, LogStartChecker((), ()), DeliveryChecker())
        self._processes: list[SimProcess] = []
        self._has_restarted = False
        self._is_stable = False
        """Whether the group has recovered from the last fault."""

    async def start(self) -> None:
        """Start the cluster, create the input topics, and start the application."""
        members = self._members
        topology = self._topology
        await asyncio.gather(*(machine.start() for machine in members.machines))

        self._producer = Producer(
            **members.settings("test"), max_request_size=self._settings.max_request_size
        )
        self.observer = Observer(members, topology, 2 * self._timeout_s * 1000)
        await self._producer.start()
        await self.observer.start()

        for subtopology in topology.subtopologies():
            for topic in subtopology.topics:
                if topic not in topology.repartition_topics:
                    await cluster_of(self._producer).call(create_topic(topic, 1, len(members.brokers)))
        await asyncio.sleep(1)  # give every broker time to learn about the feature and the topics

        self._processes = [
            SimProcess(self._world, name, topology, self._settings, self._wall_s)
            for name in ("process-1", "process-2")
        ]
        await self.wait_until_stable()

    async def process(self, records: Sequence[Output]) -> None:
        """Write records while injecting faults, and wait until the observer has read all the results."""
        rounds = split_into_rounds(records, self._topology, self._random, _FAULTY_ROUNDS)
        faulty = self._random.sample(range(len(rounds)), min(len(rounds), _FAULTY_ROUNDS))
        for number, round_records in enumerate(rounds):
            await self._supervise(self._run_round(round_records, has_faults=number in faulty))

        if records and not self._has_restarted:
            self._has_restarted = True
            await self._supervise(self._restart_all())

    async def wait_until_stable(self) -> None:
        """Wait until each task runs in exactly one process, and stays there."""
        if not self._is_stable:
            # Let the group evict killed processes and reassign their tasks.
            await asyncio.sleep(2 * SESSION_S)
            await self._supervise(self._wait_until_idle())
            self._is_stable = True

    async def run_timers(self) -> None:
        """Wait until the observer has read the results of every wall-clock timer that is due."""
        self._log(f"advance the clock of the application to {self._wall_s():.1f} s")
        await self._supervise(self._wait_until_idle())
        await self._supervise(self._run_round((), has_faults=False))

    @property
    def tasks(self) -> list[StreamTask]:
        """The tasks that are running in any process."""
        return [task for process in self._processes for task in process.runner.tasks]

    def replica(self, store: str) -> Replica:
        """Return a state store from whichever process hosts it. Call `wait_until_stable` first."""
        return next(replica for process in self._processes for replica in process.runner.replicas(store))

    async def _supervise(self, work: Awaitable[None]) -> None:
        """Await `work`, unless the application fails or makes no progress."""
        working = asyncio.create_task(await_unless_failed(self._processes, work))
        await asyncio.wait([working], timeout=self._timeout_s)
        if not working.done():
            raise TimeoutError(
                f"{self._topology.application_id} did not process its records within {self._timeout_s} "
                "simulated seconds. Does a step take longer than transaction_timeout_ms, or are results "
                "fed back as input in an endless loop?"
            )
        working.result()

    # --- rounds ------------------------------------------------------------------------------------

    async def _run_round(self, records: Sequence[Output], *, has_faults: bool) -> None:
        if len({record.topic for record in records}) > 1:
            async with self._timing.backlog(self._processes, self._members, records):
                await self._write(records)
            work = []
        else:
            work = [self._write(records)]

        if has_faults:
            self._timing.slow_down_sometimes()
            self._is_stable = False
            self._log(f"send {len(records)} record(s), the first one to {records[0].topic}")
            work.append(self._fail_process())
            if self._random.random() < _BROKER_FAULT_PROBABILITY:
                work.append(self._fail_broker())

        await asyncio.gather(*work)
        await self.observer.read_all_results()
        await self._wait_until_idle()

    async def _write(self, records: Sequence[Output]) -> None:
        for topic, _, key, value, timestamp, headers in records:
            await self._producer.enqueue(topic, value, key=key, timestamp_ms=timestamp, headers=headers)
        await self._producer.flush()

    async def _wait_until_idle(self) -> None:
        while not self._is_idle():  # noqa: ASYNC110  # applications have no event for this
            await asyncio.sleep(_CHECK_INTERVAL_S)

    def _is_idle(self) -> bool:
        """Return whether all tasks are running, and neither they nor the global tables have work left."""
        runners = [process.runner for process in self._processes]
        expected = [
            f"{subtopology.id}_0"
            for subtopology in self._topology.subtopologies()
            if not subtopology.is_global
        ]
        return (
            all(runner.is_idle for runner in runners)
            and sorted(task.id for task in self.tasks) == sorted(expected)
            and all(
                self.observer.is_at_end(partition, task.offsets)
                for runner in runners
                for task in (*runner.tasks, *runner.global_tables.tasks)
                for partition in task.inputs()
            )
        )

    # --- faults ------------------------------------------------------------------------------------

    async def _fail_process(self) -> None:
        await asyncio.sleep(self._random.uniform(0, _ROUND_S))
        working = [process for process in self._processes if process.runner.tasks]
        process = self._random.choice(working or self._processes)
        fault = self._random.choice(list(ProcessFault))
        lasts_s = self._random.uniform(0, 2 * SESSION_S)

        self._log(f"{fault.value} {process.name}, for {lasts_s:.2f} s")
        await process.inject(fault, lasts_s)

    async def _restart_all(self) -> None:
        """Restart both processes, so that they lose any state that isn't in a store.

        In a short test, the random faults might never cause such a restart.
        """
        self._log("restart both processes")
        await asyncio.gather(*(process.inject(ProcessFault.RESTART, 0) for process in self._processes))
        await self._wait_until_idle()

    def _log(self, event: str) -> None:
        _log.warning("%6.2f s  %s", self._world.loop.time(), event)

    async def _fail_broker(self) -> None:
        await asyncio.sleep(self._random.uniform(0, _ROUND_S))
        kind = self._random.choice(_BROKER_FAULTS)
        broker = self._random.choice(self._members.brokers)
        fault = Fault(0, kind, broker.host, self._random.uniform(0, 2 * SESSION_S))
        _log.warning("%s", fault._replace(at_s=self._world.loop.time()))
        await self._injector.inject_all([fault])
