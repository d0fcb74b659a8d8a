"""Runs tasks with connectors that a test has defined."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import wraps
from pathlib import Path
from typing import Any, ParamSpec
from uuid import uuid4

from ottla.client.core.consumer.record import RawRecord
from ottla.connect import ConnectError, Sink, SinkRecord, Source, SourceRecord
from ottla.connect.api.connector import Connector
from ottla.connect.config.connector_config import Configured, SinkConfig, SourceConfig
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.task_spec import TaskId, TaskSpec
from ottla.connect.tasks.runner import Runner
from ottla.connect.tasks.sink.runner import SinkRunner
from ottla.connect.tasks.source.runner import SourceRunner
from ottla.testing import Kafka

P = ParamSpec("P")
FILE = {"file": "a"}
TOLERANT = {"errors.tolerance": "all", "errors.deadletterqueue.context.headers.enable": "true"}


def in_loop(test: Callable[P, Coroutine[Any, Any, None]]) -> Callable[P, None]:
    @wraps(test)
    def run(*arguments: P.args, **named: P.kwargs) -> None:
        asyncio.run(asyncio.wait_for(test(*arguments, **named), 30))

    return run


class Storage:
    """The offsets of a source in memory."""

    def __init__(self, *offsets: SourceOffset) -> None:
        self.offsets, self.failures = list(offsets), 0
        self.marks: dict[str, Mapping[str, Any]] = {}

    async def load(self) -> list[SourceOffset]:
        return self.offsets

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        self.failures -= 1
        if self.failures >= 0:
            raise ConnectError("The disk is full.")
        self.offsets += offsets

    async def load_mark(self, topic: str) -> Mapping[str, Any] | None:
        return self.marks.get(topic)

    async def store_mark(self, topic: str, mark: Mapping[str, Any]) -> None:
        self.marks[topic] = mark

    @property
    def line(self) -> int | None:
        return self.offsets[-1].offset["line"] if self.offsets and self.offsets[-1].offset else None


class Lines(Source):
    """Returns the records after its offset in one poll."""

    def of(self, topic: str, values: Iterable[object]) -> "Lines":
        self.records = [line(topic, value, number) for number, value in enumerate(values, 1)]
        return self

    async def poll(self) -> list[SourceRecord]:
        return self.records[(self.task.offset(FILE) or {"line": 0})["line"] :]


class Collector(Sink):
    """Has the values of records in `flushed` only after a flush."""

    def __post_init__(self) -> None:
        self.written, self.flushed, self.is_closed = list[object](), list[object](), False

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self.written += [each.value for each in records]

    async def flush(self) -> None:
        self.flushed = list(self.written)

    async def close(self) -> None:
        self.is_closed = True


def line(topic: str, value: object, number: int, key: str | None = None) -> SourceRecord:
    return SourceRecord(
        topic=topic, value=value, key=key, source_partition=FILE, source_offset={"line": number}
    )


def worker_config(bootstrap: str = "localhost:9092", keys: Mapping[str, str] | None = None) -> WorkerConfig:
    properties = {
        "bootstrap.servers": bootstrap,
        "plugin.path": str(Path(__file__).with_name("plugins")),
        **{f"{part}.converter": "task_plugins.Text" for part in ("key", "value", "header")},
        **(keys or {}),
    }
    return (DistributedConfig if "group.id" in properties else WorkerConfig).from_properties(properties)


def exactly_once(offsets_topic: str) -> dict[str, str]:
    return {
        "group.id": "workers",
        "config.storage.topic": "configs",
        "status.storage.topic": "statuses",
        "offset.storage.topic": offsets_topic,
        "exactly.once.source.support": "enabled",
    }


def configured(connector: Connector, keys: Mapping[str, str] | None = None) -> Configured:
    properties = {
        "name": uuid4().hex,
        "connector.class": "x",
        "errors.retry.delay.max.ms": "5",
        **(keys or {}),
    }
    config = (SourceConfig if isinstance(connector, Source) else SinkConfig).from_properties(properties)
    return Configured(connector, config, properties)


def runner(
    bootstrap: str,
    connector: Connector,
    keys: Mapping[str, str] | None = None,
    worker: Mapping[str, str] | None = None,
    storage: Storage | None = None,
) -> Runner:
    given, config = configured(connector, keys), worker_config(bootstrap, worker)
    spec = TaskSpec(TaskId(given.config.name, 0), 1, given.properties)
    if isinstance(connector, Source):
        return SourceRunner(spec, given, config, storage or Storage())
    return SinkRunner(spec, given, config)


@asynccontextmanager
async def running(task: Runner) -> AsyncIterator[Runner]:
    """Run a task during the block, and stop it then. Its error ends the block."""
    async with asyncio.TaskGroup() as group:
        group.create_task(task.run())
        yield task
        task.stop()


async def until(condition: Callable[[], object]) -> None:
    while not condition():  # a task's progress has no event
        await asyncio.sleep(0.002)


async def read(kafka: Kafka, topic: str, count: int | None = None) -> list[RawRecord]:
    return await asyncio.to_thread(lambda: kafka.read(topic, count))


async def values(kafka: Kafka, topic: str, count: int | None = None) -> list[str]:
    return [(each.value or b"").decode() for each in await read(kafka, topic, count)]


def context(letter: RawRecord) -> dict[str, str]:
    return {name.rpartition(".errors.")[2]: (data or b"").decode() for name, data in letter.headers}


def with_files(folder: Path) -> dict[str, str]:
    """Return the keys of a worker whose connectors can use `${file:PATH:KEY}` in a folder."""
    return {
        "allowed.paths": str(folder),
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
    }
