"""Tests for sinks whose target rate-limits, hangs, or fails on one record."""

import asyncio
import threading
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence

import pytest

from ottla.client import TopicPartition
from ottla.connect import ConnectError, DataError, Retry, Sink, SinkRecord
from ottla.connect.connectors.http.sink import HttpSink
from ottla.connect.tasks.runner import Runner
from ottla.connect.tasks.sink.runner import SinkRunner
from ottla.testing import Kafka
from tests.connect.connectors.http.peers import Reply, WebServer
from tests.connect.tasks.running import context, in_loop, read, runner, running, until, values
from tests.connect.tasks.sink.test_sinks import committed
from tests.overview.letters import operating

pytestmark = pytest.mark.integration
IMPATIENT = {"task.stuck.timeout.ms": "50", "consumer.max.poll.interval.ms": "60000"}
Fault = Callable[[], Awaitable[None]]


class Target(Sink):
    """Stores one record after the other. Calls `fault` before it stores the value `bad`."""

    def of(self, fault: Fault) -> "Target":
        self.fault = fault
        self.stored: list[str] = []
        return self

    async def write(self, records: Sequence[SinkRecord]) -> None:
        for record in records:
            if record.value == "bad":
                await self.fault()
            self.stored.append(record.value)


class Ordered(Target):
    keeps_partition_order = True


def raising(error: Exception) -> Fault:
    async def fault() -> None:
        raise error

    return fault


async def accept() -> None:
    pass


async def hang() -> None:
    await asyncio.Future()


def task_of(kafka: Kafka, sink: Sink, topic: str, more: Mapping[str, str] | None = None) -> Runner:
    keys = {"name": topic, "topics": topic, "errors.deadletterqueue.topic.name": f"{topic}.failed"}
    return runner(kafka.bootstrap, sink, {**keys, **(more or {})}, IMPATIENT)


async def skip(task: Runner) -> None:
    """Skip the record at which a task waits."""
    assert isinstance(task, SinkRunner)
    await until(lambda: task.progress.waiting_records)
    [waiting] = task.progress.waiting_records
    task.replays.skip(waiting.partition, waiting.offset)


@in_loop
async def test_each_record_is_repeated_at_most_once_under_a_rate_limit(
    kafka: Kafka, kafka_topic: str
) -> None:
    calls = Counter[str]()

    class Limited(Sink):
        allowance = 0

        async def write(self, records: Sequence[SinkRecord]) -> None:
            for record in records:
                if not self.allowance:
                    self.allowance = 10
                    raise Retry("429")
                self.allowance -= 1
                calls[record.value] += 1

    kafka.produce(kafka_topic, *(b"%d" % number for number in range(100)))
    async with running(task_of(kafka, Limited(), kafka_topic)):
        await until(lambda: len(calls) == 100 or max(calls.values(), default=0) > 2)
    assert max(calls.values()) <= 2


@pytest.mark.parametrize(("kind", "stored"), [(Target, ["elsewhere", "other"]), (Ordered, ["elsewhere"])])
@in_loop
async def test_a_waiting_record_blocks_only_the_records_that_must_follow_it(
    kafka: Kafka, kind: type[Target], stored: list[str]
) -> None:
    topic = kafka.topic(2)
    kafka.produce(topic, b"bad", b"same", key=b"a", partition=0)
    kafka.produce(topic, b"other", key=b"b", partition=0)
    sink = kind().of(raising(Retry("502")))
    async with running(task_of(kafka, sink, topic)) as task:
        await until(lambda: task.progress.last_error)
        await asyncio.to_thread(lambda: kafka.produce(topic, b"elsewhere", partition=1))
        await until(lambda: len(sink.stored) == len(stored) and task.progress.waiting_records)
    assert sorted(sink.stored) == stored
    assert not await committed(kafka, topic)


