"""Simulates a single node with clients.

The simulation first injects random faults. Once the faults stop, all clients must finish their work, and the
node's logs and topics are compared with what the clients saw.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import broker_of, check_node
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.checkers.resources import FETCH_SESSIONS_MAX, check_bounds, check_nothing_is_kept
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.faults import NodeFaults, within
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.single_node import HOST, single_node
from tests.sim.scenarios.topics import KINDS, TRANSACTED, TopicKind
from tests.sim.scenarios.workloads.compacted_topic_producer import CompactedTopicProducer
from tests.sim.scenarios.workloads.fetch_session_consumer import FetchSessionConsumer
from tests.sim.scenarios.workloads.group_member import GroupMember
from tests.sim.scenarios.workloads.idempotent_producer import IdempotentProducer
from tests.sim.scenarios.workloads.polling_consumer import PollingConsumer
from tests.sim.scenarios.workloads.read_committed_consumer import ReadCommittedConsumer
from tests.sim.scenarios.workloads.topic_churn import TopicChurn
from tests.sim.scenarios.workloads.topic_setup import create_coordinator, create_topic
from tests.sim.scenarios.workloads.transaction_writer import TransactionWriter
from tests.support.kafka_defaults import KAFKA_DEFAULTS

GROUPS = ("readers", "others")
TEAM = "team"
_FINISH_WITHIN_S = 60.0
_BOUNDS_EVERY_S = 1.0
_FORGOTTEN_WITHIN_S = 15.0
"""Time within which the node must free the state of clients that have stopped.

It is longer than any request may wait, and longer than a member's session and rebalance timeout.
"""
_SETTINGS = {
    **KAFKA_DEFAULTS,  # one of the topics turns fsync on
    "log.cleaner.backoff.ms": "700",
    "log.cleaner.dedupe.buffer.size": "1048577",
    "log.retention.check.interval.ms": "1500",
    "log.flush.offset.checkpoint.interval.ms": "2500",
    "replica.high.watermark.checkpoint.interval.ms": "1000",
    "group.min.session.timeout.ms": "1000",
    "internal.metadata.log.segment.bytes": "3000",
    "max.incremental.fetch.session.cache.slots": str(FETCH_SESSIONS_MAX),
    "metadata.log.max.record.bytes.between.snapshots": "2000",
    "metadata.max.retention.bytes": "10000",
}


@dataclass(frozen=True, slots=True)
class Options:
    """Duration and frequency of faults, in virtual time."""

    seconds: float = 15.0
    fault_every_s: float = 4.0


class Workload(Protocol):
    """A client that runs until `stopping` is set, and then finishes its current work."""

    stopping: bool

    async def run(self) -> None: ...


class NodeRun:
    """A simulation with one node that is controller and broker."""

    _topics: Sequence[TopicKind] = KINDS

    def __init__(self, seed: int, options: Options) -> None:
        self._options = options
        self._world = SimWorld(seed)
        self._machine = self._create_machine(_SETTINGS)
        self._random = self._world.random
        self._history = History()
        self._faults = NodeFaults(self._world, self._machine, self._history)
        self._partitions: dict[str, list[TopicPartition]] = {}

    def _create_machine(self, settings: dict[str, str]) -> SimMachine:
        return single_node(self._world, settings)

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        world.network.mean_latency_s = self._random.choice([0.0005, 0.002, 0.01])
        world.network.split_share = self._random.choice([0.0, 0.1, 0.5])
        self._machine.disk.mean_sync_s = self._random.choice([0.0005, 0.005, 0.05])
        with failures_as_violations():
            trace = world.run(self._run())
        if self._machine.halted:
            raise Violation(
                Invariant.NO_UNEXPECTED_ERRORS, f"the node stopped itself: {self._machine.halted[0]}"
            )
        return Outcome(
            world.seed,
            world.loop.time(),
            self._operations(),
            self._faults.injected,
            world.trace.events,
            trace,
        )

    def _operations(self) -> int:
        """Return how many results were checked."""
        return self._history.operations

    async def _run(self) -> None:
        await self._machine.start()
        for kind in self._topics:
            await self._create(kind)
        for group in (*GROUPS, TEAM):
            await create_coordinator(group)
        clients = self._clients()
        tasks = [asyncio.ensure_future(client.run()) for client in clients]
        watch = asyncio.ensure_future(self._watch_bounds())
        await self._inject_faults([*tasks, watch])
        for client in clients:
            client.stopping = True
        failure = "a client did not finish after the faults had ended"
        await within(_FINISH_WITHIN_S, _all(tasks), failure)
        await asyncio.sleep(_FORGOTTEN_WITHIN_S)
        watch.cancel()
        check_nothing_is_kept(broker_of(self._machine.running))
        self._check()
        await self._restart()
        self._check()
        await self._machine.stop()

    async def _restart(self) -> None:
        await self._machine.stop()
        await self._machine.start()

    async def _create(self, kind: TopicKind) -> None:
        configs = kind.draw(self._random)
        self._partitions[kind.name] = await create_topic(kind.name, kind.partitions, configs, self._history)

    def _clients(self) -> list[Workload]:
        history = self._history
        random = self._random
        clock = self._machine.clock
        named = self._partitions
        log = [*named["plain"], *named["flushed"], *named["short"]]
        table = named["table"]
        (transacted,) = named[TRANSACTED]
        return [
            *(IdempotentProducer(name, log, history, random, clock) for name in ("p0", "p1")),
            CompactedTopicProducer("t0", table, history, random, clock),
            *(PollingConsumer(name, [*log, *table], frozenset(table), history, random) for name in GROUPS),
            *(GroupMember(TEAM, name, log, history, random) for name in ("m0", "m1", "m2")),
            *(FetchSessionConsumer(name, log, history, random) for name in ("w0", "w1", "w2")),
            TopicChurn(history, random),
            TransactionWriter(transacted, self._find, history, random, clock),
            ReadCommittedConsumer(transacted, history, random),
        ]

    def _find(self, topic_partition: TopicPartition) -> Partition | None:
        """Return the partition of the running node, if the node leads it."""
        node = self._machine.node
        services = None if node is None else node.services
        if services is None or services.broker is None:
            return None
        partition = services.broker.partitions.find(topic_partition.topic, topic_partition.partition)
        return partition if partition is not None and partition.leader is not None else None

    async def _inject_faults(self, tasks: Sequence[asyncio.Future[None]]) -> None:
        end = self._world.loop.time() + self._options.seconds
        while self._world.loop.time() < end:
            await asyncio.sleep(self._random.expovariate(1 / self._options.fault_every_s))
            _raise_first(tasks)
            await self._faults.inject_one()

    async def _watch_bounds(self) -> None:
        while True:
            check_bounds(self._machine, self._world.network.accepted(HOST))
            await asyncio.sleep(_BOUNDS_EVERY_S)

    def _check(self) -> None:
        check_node(self._machine.running, self._history, self._world.loop.time())


def _raise_first(tasks: Sequence[asyncio.Future[None]]) -> None:
    for task in tasks:
        if task.done() and (error := task.exception()) is not None:
            raise error


async def _all(tasks: Sequence[asyncio.Future[None]]) -> None:
    await asyncio.gather(*tasks)
