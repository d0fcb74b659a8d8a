"""Tests for the task failure policy and for dead-letter replays."""

from collections.abc import Mapping, Sequence

import pytest

from ottla.client import TopicPartition
from ottla.connect import DataError, RetriableDataError, Retry, SinkRecord
from ottla.testing import Kafka
from tests.connect.tasks.running import (
    Collector,
    Lines,
    Storage,
    context,
    exactly_once,
    in_loop,
    read,
    runner,
    running,
    until,
    values,
)
from tests.connect.tasks.sink.test_sinks import committed
from tests.overview.letters import operating

pytestmark = pytest.mark.integration


class Ward(Collector):
    """Raises the given errors for the records that begin with `bed 1`, and then accepts them."""

    def raising(self, *errors: Exception) -> "Ward":
        self.errors = list(errors)
        return self

    async def write(self, records: Sequence[SinkRecord]) -> None:
        if self.errors and any(record.value.startswith("bed 1") for record in records):
            raise self.errors.pop(0) if len(records) == 1 else self.errors[0]
        await super().write(records)


def settings(name: str, letters: str, **more: str) -> dict[str, str]:
    return {"name": name, "errors.tolerance": "all", "errors.deadletterqueue.topic.name": letters, **more}


@in_loop
async def test_a_replay_reaches_only_the_sink_that_failed(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, b"bed 1", b"bed 2")
    letters = kafka.topic()
    failing = Ward().raising(DataError("No bed."), DataError("Still no bed."))
    other = Collector()
    async with (
        operating(kafka.bootstrap, letters) as operator,
        running(runner(kafka.bootstrap, failing, settings(kafka_topic, letters, topics=kafka_topic))),
        running(runner(kafka.bootstrap, other, settings(letters, letters, topics=kafka_topic))),
    ):
        await operator.until_open(1)
        await operator.replay_all()
        [again] = await operator.until_open(1)
        await operator.replay_all()
        await operator.until_open(0)
        assert failing.flushed == ["bed 2", "bed 1"]
        await until(lambda: other.written)
    assert (again.attempts, again.message, again.origin_offset) == (2, "Still no bed.", 0)
    assert other.flushed == await values(kafka, kafka_topic) == ["bed 1", "bed 2"]
    assert await committed(kafka, kafka_topic) == 2


@in_loop
async def test_a_postponed_replay_becomes_a_dead_letter_with_a_stable_class_name(
    kafka: Kafka, kafka_topic: str
) -> None:
    class Postponing(Ward):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            if self.errors:
                raise self.errors.pop()
            self.task.postpone(records[0], "The ward is missing.")

    kafka.produce(kafka_topic, b"bed 1")
    letters = kafka.topic()
    sink = Postponing().raising(DataError("No bed."))
    async with (
        operating(kafka.bootstrap, letters) as operator,
        running(runner(kafka.bootstrap, sink, settings(kafka_topic, letters, topics=kafka_topic))),
    ):
        await operator.until_open(1)
        await operator.replay_all()
        [again] = await operator.until_open(1)
    assert again.message == "The ward is missing."
    [*_, letter] = await read(kafka, letters)
    assert context(letter)["exception.class.name"] == "ottla.connect.tasks.sink_writer.Postponed"


@in_loop
async def test_a_record_that_is_too_large_for_its_dead_letter_is_replayed(
    kafka: Kafka, kafka_topic: str
) -> None:
    kafka.produce(kafka_topic, b"bed 1" * 2_000)
    letters = kafka.topic(max_message_bytes=5_000)
    sink = Ward().raising(DataError("No bed."))
    async with (
        operating(kafka.bootstrap, letters) as operator,
        running(runner(kafka.bootstrap, sink, settings(kafka_topic, letters, topics=kafka_topic))),
    ):
        await operator.until_open(1)
        await operator.replay_all()
        await operator.until_open(0)
    assert sink.flushed == ["bed 1" * 2_000]


