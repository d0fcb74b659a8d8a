"""Simulates a cluster, first with planned faults and then without faults until all nodes converge."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from ottla.client.core.admin.topics import create_topic
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.server.core.replication.config import RACK_AWARE
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.fault_injector import FaultInjector
from ottla.sim.cluster.group_checker import GroupChecker
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import OFFSETS_PARTITIONS, Members, create_cluster
from ottla.sim.cluster.plan import Fault, draw_plan
from ottla.sim.cluster.roles import ORDERS, Role, find_holder, group_coordinator
from ottla.sim.cluster.timeline import Timeline
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.checkers.exactly_once import Ledger
from tests.sim.scenarios.checkers.resources import FETCH_SESSIONS_MAX
from tests.sim.scenarios.cluster.continuous_producer import ContinuousProducer
from tests.sim.scenarios.cluster.group_consumers import GroupConsumers
from tests.sim.scenarios.cluster.ledger_reader import LedgerReader
from tests.sim.scenarios.cluster.monitor import Monitor
from tests.sim.scenarios.cluster.offset_auditor import OffsetAuditor
from tests.sim.scenarios.cluster.partition_readers import PartitionReader, RepeatedReader
from tests.sim.scenarios.cluster.reassigner import Reassigner
from tests.sim.scenarios.cluster.topic_churn import TopicChurn
from tests.sim.scenarios.cluster.transfer_producers import LEDGER, TransferProducers
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.faults import within
from tests.sim.scenarios.outcome import Outcome
from tests.support.kafka_defaults import KAFKA_DEFAULTS

_BROKERS = 3
ORDER_PARTITIONS = tuple(TopicPartition(ORDERS, index) for index in range(2))
_REPLICAS = 3
_START_WITHIN_S = 30.0
_PAUSE_S = 1.0
_SETTINGS = {
    "broker.session.timeout.ms": "3000",
    "replica.lag.time.max.ms": "4000",
    "log.retention.check.interval.ms": "1000",
    "internal.metadata.log.segment.bytes": "4500",
    "metadata.log.max.record.bytes.between.snapshots": "2000",
    "metadata.max.retention.bytes": "10000",
    "max.incremental.fetch.session.cache.slots": str(FETCH_SESSIONS_MAX),
    "log.cleaner.backoff.ms": "1000",
    "group.consumer.min.session.timeout.ms": "6000",
    "group.consumer.session.timeout.ms": "6000",
    "group.consumer.min.heartbeat.interval.ms": "500",
    "group.consumer.heartbeat.interval.ms": "500",
}
_STOPPED_NAME_S = 3.0
"""With every fifth seed, the lookup of a stopped node's name fails after this time."""
_FOLLOWER_READS = {"replica.selector.class": RACK_AWARE}
"""With odd seeds, consumers without a group read from the replica in their rack (KIP-392)."""
_COMPACTED = {
    "cleanup.policy": "compact",
    "internal.segment.bytes": "3000",
    "min.cleanable.dirty.ratio": "0.2",
    "min.insync.replicas": "2",
}
"""Settings that make the segments of the coordinators' topics small enough to be compacted."""
_SLOW_CONSUMER_S = 0.2
"""Time that the slow consumer needs for each record, so that it falls behind."""
_FINISH_WITHIN_S = 90.0
"""Time limit for clients to finish. It is longer than any single client call may take."""


class Client(Protocol):
    """A client that runs until `stopping` is set, and then finishes its current work."""

    stopping: bool

    async def run(self) -> None: ...


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """Duration of the faults, and the indexes of the planned faults to leave out."""

    seconds: float = 20.0
    without: frozenset[int] = frozenset()
    plan: tuple[Fault, ...] | None = None
    """Faults to inject instead of random ones."""
    flushes: bool | None = None
    """Whether brokers have Ottla's defaults and flush each batch, or Kafka's. None for a random choice."""
    timeline: Timeline | None = None
    """Records the simulation for a drawing."""


def run_cluster(seed: int, options: ClusterOptions | None = None) -> Outcome:
    """Run one simulation. Raises Violation."""
    return ClusterRun(seed, options or ClusterOptions()).run()


