"""One process for each kind of reader, written as shown in the documentation and mostly with default
settings."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, Final
from uuid import NAMESPACE_DNS, uuid5

from ottla.client import Consumer, ConsumerRecord, Health, Producer, ShareConsumer, Topic, TopicPartition
from ottla.client.runtime.ports import PORTS, Ports
from ottla.sim.loop import context_of
from ottla.sim.world import SimWorld
from ottla.streams import App
from ottla.streams.runtime.runner import Runner, Work
from ottla.streams.runtime.state_directory import StateDirectory
from ottla.streams.settings import ProcessingGuarantee
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.services.dependency import Dependency
from tests.sim.scenarios.services.records import FAILED, INPUT, OUTPUT, number_of

GROUP: Final = "service"
_Record = ConsumerRecord[bytes, bytes]


@dataclass
class Deployment:
    """What all processes of a reader share."""

    world: SimWorld
    dependency: Dependency
    store: Callable[[int], None]
    """Gets the results of the readers that have no output topic."""
    settings: dict[str, str]
    """The settings of a `Consumer` that are not the default."""
    max_poll_interval_ms: int
    stored_offsets: dict[TopicPartition, int] = field(default_factory=dict)
    retry_delays_ms: tuple[int, ...] = (100, 1_000, 10_000)
    """For Streams and transactions, which have no default when they write dead letters."""


class Reader(ABC):
    """A process, from its start to its exit."""

    def __init__(self, deployment: Deployment, host: str, instance: str) -> None:
        """Start the process. `host` is unique, and `instance` stays the same after a restart."""
        self._deployment = deployment
        self._host = host
        self._instance = instance
        self._call = deployment.dependency.call
        world = deployment.world
        self._context = context_of(host)
        self._context.run(PORTS.set, Ports(world.entropy, world.wall_s))
        self._context.run(self._create)
        self.running = world.loop.create_task(self._run(), context=self._context.copy())
        """Ends with the process, unless that is killed."""

    @property
    @abstractmethod
    def health(self) -> Health:
        """What a probe would get."""

    @abstractmethod
    def stop(self) -> None:
        """Begin an orderly shutdown, like SIGTERM."""

    def kill(self) -> None:
        """End the process, like SIGKILL."""
        world = self._deployment.world
        world.loop.freeze(self._host)
        world.network.break_all(self._host)
        world.network.power_off(self._host)

    @abstractmethod
    def _create(self) -> None:
        """Create the clients, without starting them."""

    @abstractmethod
    async def _run(self) -> None:
        """Read until `stop` is called."""


class Processing(Reader):
    """`Consumer.process`."""

    _options: ClassVar[dict[str, Any]] = {}

    @property
    def health(self) -> Health:
        return self._consumer.health

    def stop(self) -> None:
        self._consumer.stop()

    def _create(self) -> None:
        settings: dict[str, Any] = SETTINGS | self._deployment.settings
        self._consumer = Consumer[bytes, bytes](
            INPUT, group_id=GROUP, max_poll_interval_ms=self._deployment.max_poll_interval_ms, **settings
        )

    async def _run(self) -> None:
        async with self._consumer:
            await self._process()

    async def _process(self) -> None:
        await self._consumer.process(self._handle, dead_letter_topic=FAILED, **self._options)

    async def _handle(self, record: _Record) -> None:
        self._deployment.store(number_of(await self._call(number_of(record.value))))


class Concurrent(Processing):
    """`Consumer.process` with several calls at a time."""

    _options: ClassVar[dict[str, Any]] = {"concurrency": 10}


class Forwarding(Processing):
    """A handler that enqueues its result, and does not wait for it."""

    async def _run(self) -> None:
        async with Producer(**SETTINGS) as self._producer:
            await super()._run()

    async def _handle(self, record: _Record) -> None:
        await self._producer.enqueue(OUTPUT, await self._call(number_of(record.value)), key=record.key)


class Transacting(Forwarding):
    """`Consumer.process_in_transactions`."""

    async def _run(self) -> None:
        async with Producer(transactional_id=self._instance, **SETTINGS) as self._producer, self._consumer:
            await self._consumer.process_in_transactions(
                self._handle,
                self._producer,
                retry_delays_ms=self._deployment.retry_delays_ms,
                dead_letter_topic=FAILED,
            )


class Storing(Processing):
    """The recipe that stores each offset in the same database transaction as its record."""

    _options: ClassVar[dict[str, Any]] = {"accepts_replays": True}

    def _create(self) -> None:
        super()._create()
        self._consumer.stored_offsets = self._load_offsets

    async def _load_offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        self._deployment.dependency.connect()
        offsets = self._deployment.stored_offsets
        return {partition: offsets[partition] for partition in partitions if partition in offsets}

    async def _handle(self, record: _Record) -> None:
        number = number_of(await self._call(number_of(record.value)))
        offsets = self._deployment.stored_offsets
        partition = TopicPartition(record.topic, record.partition)
        if record.is_replay:
            self._deployment.store(number)
        elif record.offset >= offsets.get(partition, 0):
            offsets[partition] = record.offset + 1
            self._deployment.store(number)


class Batching(Processing):
    """Gives a kind of consumer batches. Its handler makes one call after the other."""

    async def _process(self) -> None:
        await self._consumer.process(
            self._handle_all, batch_size=8, batch_wait_ms=200, dead_letter_topic=FAILED, **self._options
        )

    async def _handle_all(self, records: list[_Record]) -> None:
        for record in records:
            await self._handle(record)


IN_BATCHES: Final[dict[type[Reader], type[Reader]]] = {
    reader: type(f"{reader.__name__}InBatches", (reader, Batching), {})
    for reader in (Concurrent, Forwarding, Storing)
} | {Processing: Batching}


class Sharing(Reader):
    """`ShareConsumer.process`."""

    @property
    def health(self) -> Health:
        return self._consumer.health

    def stop(self) -> None:
        self._consumer.stop()

    def _create(self) -> None:
        self._consumer = ShareConsumer[bytes, bytes](INPUT, group_id=GROUP, **SETTINGS)

    async def _run(self) -> None:
        timeout_ms = self._deployment.max_poll_interval_ms
        async with self._consumer:
            await self._consumer.process(
                self._handle, concurrency=4, dead_letter_topic=FAILED, handler_timeout_ms=timeout_ms
            )

    async def _handle(self, record: _Record) -> None:
        self._deployment.store(number_of(await self._call(number_of(record.value))))


class Streams(Reader):
    """An application with one asynchronous step."""

    _guarantee: ClassVar[ProcessingGuarantee] = "exactly_once_v2"

    @property
    def health(self) -> Health:
        return self._runner.health

    def stop(self) -> None:
        self._runner.stopped.set()

    def _create(self) -> None:
        app = App(
            GROUP,
            processing_guarantee=self._guarantee,
            dead_letter_topic=FAILED,
            retry_delays_ms=self._deployment.retry_delays_ms,
            max_poll_interval_ms=self._deployment.max_poll_interval_ms,
            **SETTINGS,
        )
        stream = app.stream(Topic(INPUT, key=bytes, value=bytes))
        stream.map_values_async(self._step).to(Topic(OUTPUT, key=bytes, value=bytes))
        directory = StateDirectory(None, str(uuid5(NAMESPACE_DNS, self._instance)))
        self._runner = Runner(app.topology, app.settings, directory, 1, None, self._run_heartbeats)

    async def _run(self) -> None:
        await self._runner.run()

    async def _run_heartbeats(self, work: Work) -> None:
        await work

    async def _step(self, value: bytes) -> bytes:
        return await self._call(number_of(value))


class StreamsAtLeastOnce(Streams):
    """The same application without transactions."""

    _guarantee = "at_least_once"
