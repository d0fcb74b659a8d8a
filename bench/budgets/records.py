"""Counts an application's calls per JSON record, including its share of fetches, commits and heartbeats."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence, Sized
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from bench.budgets.calls import Calls, count_calls
from bench.budgets.cluster import GROUP, INPUT, LOGIN_MODULE, OUTPUT, PASSWORD, USER
from ottla.client import Consumer, Producer, Topic
from ottla.connect import Sink, SinkRecord, Source, SourceRecord
from ottla.connect.config.plugins import Plugins
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.source_offsets import Position, SourceOffset
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.tasks.runner import create_runner
from ottla.sim.cluster.members import Members
from ottla.sim.loop import context_of
from ottla.streams import App
from ottla.streams.runtime.runner import Runner
from ottla.streams.runtime.state_directory import StateDirectory

_HOST = "application"
_INPUT = Topic(INPUT, key=str, value=dict[str, Any])
_VALUE = {"ward": "intensive care", "pulse": 72, "temperature": 36.8}
_BATCH_KEYS = [f"bed-{number % 20}" for number in range(200)]
_BATCHES = 20
_BATCH_INTERVAL_S = 0.25
_Application = Coroutine[Any, Any, None]


async def process(cluster: Members) -> Calls:
    """Pass a record to the handler of `Consumer.process`."""
    handled: list[object] = []

    async def handle(record: object) -> None:
        handled.append(record)

    async def run() -> None:
        async with Consumer(_INPUT, group_id=GROUP, **cluster.settings(_HOST)) as consumer:
            await consumer.process(handle)

    return await _count_reader(cluster, run(), handled)


async def process_batches(cluster: Members) -> Calls:
    """Pass a record to the handler of `Consumer.process`, as part of a batch."""
    handled: list[object] = []

    async def handle(records: Sequence[object]) -> None:
        handled.extend(records)

    async def run() -> None:
        async with Consumer(_INPUT, group_id=GROUP, **cluster.settings(_HOST)) as consumer:
            await consumer.process(handle, batch_size=len(_BATCH_KEYS))

    return await _count_reader(cluster, run(), handled)


async def streams(cluster: Members) -> Calls:
    """Count records by key in a state store, with exactly-once semantics."""
    handled: list[object] = []
    app = App(GROUP, **cluster.settings(_HOST))
    readings = app.stream(_INPUT).peek(lambda _, value: handled.append(value))
    readings.group_by_key().count("readings").to(Topic(OUTPUT, key=str, value=int))

    async def run() -> None:
        with TemporaryDirectory() as path:
            directory = StateDirectory(Path(path), "00000000-0000-4000-8000-000000000001")
            await Runner(app.topology, app.settings, directory, 1, None, lambda heartbeats: heartbeats).run()

    return await _count_reader(cluster, run(), handled)


async def connect_sink(cluster: Members) -> Calls:
    """Convert a record, and pass it to a sink."""
    handled: list[object] = []

    class ListSink(Sink):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            handled.extend(records)

    return await _count_reader(cluster, _run_task(cluster, ListSink, topics=INPUT), handled)


async def connect_source(cluster: Members) -> Calls:
    """Convert a source record, produce it, and track its offset."""
    handled: list[object] = []
    batches = asyncio.Queue[list[SourceRecord]]()
    rows = count()

    class QueueSource(Source):
        async def poll(self) -> list[SourceRecord]:
            batch = await batches.get()
            handled.extend(batch)
            return batch

    def next_record(key: str) -> SourceRecord:
        offset = {"row": next(rows)}
        return SourceRecord(
            topic=OUTPUT, key=key, value=_VALUE, source_partition={"table": 1}, source_offset=offset
        )

    async def add_batch() -> None:
        await batches.put([next_record(key) for key in _BATCH_KEYS])

    return await _count_records(_run_task(cluster, QueueSource), add_batch, handled)


class _MemoryOffsets:
    """An in-memory `OffsetStorage`, for running a task without a worker."""

    def __init__(self) -> None:
        self._offsets: list[SourceOffset] = []
        self._marks: dict[str, Position] = {}

    async def load(self) -> list[SourceOffset]:
        return self._offsets

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        self._offsets = list(offsets)

    async def load_mark(self, topic: str) -> Position | None:
        return self._marks.get(topic)

    async def store_mark(self, topic: str, mark: Position) -> None:
        self._marks[topic] = mark


async def _run_task(cluster: Members, connector: type[Sink | Source], **settings: str) -> None:
    """Run a connector's single task."""
    login = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": f'{LOGIN_MODULE} username="{USER}" password="{PASSWORD}";',
    }
    worker = WorkerConfig.from_properties(
        {
            "bootstrap.servers": ",".join(cluster.settings(_HOST)["bootstrap_servers"]),
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
        }
        | {f"{client}.{name}": login[name] for client in ("producer", "consumer", "admin") for name in login}
    )
    worker.plugins = Plugins(known=[connector])

    spec = TaskSpec(TaskId(GROUP, 0), 1, {"name": GROUP, "connector.class": connector.__name__, **settings})
    await create_runner(spec, worker, _MemoryOffsets()).run()


async def _count_reader(cluster: Members, application: _Application, handled: Sized) -> Calls:
    """Produce records to an application's input topic, and return its calls per record."""

    async def add_batch() -> None:
        for key in _BATCH_KEYS:
            await producer.enqueue(_INPUT, _VALUE, key=key)
        await producer.flush()

    async with Producer(**cluster.settings("producer")) as producer:
        return await _count_records(application, add_batch, handled)


async def _count_records(
    application: _Application, add_batch: Callable[[], Awaitable[None]], handled: Sized
) -> Calls:
    """Run an application, and return its calls per record after a warm-up.

    The application must add each record that it processes to `handled`.
    """

    async def handle_batch() -> None:
        expected = len(handled) + len(_BATCH_KEYS)
        await add_batch()
        await asyncio.sleep(_BATCH_INTERVAL_S)
        while len(handled) < expected:  # noqa: ASYNC110  # polling costs nothing in virtual time
            await asyncio.sleep(_BATCH_INTERVAL_S)

    context = context_of(_HOST)
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(application, context=context)
        await handle_batch()
        await asyncio.sleep(1)  # let the first results be committed

        with count_calls({_HOST}, per=_BATCHES * len(_BATCH_KEYS)) as calls:
            for _ in range(_BATCHES):
                await handle_batch()
        running.cancel()
    return calls