@in_loop
async def test_a_sink_that_stores_its_own_offsets_rejects_replays_unless_it_opts_in(
    kafka: Kafka, kafka_topic: str
) -> None:
    class Storing(Ward):
        def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, int]:
            return {}

    kafka.produce(kafka_topic, b"bed 1")
    letters = kafka.topic()
    sink = Storing().raising(DataError("No bed."))
    async with (
        operating(kafka.bootstrap, letters) as operator,
        running(runner(kafka.bootstrap, sink, settings(kafka_topic, letters, topics=kafka_topic))),
    ):
        await operator.until_open(1)
        await operator.replay_all()
        [letter] = await operator.until_open(1)
    assert "accepts_replays" in str(letter.obstacle)


@pytest.mark.parametrize("is_exact", [False, True])
@in_loop
async def test_a_source_replays_with_its_corrected_converter(
    kafka: Kafka, kafka_topic: str, *, is_exact: bool
) -> None:
    letters = kafka.topic()
    keys = settings(kafka_topic, letters)
    worker = exactly_once(kafka.topic()) if is_exact else {}
    source = Lines().of(kafka_topic, ["wrong", b"?"])
    source.records[1] = source.records[1].replace(rejection="It is not a line.")
    storage = Storage()
    async with operating(kafka.bootstrap, letters) as operator:
        async with running(runner(kafka.bootstrap, source, keys, worker)):
            await operator.until_open(2)
            requested = await operator.replay_all()
            _, again = await operator.until_open(2)
        await operator.replay_all()
        keys["value.converter"] = "task_plugins.Lenient"
        async with running(runner(kafka.bootstrap, Lines().of(kafka_topic, []), keys, worker, storage)):
            await operator.until_open(1)
    assert "could not parse" in "".join(requested.refused)
    assert (again.attempts, again.source_position) == (2, '{"file":"a"} {"line":1}')
    assert (await values(kafka, kafka_topic), storage.offsets) == (["wrong"], [])


@in_loop
async def test_a_dead_letter_whose_value_could_not_be_serialized_is_not_replayed(
    kafka: Kafka, kafka_topic: str
) -> None:
    letters = kafka.topic()
    keys = settings(kafka_topic, letters) | {"value.converter": "JsonConverter"}
    source = Lines().of(kafka_topic, [{"a": object()}])
    async with (
        operating(kafka.bootstrap, letters) as operator,
        running(runner(kafka.bootstrap, source, keys)),
    ):
        await operator.until_open(1)
        assert (await operator.replay_all()).accepted == 0


@pytest.mark.parametrize(("timeout_ms", "attempts"), [("0", 1), ("1", 2), ("-1", 4)])
@in_loop
async def test_a_record_is_retried_until_a_timeout_that_excludes_outages(
    kafka: Kafka, kafka_topic: str, timeout_ms: str, attempts: int
) -> None:
    kafka.produce(kafka_topic, b"bed 1")
    letters = kafka.topic()
    sink = Ward().raising(*[Retry("Away."), RetriableDataError("Not yet.")] * 3, DataError("Never."))
    keys = settings(kafka_topic, letters, topics=kafka_topic) | {"errors.retry.timeout": timeout_ms}
    async with operating(kafka.bootstrap, letters) as operator, running(runner(kafka.bootstrap, sink, keys)):
        [letter] = await operator.until_open(1)
    assert letter.attempts == attempts


@in_loop
async def test_a_transformation_waits_out_an_outage_and_reports_it(kafka: Kafka, kafka_topic: str) -> None:
    keys = {"transforms": "x", "transforms.x.type": "task_plugins.Away", "transforms.x.times": "10"}
    async with running(runner(kafka.bootstrap, Lines().of(kafka_topic, "a"), keys)) as task:
        await until(lambda: task.progress.outage)
        await until(lambda: task.progress.records)
    assert (task.progress.failed_records, task.progress.outage) == (0, None)
