"""Tests for sinks against a broker."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from unittest.mock import ANY

import pytest

from ottla.client import Consumer, TopicPartition
from ottla.connect import ConfigException, ConnectError, DataError, Retry, SinkRecord
from ottla.connect.connectors.http.sink import HttpSink
from ottla.testing import Kafka
from tests.connect.connectors.http.peers import Reply, WebServer
from tests.connect.tasks.running import (
    TOLERANT,
    Collector,
    context,
    in_loop,
    read,
    runner,
    running,
    until,
)

pytestmark = pytest.mark.integration
OFTEN = {"offset.flush.interval.ms": "10"}
QUICK = {"consumer.heartbeat.interval.ms": "20", "consumer.fetch.max.wait.ms": "20"}


def keys_of(topic: str) -> dict[str, str]:
    return {"name": topic, "topics": topic}


async def committed(kafka: Kafka, topic: str, partition: int = 0) -> int | None:
    async with Consumer((), bootstrap_servers=kafka.bootstrap, group_id=f"connect-{topic}") as consumer:
        return (await consumer.committed([TopicPartition(topic, partition)])).get(
            TopicPartition(topic, partition)
        )


class Choosy(Collector):
    """Rejects `rejected`, and raises DataError for a batch with `refused`."""

    async def write(self, records: Sequence[SinkRecord]) -> None:
        if any(each.value == "refused" for each in records):
            raise DataError("The column is too short.")
        for record in records:
            if record.value == "rejected":
                self.task.reject(record, "The patient is unknown.")
        await super().write([each for each in records if each.value != "rejected"])


@in_loop
async def test_a_sink_commits_flushed_records_at_shutdown(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, b"a", b"b")
    sink = Collector()
    async with running(
        runner(kafka.bootstrap, sink, {"name": kafka_topic, "topics.regex": rf"\Q{kafka_topic}\E"})
    ) as task:
        await until(lambda: task.progress.records == 2)
        assert await committed(kafka, kafka_topic) is None
    assert (sink.flushed, sink.is_closed, await committed(kafka, kafka_topic)) == (["a", "b"], True, 2)
    assert task.progress.topics == {kafka_topic}


@in_loop
async def test_nothing_is_committed_while_the_flush_raises_retry(kafka: Kafka, kafka_topic: str) -> None:
    class Away(Collector):
        async def flush(self) -> None:
            raise Retry("The disk is away.")

    kafka.produce(kafka_topic, b"a")
    async with running(runner(kafka.bootstrap, Away(), keys_of(kafka_topic), OFTEN)) as task:
        await until(lambda: task.progress.outage == "the sink's write")  # which now has a flush of its own
        assert "The disk is away." in (task.progress.last_error or "")
    assert await committed(kafka, kafka_topic) is None


@pytest.mark.parametrize("error", [OSError(), SystemExit(), asyncio.CancelledError(), DataError("No.")])
@pytest.mark.parametrize("method", ["write", "flush", "stored_offsets"])
@in_loop
async def test_nothing_is_committed_after_a_sink_error(
    kafka: Kafka, kafka_topic: str, method: str, error: BaseException
) -> None:
    calls = []

    def fail_once(*_: object) -> None:
        calls.append(method)
        if len(calls) == 1 or isinstance(error, DataError):  # an invalid record stays invalid
            raise error

    kafka.produce(kafka_topic, b"a")
    sink = type("Failing", (Collector,), {method: fail_once})()
    with pytest.raises(ConnectError, match=f"{method} failed|TASK_PUT"):
        await runner(kafka.bootstrap, sink, keys_of(kafka_topic), OFTEN).run()
    assert (sink.is_closed, await committed(kafka, kafka_topic)) == (True, None)


@pytest.mark.parametrize(
    ("value", "stage"), [(b"wrong", "VALUE_CONVERTER"), (b"rejected", "TASK_PUT"), (b"refused", "TASK_PUT")]
)
@in_loop
async def test_an_invalid_record_fails_the_task_and_the_commit_stops_before_it(
    kafka: Kafka, kafka_topic: str, value: bytes, stage: str
) -> None:
    kafka.produce(kafka_topic, b"a", value, b"c")
    with pytest.raises(ConnectError) as caught:
        await runner(kafka.bootstrap, Choosy(), keys_of(kafka_topic)).run()
    assert f"The record at offset 1 of topic {kafka_topic}, partition 0, failed in {stage}" in str(
        caught.value
    )
    assert value.decode() not in str(caught.value)
    assert await committed(kafka, kafka_topic) == 1


@in_loop
async def test_a_rejected_record_is_dead_lettered_before_the_sink_receives_the_next(
    kafka: Kafka, kafka_topic: str
) -> None:
    """The sink may store its offsets with the next record."""
    letters, counts = kafka.topic(), []

    class Counting(Choosy):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            await super().write(records)
            counts.append(len(await read(kafka, letters)))

    kafka.produce(kafka_topic, b"refused", b"b")
    keys = {**keys_of(kafka_topic), **TOLERANT, "errors.deadletterqueue.topic.name": letters}
    async with running(runner(kafka.bootstrap, Counting(), keys)):
        await until(lambda: counts)
    assert counts == [1]


@in_loop
async def test_failed_records_become_dead_letters_with_the_kafka_error_headers(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, b"a", b"wrong", b"rejected", b"refused", b"wrong" * 1_000, b"b", key=b"k")
    sink, letters = Choosy(), kafka.topic(max_message_bytes=3_000)
    keys = {**keys_of(kafka_topic), **TOLERANT, "errors.deadletterqueue.topic.name": letters}
    async with running(runner(kafka.bootstrap, sink, keys)) as task:
        await until(lambda: (task.progress.records, task.progress.failed_records) == (2, 4))
    assert (sink.flushed, await committed(kafka, kafka_topic)) == (["a", "b"], 6)
    found = {context(each)["offset"]: each for each in await read(kafka, letters)}
    assert {at: each.value for at, each in found.items()} == {
        "1": b"wrong",
        "2": b"rejected",
        "3": b"refused",
        "4": None,
    }
    assert context(found["2"]) == {
        "reader": f"sink:{kafka_topic}",
        "attempts": "1",
        "time": ANY,
        "timestamp": ANY,
        "headers": "0",
        "topic": kafka_topic,
        "partition": "0",
        "offset": "2",
        "connector.name": kafka_topic,
        "task.id": "0",
        "stage": "TASK_PUT",
        "class.name": Choosy.class_name,
        "exception.class.name": "ottla.connect.api.errors.DataError",
        "exception.message": "The patient is unknown.",
        "exception.stacktrace": "",
    }


@in_loop
async def test_a_record_is_not_committed_if_its_dead_letter_is_rejected(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, b"wrong")
    keys = {
        **keys_of(kafka_topic),
        **TOLERANT,
        "errors.deadletterqueue.topic.name": kafka.topic(cleanup_policy="compact"),
    }
    with pytest.raises(ConnectError, match="rejected its dead letter"):
        await runner(kafka.bootstrap, Collector(), keys).run()
    assert await committed(kafka, kafka_topic) is None


@in_loop
async def test_a_sink_resumes_from_the_offsets_stored_in_its_target(kafka: Kafka, kafka_topic: str) -> None:
    class Storing(Collector):
        async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, int]:
            return dict.fromkeys(partitions, 2)

    kafka.produce(kafka_topic, b"a", b"b", b"c")
    sink = Storing()
    async with running(runner(kafka.bootstrap, sink, keys_of(kafka_topic))):
        await until(lambda: sink.written)
    assert sink.written == ["c"]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@in_loop
async def test_a_write_that_outlasts_the_poll_interval_is_committed_and_not_repeated(
    kafka: Kafka, kafka_topic: str, protocol: str, caplog: pytest.LogCaptureFixture
) -> None:
    class Slow(Collector):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            await asyncio.sleep(0.6)
            await super().write(records)

    kafka.produce(kafka_topic, b"a")
    sink, worker = (
        Slow(),
        {**QUICK, "consumer.max.poll.interval.ms": "250", "consumer.group.protocol": protocol},
    )
    keys = keys_of(kafka_topic) | {"handler.timeout.ms": "60000"}
    async with running(runner(kafka.bootstrap, sink, keys, worker)) as task:
        await until(lambda: task.progress.lag == 1)
        await until(lambda: task.progress.lag == 0)
    assert (sink.flushed, await committed(kafka, kafka_topic), caplog.messages) == (["a"], 1, [])


@in_loop
async def test_a_rebalance_commits_first_so_that_no_record_is_repeated(kafka: Kafka) -> None:
    topic, first, second = kafka.topic(2), Collector(), Collector()
    for partition in (0, 1):
        kafka.produce(topic, b"old", partition=partition)
    async with running(runner(kafka.bootstrap, first, keys_of(topic), QUICK)):
        await until(lambda: len(first.written) == 2)
        async with running(runner(kafka.bootstrap, second, keys_of(topic), QUICK)):
            await until(lambda: first.flushed)
            for partition in (0, 1):
                kafka.produce(topic, b"new", partition=partition)
            await until(lambda: len(first.written + second.written) >= 4)
    assert (first.flushed, second.flushed) == (["old", "old", "new"], ["new"])


@in_loop
async def test_a_retrying_sink_does_not_block_a_rebalance_or_lose_records(kafka: Kafka) -> None:
    class Away(Collector):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            if not second.written:
                raise Retry("The database is away.")
            await super().write(records)

    topic, first, second = kafka.topic(2), Away(), Collector()
    for partition in (0, 1):
        kafka.produce(topic, b"%d" % partition, partition=partition)
    worker = {**QUICK, "consumer.max.poll.interval.ms": "1500"}
    async with running(runner(kafka.bootstrap, first, {**keys_of(topic), **TOLERANT}, worker)) as task:
        await until(lambda: task.progress.last_error)
        async with running(runner(kafka.bootstrap, second, keys_of(topic), worker)):
            await until(lambda: first.written)
    assert sorted(map(str, first.flushed + second.flushed)) == ["0", "1"]


@in_loop
async def test_a_hung_write_is_cancelled_at_shutdown_and_commits_nothing(
    kafka: Kafka, kafka_topic: str
) -> None:
    class Hanging(Collector):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            await asyncio.Future()

    kafka.produce(kafka_topic, b"a")
    sink, worker = Hanging(), {"task.shutdown.graceful.timeout.ms": "200"}
    async with running(runner(kafka.bootstrap, sink, keys_of(kafka_topic), worker)) as task:
        await until(lambda: task.progress.step == "the sink's write")
    assert (sink.is_closed, await committed(kafka, kafka_topic)) == (True, None)


@pytest.mark.parametrize(
    ("keys", "text"),
    [
        ({}, "Must configure one of topics or topics.regex"),
        ({"topics": "a", "topics.regex": "b"}, "mutually exclusive"),
        ({"topics.regex": "("}, "Invalid value"),
        (
            {"topics.regex": "a.*", "errors.deadletterqueue.topic.name": "ab"},
            "may not be matched by the regex",
        ),
        ({"topics": "a", "errors.deadletterqueue.topic.name": "a"}, "may not be included in the list"),
        ({"topics": "a", "consumer.override.max.poll.records": "0"}, "consumer.override"),
    ],
)
def test_a_sink_rejects_unusable_settings(keys: dict[str, str], text: str) -> None:
    with pytest.raises(ConfigException, match=text):
        runner("localhost:1", Collector(), keys)


@in_loop
async def test_a_sink_flushes_early_after_receiving_many_bytes(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, *[b"x" * 1_000_000] * 68)
    sink = Collector()
    async with running(runner(kafka.bootstrap, sink, keys_of(kafka_topic))):
        await until(lambda: sink.flushed)


@in_loop
async def test_a_dead_letter_does_not_quote_a_secret(kafka: Kafka, kafka_topic: str) -> None:
    class Quoting(Collector):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            self.task.reject(records[0], "tiger was refused")

    kafka.produce(kafka_topic, b"a")
    dead = kafka.topic()
    keys = {**keys_of(kafka_topic), **TOLERANT, "errors.deadletterqueue.topic.name": dead}
    keys["admin.override.sasl.jaas.config"] = 'Module required password="tiger";'
    async with running(runner(kafka.bootstrap, Quoting(), keys)):
        [letter] = await read(kafka, dead, 1)
    assert context(letter)["exception.message"] == "[hidden] was refused"


@pytest.mark.parametrize(("status", "batch_size"), [(403, "500"), (403, "1"), (503, "500")])
@in_loop
async def test_a_task_that_exits_during_a_write_commits_what_the_target_accepted(
    kafka: Kafka, kafka_topic: str, status: int, batch_size: str
) -> None:
    kafka.produce(kafka_topic, b"a", b"b", b"c", b"d")
    with WebServer(lambda call: Reply(status if call.body == b"c" else 200)) as server:
        keys = keys_of(kafka_topic) | {
            "consumer.override.max.poll.records": batch_size,
            "errors.retry.delay.max.ms": "60000",
        }
        task = runner(kafka.bootstrap, HttpSink.from_properties({"http.api.url": server.url}), keys)
        ending = asyncio.create_task(task.run())
        await until(lambda: ending.done() or task.progress.last_error)
        task.stop()
        with suppress(ConnectError):
            await ending
    assert await committed(kafka, kafka_topic) == 2


@in_loop
async def test_a_sink_reports_that_no_topic_matches_its_pattern(kafka: Kafka, kafka_topic: str) -> None:
    keys = {"name": kafka_topic, "topics.regex": "misspelt"}
    async with running(runner(kafka.bootstrap, Collector(), keys)) as task:
        await until(lambda: task.progress.is_started)
        assert task.progress.outage == "its consumer (No topic matches the pattern misspelt)"
