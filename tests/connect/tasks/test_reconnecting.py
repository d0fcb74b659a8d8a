"""A sink that connects in `open` gets a new connection after an outage, and a source shows its outage."""

import asyncio
from collections.abc import Sequence

import pytest

from ottla.connect import Retry, Sink, SinkRecord, Source
from ottla.protocol.ids import TopicPartition
from ottla.testing import Kafka, SinkDriver
from tests.connect.tasks.running import TOLERANT, in_loop, runner, running, until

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
async def test_a_sink_is_closed_and_opened_after_an_outage_and_loses_no_record(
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
async def test_the_attempts_of_a_source_are_one_wait_until_it_recovers(kafka: Kafka) -> None:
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
