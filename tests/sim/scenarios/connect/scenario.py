"""Simulates three Connect workers under all cluster faults and worker process faults."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Final

from ottla.client import Consumer, KafkaError, Topic
from ottla.client.core.admin.topics import create_topic
from ottla.connect.core.config_state import Restart, TargetState
from ottla.connect.core.status_state import State
from ottla.connect.herder.errors import NotFound, OtherWorker, Unavailable
from ottla.connect.herder.herder import Herder
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.world import SimWorld
from tests.sim.scenarios.cluster.continuous_producer import ContinuousProducer
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun
from tests.sim.scenarios.connect.connectors import TABLES, Systems
from tests.sim.scenarios.connect.worker import FAULTS, SimWorker

_ROWS: Final = Topic("rows", value=str)
_SESSION_S: Final = 2.0
_SINK_S: Final = 30
"""Time in which a sink without faults must get its partitions and copy all rows."""
_MEAN_TIME_BETWEEN_FAULTS_S = 6.0
_MEAN_PAUSE_S = 0.02
_REQUEST_S = 5.0
_CHECK_S = 0.2
_BROKER_SETTINGS: Final = {
    # This scenario has more partitions, so the metadata batch of a leader change is larger.
    "internal.metadata.log.segment.bytes": "20000",
    "min.insync.replicas": "2",
    "group.min.session.timeout.ms": "1000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
}
_STRINGS: Final = "org.apache.kafka.connect.storage.StringConverter"
_WORKER_SETTINGS: Final = {
    "group.id": "connect",
    "config.storage.topic": "connect-configs",
    "offset.storage.topic": "connect-offsets",
    "status.storage.topic": "connect-status",
    "offset.storage.partitions": "2",
    "status.storage.partitions": "1",
    "config.storage.internal.segment.bytes": "2000",
    "config.storage.min.cleanable.dirty.ratio": "0.1",
    "key.converter": _STRINGS,
    "value.converter": _STRINGS,
    "session.timeout.ms": str(int(_SESSION_S * 1000)),
    "heartbeat.interval.ms": "400",
    "rebalance.timeout.ms": "8000",
    "offset.flush.interval.ms": "500",
    "task.restart.backoff.max.ms": "2000",
    "task.shutdown.graceful.timeout.ms": "1000",
    "consumer.session.timeout.ms": "3000",
    "consumer.heartbeat.interval.ms": "500",
    "consumer.max.poll.interval.ms": "8000",
    "consumer.isolation.level": "read_committed",
    "producer.transaction.timeout.ms": "10000",
    **{f"{client}request.timeout.ms": "5000" for client in ("", "producer.", "consumer.", "admin.")},
}
_Request = Callable[[Herder], Coroutine[Any, Any, object]]


class ConnectRun(ClusterRun):
    """Copies rows through a topic. With odd seeds the source delivers exactly once, else at least once.

    Faults that destroy records on purpose (DELETE, EXPIRE and ROT) only affect a separate topic.
    """

    def _create_members(self, settings: dict[str, str]) -> Members:
        return super()._create_members(settings | _BROKER_SETTINGS)

    async def _create(self) -> list[TopicPartition]:
        partitions = await super()._create()
        admin = self._members.connect("admin")
        await admin.call(create_topic(_ROWS.name, 3, 3))
        await admin.close()
        return partitions

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        settings = self._members.settings
        world = self._world
        self._workers = CopyingWorkers(settings, world)
        producer = ContinuousProducer("p0", settings("p0"), partitions, self._delivery, world)
        return [self._topic_churn, producer, self._workers]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions)]

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return []

    def _operations(self) -> int:
        return sum(self._workers.systems.rows)


class CopyingWorkers:
    """Workers with random faults, and an operator who changes their connectors all the time."""

    def __init__(self, settings: Callable[[str], dict[str, Any]], world: SimWorld) -> None:
        self._settings = settings
        self._world = world
        self._random = world.random
        self.systems = Systems(world.random)
        self.stopping = False
        self._is_exactly_once = bool(world.seed % 2)
        self._has_own_offsets_topic = world.random.random() < 0.3

    async def run(self) -> None:
        properties = _WORKER_SETTINGS | {
            "bootstrap.servers": ",".join(self._settings("")["bootstrap_servers"]),
            "exactly.once.source.support": "enabled" if self._is_exactly_once else "disabled",
            "scheduled.rebalance.max.delay.ms": self._random.choice(["0", "3000"]),
        }
        self._workers = [SimWorker(self._world, f"worker-{n}", properties, self.systems) for n in (1, 2, 3)]
        work = asyncio.ensure_future(self._run())
        awaited: list[asyncio.Future[Any]] = [work, *(worker.failure for worker in self._workers)]
        await asyncio.wait(awaited, return_when=asyncio.FIRST_COMPLETED)
        for worker in self._workers:
            if worker.failure.done():
                raise worker.failure.result()
        work.result()

    async def _run(self) -> None:
        await asyncio.gather(self._insert_rows(), self._operate(), *map(self._inject_faults, self._workers))
        self.systems.has_faults = False
        for name in ("rows", "copies"):
            await self._until_done(self._put(name))
            await self._until_done(partial(Herder.set_target, name=name, target=TargetState.STARTED))
        await self._check_topic()
        while not self._is_settled():  # there is no event for this
            await asyncio.sleep(_CHECK_S)
        await self._check_target()
        await asyncio.gather(*(worker.stop() for worker in self._workers))

    async def _insert_rows(self) -> None:
        while not self.stopping:
            self.systems.rows[self._random.randrange(TABLES)] += 1
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))

    async def _inject_faults(self, worker: SimWorker) -> None:
        while not self.stopping:
            await asyncio.sleep(self._random.uniform(0, 2 * _MEAN_TIME_BETWEEN_FAULTS_S))
            await worker.inject(self._random.choice(FAULTS), self._random.expovariate(1 / _SESSION_S))

    async def _operate(self) -> None:
        for name in ("rows", "copies"):
            await self._until_done(self._put(name))
        while not self.stopping:
            await asyncio.sleep(self._random.uniform(0, 4))
            await self._try(self._random_request())

    def _random_request(self) -> _Request:
        name = self._random.choice(["rows", "rows", "copies"])
        target = self._random.choice([TargetState.STARTED] * 4 + [TargetState.PAUSED, TargetState.STOPPED])
        requests: list[_Request] = [
            *[self._put(name)] * 4,
            *[lambda herder: herder.set_target(name, target)] * 2,
            lambda herder: herder.restart(Restart(name, include_tasks=True)),
            lambda herder: herder.delete_connector(name),
        ]
        return self._random.choice(requests)

    def _put(self, name: str) -> _Request:
        properties = {"name": name, "tasks.max": str(self._random.randint(1, TABLES))}
        if name == "copies":
            properties |= {"connector.class": "Copies", "topics": _ROWS.name}
        else:
            properties |= {"connector.class": "Rows", "topic": _ROWS.name}
            properties |= {"offsets.storage.topic": "own-offsets"} if self._has_own_offsets_topic else {}
        return lambda herder: herder.put_connector(name, properties, may_replace=True)

    async def _until_done(self, request: _Request) -> None:
        while not await self._try(request):
            await asyncio.sleep(_CHECK_S)

    async def _try(self, request: _Request) -> bool:
        """Send a request to a worker that believes that it leads. Return whether it has succeeded."""
        leaders = [
            (worker, worker.herder)
            for worker in self._workers
            if worker.herder and worker.herder.state.is_leader
        ]
        if not leaders:
            return False
        (worker, herder) = self._random.choice(leaders)
        succeeded = asyncio.Event()

        async def send() -> None:
            with suppress(KafkaError, NotFound, OtherWorker, Unavailable, RuntimeError):  # closed clients
                await request(herder)
                succeeded.set()

        sending = worker.run_there(send())
        await asyncio.wait([sending], timeout=_REQUEST_S)
        sending.cancel()
        return succeeded.is_set()

    def _is_settled(self) -> bool:
        """Return whether all workers know that all tasks run, and the tasks are spread evenly."""
        states = [worker.herder.state for worker in self._workers if worker.herder is not None]
        counts = [len(state.assigned) for state in states]
        return len(states) == len(self._workers) and all(
            max(counts) - min(counts) <= 1
            and sum(counts) == len(state.configs.task_ids())
            and state.statuses.statuses.keys() == {*state.configs.connectors, *state.configs.task_ids()}
            and all(status.state is State.RUNNING for status in state.statuses.statuses.values())
            for state in states
        )

    async def _check_topic(self) -> None:
        """Read the topic until it has all rows. Raises Violation for a gap or a forbidden duplicate."""
        found = [0] * TABLES
        settings = self._settings("checker")
        async with Consumer(_ROWS, **settings) as consumer:
            while found != self.systems.rows:
                for record in await consumer.poll():
                    table, row = map(int, record.value.split(":"))
                    text = f"row {row} of table {table} came after {found[table]} rows"
                    if row > found[table]:
                        raise Violation(Invariant.SOURCE_OFFSETS, text)
                    if row < found[table] and self._is_exactly_once:
                        raise Violation(Invariant.EXACTLY_ONCE, text)
                    found[table] = max(found[table], row + 1)

    async def _check_target(self) -> None:
        """Wait until the sink has flushed all rows. Raises Violation."""
        rows = {f"{table}:{row}" for table, count in enumerate(self.systems.rows) for row in range(count)}
        for _ in range(int(_SINK_S / _CHECK_S)):
            if self.systems.copied == rows:
                return
            await asyncio.sleep(_CHECK_S)
        raise Violation(
            Invariant.HANDLED_BEFORE_COMMIT, f"the sink lacks row {min(rows - self.systems.copied)}"
        )