@pytest.mark.parametrize(
    ("fault", "error_class"),
    [
        (raising(Retry("502")), "Retry"),
        (raising(ConnectionResetError()), "ConnectionResetError"),
        (raising(DataError("No bed.")), "DataError"),
        (raising(KeyError()), "KeyError"),
        (raising(ConnectError("No table.")), "ConnectError"),
        (hang, ""),
    ],
)
@in_loop
async def test_without_error_tolerance_a_failed_record_is_reported_as_waiting_until_it_is_skipped(
    kafka: Kafka, kafka_topic: str, fault: Fault, error_class: str
) -> None:
    kafka.produce(kafka_topic, b"bad", b"next")
    sink = Target().of(fault)
    async with running(task_of(kafka, sink, kafka_topic)) as task:
        await until(lambda: task.progress.waiting_records)
        [waiting] = task.progress.waiting_records
        await skip(task)
        await until(lambda: sink.stored and not task.progress.waiting_records)
    assert (waiting.offset, waiting.error_class, waiting.stalls_partition) == (0, error_class, True)
    [letter] = await read(kafka, f"{kafka_topic}.failed")
    assert context(letter)["exception.class.name"].endswith("SkippedByOperator")
    assert (letter.value, sink.stored, await committed(kafka, kafka_topic)) == (b"bad", ["next"], 2)


@pytest.mark.parametrize(
    ("fault", "attempts"),
    [(hang, "4"), (raising(KeyError()), "4"), (raising(OSError()), "4"), (raising(DataError("No.")), "1")],
)
@in_loop
async def test_with_error_tolerance_a_record_is_dead_lettered_after_its_last_attempt(
    kafka: Kafka, kafka_topic: str, fault: Fault, attempts: str
) -> None:
    kafka.produce(kafka_topic, b"first", b"bad", b"next")
    sink = Target().of(fault)
    keys = {"errors.tolerance": "all", "handler.timeout.ms": "100"}
    async with running(task_of(kafka, sink, kafka_topic, keys)):
        await until(lambda: "next" in sink.stored)
    [letter] = await read(kafka, f"{kafka_topic}.failed")
    assert (letter.value, context(letter)["attempts"]) == (b"bad", attempts)


@in_loop
async def test_records_that_a_failed_write_may_have_dropped_are_redelivered_to_the_sink(
    kafka: Kafka, kafka_topic: str
) -> None:
    flushed: list[str] = []

    class Forgetful(Target):
        async def flush(self) -> None:
            flushed.extend(self.stored)
            self.stored.clear()

    async def forget() -> None:
        sink.stored.clear()
        raise KeyError

    kafka.produce(kafka_topic, b"a", b"b", b"bad", b"c", b"bad", b"d")
    sink = Forgetful().of(forget)
    keys = {"errors.tolerance": "all", "consumer.override.max.poll.records": "2"}
    async with running(task_of(kafka, sink, kafka_topic, keys)):
        await until(lambda: "d" in sink.stored)
    assert (flushed, await values(kafka, f"{kafka_topic}.failed")) == (list("abcd"), ["bad", "bad"])


@in_loop
async def test_a_dead_letter_is_not_redelivered_with_the_buffered_records(
    kafka: Kafka, kafka_topic: str
) -> None:
    flushed: list[str] = []

    class Buffering(Target):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            for record in records:
                if record.value == "invalid":
                    self.task.reject(record, "No bed.")
                else:
                    await super().write([record])

        async def flush(self) -> None:
            flushed.extend(self.stored)
            self.stored.clear()

        async def release(self, partitions: Sequence[TopicPartition]) -> None:
            self.stored.clear()

    kafka.produce(kafka_topic, b"a", b"b", b"invalid", b"c", b"bad", b"d")
    sink = Buffering().of(raising(KeyError()))
    keys = {"errors.tolerance": "all", "consumer.override.max.poll.records": "1"}
    async with running(task_of(kafka, sink, kafka_topic, keys)):
        await until(lambda: "d" in sink.stored + flushed)
    assert (flushed, await values(kafka, f"{kafka_topic}.failed")) == (list("abcd"), ["invalid", "bad"])


