"""Tests that a connector that connects in `open` reconnects after an outage, and that sources report it."""

import asyncio
from collections.abc import Iterator, Sequence

import pytest

from ottla.connect import Retry, Sink, SinkRecord, Source, SourceRecord
from ottla.protocol.ids import TopicPartition
from ottla.testing import Kafka, SinkDriver, SourceDriver
from tests.connect.tasks.running import FILE, TOLERANT, in_loop, line, runner, running, until, values

pytestmark = pytest.mark.integration


class Connected(Sink):
    """Its connection drops at the first `b`, and the next attempt to connect is refused."""

    def __post_init__(self) -> None:
        self.stored: list[object] = []
        self.calls: list[str] = []
        self.error: Exception = Retry("The connection is lost.")

    async def open(self) -> None:
        self.calls.append("open")
        if self.calls.count("open") == 2:
            raise ConnectionRefusedError
        self._buffer: list[object] = []

    async def write(self, records: Sequence[SinkRecord]) -> None:
        self._send([record.value for record in records])

    async def close(self) -> None:
        self.calls.append("close")

    def _send(self, values: list[object]) -> None:
        if "b" in values and self.calls == ["open"]:
            raise self.error
        self.stored += values


class Buffered(Connected):
    async def write(self, records: Sequence[SinkRecord]) -> None:
        self._buffer += [record.value for record in records]

    async def flush(self) -> None:
        self._send(self._buffer)
        self._buffer = []


class WithOffsets(Connected):
    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        return dict.fromkeys(partitions, len(self.stored))


@pytest.mark.parametrize("kind", [Connected, Buffered, WithOffsets])
@pytest.mark.parametrize("error", [Retry("It is lost."), ConnectionResetError(), RuntimeError()], ids=repr)
@in_loop
async def test_a_sink_is_reopened_after_an_outage_without_losing_records(
    kafka: Kafka, kafka_topic: str, kind: type[Connected], error: Exception
) -> None:
    kafka.produce(kafka_topic, b"a", b"b", b"c")
    sink = kind()
    sink.error = error
    keys = {"topics": kafka_topic, "errors.deadletterqueue.topic.name": f"{kafka_topic}.failed", **TOLERANT}
    async with running(runner(kafka.bootstrap, sink, keys, {"offset.flush.interval.ms": "50"})):
        await until(lambda: "c" in sink.stored)
    assert (sink.stored, sink.calls) == (["a", "b", "c"], ["open", "close", "open", "open", "close"])


def test_the_driver_reopens_a_sink_too() -> None:
    calls = []

    class Once(Sink):
        def open(self) -> None:
            calls.append("open")

        def write(self, records: Sequence[SinkRecord]) -> None:
            if calls == ["open"]:
                raise Retry("The connection is lost.")

    with SinkDriver(Once, {}) as sink:
        sink.write("a")
    assert calls == ["open", "open"]


@in_loop
async def test_source_retries_count_as_one_continuous_wait_until_recovery(kafka: Kafka) -> None:
    since: list[float] = []

    class Subscriber(Source):
        async def run(self) -> None:
            since.append(task.progress.step_since_s)
            if len(since) < 4:
                raise Retry("The server is unavailable.")
            await asyncio.Event().wait()

    task = runner(kafka.bootstrap, Subscriber(), {"errors.retry.delay.max.ms": "1"})
    async with running(task):
        await until(lambda: len(since) == 4 and task.progress.step is None)
    assert 0 < since[1] == since[3]


class Reading(Source):
    """Its connection drops before line 2, and the next attempt to connect is refused."""

    topic: str

    def __post_init__(self) -> None:
        self.calls: list[str] = []

    def open(self) -> None:
        self.calls.append("open")
        if self.calls.count("open") == 2:
            raise ConnectionRefusedError
        self._last = (self.task.offset(FILE) or {"line": 0})["line"]

    def close(self) -> None:
        self.calls.append("close")
        if self.calls == ["open", "close"]:
            raise BrokenPipeError

    def _next_line(self) -> SourceRecord:
        if self._last == 1 and self.calls == ["open"]:
            raise Retry("The connection is lost.")
        self._last += 1
        return line(self.topic, str(self._last), self._last)


class Polling(Reading):
    def poll(self) -> list[SourceRecord]:
        return [self._next_line()] if self._last < 3 else []


class Yielding(Reading):
    def poll(self) -> Iterator[SourceRecord]:
        assert self._last == 0 or "close" in self.calls, "no poll gets the broken connection"
        while self._last < 3:
            yield self._next_line()


class Pushing(Reading):
    async def run(self) -> None:
        while self._last < 3:
            await self.task.enqueue(self._next_line())


@pytest.mark.parametrize("kind", [Polling, Yielding, Pushing])
@in_loop
async def test_a_source_is_reopened_after_an_outage_without_duplicates(
    kafka: Kafka, kafka_topic: str, kind: type[Reading]
) -> None:
    source = kind.from_properties({"topic": kafka_topic})
    async with running(runner(kafka.bootstrap, source)) as task:
        await until(lambda: task.progress.records >= 3)
    assert await values(kafka, kafka_topic) == ["1", "2", "3"]
    assert source.calls == ["open", "close", "open", "open", "close"]


@pytest.mark.parametrize("kind", [Polling, Yielding, Pushing])
def test_the_driver_reopens_a_source_too(kind: type[Reading]) -> None:
    with SourceDriver(kind, {"topic": "lines"}) as source:
        assert [record.value for record in source.read(3)] == ["1", "2", "3"]


@in_loop
async def test_a_source_that_cannot_refetch_its_records_keeps_them_during_an_outage(
    kafka: Kafka, kafka_topic: str
) -> None:
    unsent = [line(kafka_topic, "a", 1)]

    class Receiving(Source):
        async def open(self) -> None:
            self._received: list[SourceRecord] = []

        async def run(self) -> None:
            if unsent:
                self._received.append(unsent.pop())
                raise Retry("The connection is lost.")
            await self.drain()

        async def drain(self) -> None:
            while self._received:
                await self.task.enqueue(self._received.pop())

    async with running(runner(kafka.bootstrap, Receiving())):
        assert await values(kafka, kafka_topic, 1) == ["a"]


@in_loop
async def test_pending_acknowledgements_run_before_a_source_reconnects(
    kafka: Kafka, kafka_topic: str
) -> None:
    calls: list[str] = []

    class Subscriber(Source):
        async def open(self) -> None:
            calls.append("open")

        async def run(self) -> None:
            if calls == ["open"]:
                await self.task.enqueue(line(kafka_topic, "a", 1), lambda: calls.append("acknowledge"))
                raise Retry("The connection is lost.")

    keys = {"errors.retry.delay.max.ms": "1", "producer.override.linger.ms": "100"}
    async with running(runner(kafka.bootstrap, Subscriber(), keys)):
        await until(lambda: len(calls) == 3)
    assert calls == ["open", "acknowledge", "open"]