class ClusterRun:
    """A simulation with three controllers and three brokers."""

    _controller_count = 3

    def __init__(self, seed: int, options: ClusterOptions) -> None:
        self._options = options
        self._world = world = SimWorld(seed)
        drawn = world.random.random() < 0.5
        self._flushes = drawn if options.flushes is None else options.flushes
        settings = (
            _SETTINGS | ({} if self._flushes else KAFKA_DEFAULTS) | (_FOLLOWER_READS if seed % 2 else {})
        )
        self._members = self._create_members(settings)
        if seed % 5 == 0:
            world.network.names.stopped_host_s = _STOPPED_NAME_S
        self.plan = self._draw_plan()
        """Planned faults by number, without those that are left out."""
        self._starts = starts = LogStartChecker(self._members.brokers, ORDER_PARTITIONS)
        self._delivery = DeliveryChecker(deleted_below=starts.deleted_below)
        self._ledger = Ledger()
        self._injector = FaultInjector(world, self._members, starts, self._delivery)
        self._monitor = Monitor(
            world, self._members, self._injector, self._delivery, starts, options.timeline
        )
        self._topic_churn = TopicChurn(self._members.connect("churner"), _REPLICAS, world.random)

    def _create_members(self, settings: dict[str, str]) -> Members:
        return create_cluster(self._world, self._controller_count, _BROKERS, settings)

    def _draw_plan(self) -> dict[int, Fault]:
        world = self._world
        members = self._members
        world.network.mean_latency_s = world.random.choice([0.0005, 0.002, 0.02])
        for machine in members.machines:
            machine.disk.mean_sync_s = world.random.choice([0.0005, 0.005, 0.05])
        drawn = self._draw_faults()
        plan = drawn if self._options.plan is None else self._options.plan
        return {number: fault for number, fault in enumerate(plan, 1) if number not in self._options.without}

    def _draw_faults(self) -> tuple[Fault, ...]:
        controllers = [machine.host for machine in self._members.controllers]
        brokers = [machine.host for machine in self._members.brokers]
        return draw_plan(
            self._world.random, controllers, brokers, flushes=self._flushes, seconds=self._options.seconds
        )

    def _admit(self, fault: Fault, machine: SimMachine) -> bool:
        """Return whether a planned fault may begin now."""
        del fault, machine
        return True

    def run(self) -> Outcome:
        world = self._world
        with failures_as_violations():
            trace = world.run(self._run_checked())
        return Outcome(
            world.seed,
            world.loop.time(),
            self._operations(),
            Counter(injected.fault.kind.name.lower() for injected in self._injector.injected),
            world.trace.events,
            trace,
        )

    def _operations(self) -> int:
        """Return how many results were checked."""
        return self._delivery.operations + len(self._ledger.read)

    async def _run_checked(self) -> None:
        """Run the scenario and the checks. A violation ends both."""
        watch = asyncio.ensure_future(self._watch())
        life = asyncio.ensure_future(self._run())
        await asyncio.wait([watch, life], return_when=asyncio.FIRST_COMPLETED)
        if watch.done():
            watch.result()
        life.result()

    async def _watch(self) -> None:
        """Check the nodes regularly. Ends only by raising Violation."""
        await self._monitor.run()

    async def _run(self) -> None:
        await self._start()
        partitions = await within(_START_WITHIN_S, self._create(), "the topic was not created")
        writers = self._writers(partitions)
        readers = self._readers(partitions)
        team = self._group(partitions)
        writing = _all(writers)
        reading = _all(readers)
        sharing = _all(team)
        await self._injector.inject_all(self.plan.values(), self._admit)
        await self._finish(writers, writing, "a client did not finish after the faults had ended")
        await self._finish(readers, reading, "a consumer did not reach the end of the logs")
        self._delivery.check()
        self._ledger.check()
        await self._finish(team, sharing, "the consumer group did not get all acknowledged records")
        await self._monitor.until_all_agree(self._topic_churn)
        await self._restart_all()
        again: list[Client] = [self._reader("again", partitions), self._ledger_reader("again-committed")]
        await self._finish(
            again, _all(again), "a consumer did not reach the end of the logs after the restart"
        )
        self._delivery.check()
        self._ledger.check()
        await self._monitor.until_all_agree(self._topic_churn)
        await self._stop()

    async def _stop(self) -> None:
        # A broker needs a controller for its controlled shutdown.
        for machine in reversed(self._members.machines):
            await machine.stop()

    async def _start(self) -> None:
        starts = asyncio.gather(*(machine.start() for machine in self._members.machines))
        await within(_START_WITHIN_S, starts, "the cluster did not start")

    async def _restart_all(self) -> None:
        """Crash all nodes at once, and start them again.

        If brokers flush each batch, the crash is a power loss. Otherwise the processes are only killed,
        because a power loss on all brokers could lose acknowledged records.
        """
        for machine in self._members.machines:
            if self._flushes:
                machine.cut_power()
            else:
                machine.kill()
        await asyncio.sleep(_PAUSE_S)
        await self._start()

    def _draw_topic_configs(self) -> dict[str, str]:
        return {
            "min.insync.replicas": "2",
            "internal.segment.bytes": self._world.random.choice(["3000", "20000", "1048576"]),
        }

    async def _create(self) -> list[TopicPartition]:
        admin = self._members.connect("admin")
        configs = self._draw_topic_configs()
        await admin.call(create_topic(ORDERS, len(ORDER_PARTITIONS), _REPLICAS, configs=configs))
        await admin.call(create_topic(LEDGER[0].topic, len(LEDGER), _REPLICAS, configs=configs))
        for topic, partitions in ((GROUP_METADATA_TOPIC, OFFSETS_PARTITIONS), (TRANSACTION_STATE_TOPIC, 1)):
            await admin.call(create_topic(topic, partitions, _REPLICAS, configs=_COMPACTED))
        await admin.close()
        return list(ORDER_PARTITIONS)

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        members = self._members
        world = self._world
        brokers = [machine.config.node_id for machine in members.brokers]
        return [
            self._topic_churn,
            Reassigner(members.connect("operator"), partitions, brokers, world.random),
            *(
                ContinuousProducer(name, members.settings(name), partitions, self._delivery, world)
                for name in ("p0", "p1")
            ),
            self._transfer_producers("transfers", ("a", "b")),
        ]

    def _transfer_producers(self, transactional_id: str, names: tuple[str, str]) -> TransferProducers:
        return TransferProducers(
            transactional_id,
            names,
            self._members.settings,
            self._ledger,
            self._world,
            lambda: _host(group_coordinator(transactional_id, self._members)),
        )

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        members = self._members
        world = self._world
        team = GroupChecker(partitions, lambda: _host(find_holder(Role.COORDINATOR, members)))
        return [
            *(
                GroupConsumers(name, members.settings, team, self._delivery, world)
                for name in ("m0", "m1", "m2")
            ),
            OffsetAuditor(members.connect("auditor"), team, world.random),
        ]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [
            self._reader("c0", partitions),
            self._reader("slow", partitions, _SLOW_CONSUMER_S),
            RepeatedReader(lambda name: self._reader(name, partitions)),
            self._ledger_reader("committed"),
            RepeatedReader(lambda name: self._ledger_reader(f"committed-{name}")),
        ]

    def _reader(self, name: str, partitions: list[TopicPartition], pause_s: float = 0.0) -> PartitionReader:
        return PartitionReader(name, self._reader_settings(name), partitions, self._delivery, pause_s)

    def _ledger_reader(self, name: str) -> LedgerReader:
        return LedgerReader(name, self._reader_settings(name), self._ledger)

    def _reader_settings(self, name: str) -> dict[str, Any]:
        nearest = self._members.brokers[sum(name.encode()) % len(self._members.brokers)]
        return self._members.settings(name) | {"client_rack": nearest.config.values.text("broker.rack")}

    async def _finish(self, clients: Sequence[Client], work: Awaitable[object], failure: str) -> None:
        """Stop the clients and wait until they have finished. Raises Violation with the message `failure`."""
        for client in clients:
            client.stopping = True
        await within(_FINISH_WITHIN_S, work, failure)


def _host(machine: SimMachine | None) -> str | None:
    return None if machine is None else machine.host


def _all(clients: Sequence[Client]) -> "asyncio.Future[list[None]]":
    return asyncio.gather(*(client.run() for client in clients))