@in_loop
async def test_stop_iteration_raised_by_a_synchronous_write_fails_its_record(
    kafka: Kafka, kafka_topic: str
) -> None:
    class Searching(Sink):
        def write(self, records: Sequence[SinkRecord]) -> None:
            next(record for record in records if record.value == "good")

    kafka.produce(kafka_topic, b"bad")
    async with running(task_of(kafka, Searching(), kafka_topic, {"errors.tolerance": "all"})) as task:
        await until(lambda: task.progress.failed_records)
    [letter] = await read(kafka, f"{kafka_topic}.failed")
    assert "StopIteration" in context(letter)["exception.class.name"]


@pytest.mark.parametrize("is_skipped", [False, True])
@in_loop
async def test_a_write_that_cannot_be_cancelled_fails_the_task(
    kafka: Kafka, kafka_topic: str, is_skipped: bool
) -> None:
    released = threading.Event()

    class Blocking(Sink):
        def write(self, records: Sequence[SinkRecord]) -> None:
            released.wait(30)

    kafka.produce(kafka_topic, b"bad")
    task = task_of(kafka, Blocking(), kafka_topic, {} if is_skipped else {"handler.timeout.ms": "100"})
    run = asyncio.create_task(task.run())
    try:
        if is_skipped:
            await skip(task)
        with pytest.raises(ConnectError, match="can't be cancelled"):
            await run
    finally:
        released.set()
    assert (await committed(kafka, kafka_topic) == 1) == is_skipped


@in_loop
async def test_a_dead_letter_past_the_stored_offset_is_redelivered_only_by_replay(
    kafka: Kafka, kafka_topic: str
) -> None:
    class Storing(Target):
        async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, int]:
            return dict.fromkeys(partitions, 0)

    kafka.produce(kafka_topic, b"bad")
    keys = {"errors.tolerance": "all"}
    async with running(task_of(kafka, Storing().of(raising(DataError("No."))), kafka_topic, keys)) as task:
        await until(lambda: task.progress.failed_records)
    kafka.produce(kafka_topic, b"next")
    sink = Storing().of(accept)
    async with running(task_of(kafka, sink, kafka_topic, keys)):
        await until(lambda: "next" in sink.stored)
    assert sink.stored == ["next"]


@in_loop
async def test_a_waiting_replay_blocks_no_other_record_and_can_be_skipped(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, b"bad")
    sink = Ordered().of(raising(Retry("502")))
    async with (
        running(task_of(kafka, sink, kafka_topic)) as task,
        operating(kafka.bootstrap, f"{kafka_topic}.failed") as operator,
    ):
        await skip(task)
        await operator.until_open(1)
        await until(lambda: not task.progress.waiting_records)
        await operator.replay_all()
        await until(lambda: task.progress.waiting_records)
        await asyncio.to_thread(kafka.produce, kafka_topic, b"next")
        await until(lambda: sink.stored)
        await skip(task)
        await until(lambda: task.progress.failed_records == 2)
    assert await committed(kafka, kafka_topic) == 2


@pytest.mark.parametrize("status", [302, 403, 415, 422, 429, 502])
@in_loop
async def test_a_sink_with_dead_letters_survives_any_http_status_for_a_single_record(
    kafka: Kafka, kafka_topic: str, status: int
) -> None:
    kafka.produce(kafka_topic, b"bad", key=b"a")
    kafka.produce(kafka_topic, b"good", key=b"b")
    with WebServer(lambda call: Reply(status if call.body == b"bad" else 200)) as server:
        sink = HttpSink(http_api_url=server.url, retry_backoff_ms=1)
        async with running(task_of(kafka, sink, kafka_topic)) as task:
            await until(lambda: task.progress.records and task.progress.waiting_records)


@in_loop
async def test_a_restart_does_not_repeat_records_that_overtook_a_waiting_one(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, b"bad", b"same", key=b"a")
    for value, fault in (("1", raising(Retry("502"))), ("2", raising(Retry("502"))), ("3", accept)):
        kafka.produce(kafka_topic, value.encode(), key=b"b")
        sink = Target().of(fault)
        async with running(task_of(kafka, sink, kafka_topic)):
            await until(lambda: value in sink.stored)  # noqa: B023
        assert sink.stored == (["bad", "same", "3"] if fault is accept else [value])
    assert await committed(kafka, kafka_topic) == 5
