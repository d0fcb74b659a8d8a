"""One task for each kind of sink, and a receiver for the HL7 sink."""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress
from contextvars import ContextVar
from typing import ClassVar, Final

from msgspec.structs import replace

from ottla.client import Health, TopicPartition
from ottla.connect import Sink, SinkRecord
from ottla.connect.api.connector import SelfReconnecting
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.config.plugins import Plugins
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.connectors.hl7.frames import encode_frame
from ottla.connect.connectors.hl7.sink import MllpSink
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.tasks.sink.runner import SinkRunner
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.services.dependency import HttpError
from tests.sim.scenarios.services.readers import GROUP, Deployment, Reader
from tests.sim.scenarios.services.records import FAILED, INPUT, number_of

RECEIVER: Final = "receiver"
FLUSH_INTERVAL_S: Final = 2
_MLLP_PORT: Final = 2575
_HEADER: Final = b"MSH|^~\\&|A|B|C|D|20260101||%b|%d|P|2.5\r"
_STUCK_S: Final = 60
_DEPLOYMENT: Final[ContextVar[Deployment]] = ContextVar("deployment")


class Calls(Sink, SelfReconnecting):
    """A sink that calls the dependency for each record, and leaves all errors to its task."""

    async def write(self, records: Sequence[SinkRecord]) -> None:
        deployment = _DEPLOYMENT.get()
        for record in records:
            deployment.store(number_of(await deployment.dependency.call(number_of(record.value))))


class OrderedCalls(Calls):
    """The same sink for a receiver that needs the order of each partition."""

    keeps_partition_order = True


class BufferedCalls(Sink, SelfReconnecting):
    """A sink that makes its calls in `flush`, whose errors do not say which record has caused them."""

    @property
    def flush_interval_ms(self) -> int:
        return 1000 * FLUSH_INTERVAL_S

    async def open(self) -> None:
        self._deployment = _DEPLOYMENT.get()
        self._buffer: list[SinkRecord] = []

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self._buffer += records

    async def flush(self) -> None:
        while self._buffer:
            await self._deployment.dependency.call(number_of(self._buffer[0].value))
            self._store(self._buffer.pop(0))

    async def release(self, partitions: Sequence[TopicPartition]) -> None:
        self._buffer = [
            record for record in self._buffer if (record.topic, record.partition) not in partitions
        ]

    def _store(self, record: SinkRecord) -> None:
        self._deployment.store(number_of(record.value))


class StoredCalls(BufferedCalls):
    """The same sink for a target that stores each offset with its record."""

    @property
    def accepts_replays(self) -> bool:
        return True

    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        offsets = self._deployment.stored_offsets
        return {partition: offsets[partition] for partition in partitions if partition in offsets}

    def _store(self, record: SinkRecord) -> None:
        offsets = self._deployment.stored_offsets
        partition = TopicPartition(INPUT, record.original_partition)
        if record.is_replay:
            super()._store(record)
        elif record.offset >= offsets.get(partition, 0):  # a task that has lost its partition may be late
            offsets[partition] = record.offset + 1
            super()._store(record)


class Feed(MllpSink):
    """The HL7 sink. The number of a record becomes the control id of its message."""

    async def write(self, records: Sequence[SinkRecord]) -> None:
        [record] = records
        await super().write([replace(record, value=_HEADER % (b"ADT^A01", number_of(record.value)))])


class Receiver:
    """An HL7 receiver that calls the dependency for each message, and acknowledges the outcome."""

    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment

    async def listen(self) -> None:
        await asyncio.start_server(self._serve, RECEIVER, _MLLP_PORT)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        calls = []
        with closing(writer), suppress(ConnectionError, asyncio.IncompleteReadError):
            while True:
                number = int((await reader.readuntil(b"\x1c\r")).split(b"|")[9])
                calls.append(asyncio.create_task(self._acknowledge(number, writer)))
        for call in calls:
            call.cancel()

    async def _acknowledge(self, number: int, writer: asyncio.StreamWriter) -> None:
        try:
            self._deployment.store(number_of(await self._deployment.dependency.call(number)))
        except ConnectionError:
            writer.close()
            return
        except HttpError:
            code = b"AR"
        except (KeyError, ValueError):
            code = b"AE"
        else:
            code = b"AA"
        writer.write(encode_frame(_HEADER % (b"ACK", number) + b"MSA|%b|%d\r" % (code, number)))


class SinkTask(Reader):
    """One task of a sink connector, without its worker."""

    _sink: ClassVar[type[Sink]] = Calls
    _properties: ClassVar[dict[str, str]] = {}

    @property
    def health(self) -> Health:
        progress = self._runner.progress
        if not progress.is_started:
            return Health("starting")
        if progress.outage and not progress.waiting_records:
            return Health("waiting", progress.outage)
        if progress.step and self._deployment.world.loop.time() > progress.step_since_s + _STUCK_S:
            return Health("stalled", progress.step, progress.waiting_records)
        return Health.of_reader(progress.waiting_records)

    def stop(self) -> None:
        self._runner.stop()

    def _create(self) -> None:
        converter = "org.apache.kafka.connect.converters.ByteArrayConverter"
        worker = WorkerConfig.from_properties(
            {
                "bootstrap.servers": SETTINGS["bootstrap_servers"],
                "key.converter": converter,
                "value.converter": converter,
            }
        )
        worker.plugins = Plugins(known=[self._sink])
        properties = {
            "name": GROUP,
            "connector.class": self._sink.__name__,
            "topics": INPUT,
            "handler.timeout.ms": str(self._deployment.max_poll_interval_ms),
            "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": FAILED,
            **self._properties,
        }
        _DEPLOYMENT.set(self._deployment)
        spec = TaskSpec(TaskId(GROUP, 0), 1, properties)
        self._runner = SinkRunner(spec, configure_connector(properties, worker), worker)

    async def _run(self) -> None:
        await self._runner.run()


class OrderedSinkTask(SinkTask):
    """One task of `OrderedCalls`."""

    _sink = OrderedCalls


class BufferingSinkTask(SinkTask):
    """One task of `BufferedCalls`."""

    _sink = BufferedCalls


class StoringSinkTask(SinkTask):
    """One task of `StoredCalls`."""

    _sink = StoredCalls


class FeedTask(SinkTask):
    """One task of `Feed`."""

    _sink = Feed
    _properties: ClassVar[dict[str, str]] = {"host": RECEIVER}
