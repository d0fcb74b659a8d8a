"""Tests for sources against a broker, mostly in both at-least-once and exactly-once mode."""

import asyncio
import json
import threading
from collections.abc import Iterator
from contextlib import nullcontext
from functools import partial
from typing import Any

import pytest

from ottla.client import Admin
from ottla.connect import ConfigException, ConnectError, DataError, Retry, Source, SourceRecord, TaskStopped
from ottla.connect.core.source_offsets import SourceOffset
from ottla.testing import Kafka
from tests.connect.tasks.running import (
    FILE,
    TOLERANT,
    Lines,
    Storage,
    context,
    exactly_once,
    in_loop,
    line,
    read,
    runner,
    running,
    until,
    values,
)

pytestmark = pytest.mark.integration
ERRORS = [
    ValueError("private"),
    SystemExit("private"),
    KeyboardInterrupt(),
    asyncio.CancelledError(),
    StopIteration(),
]


class Delivery:
    """A worker's keys, and the place of its offsets."""

    def __init__(self, kafka: Kafka, *, is_exact: bool) -> None:
        self.kafka, self.storage, self.is_exact = kafka, Storage(), is_exact
        self.offsets_topic = kafka.topic() if is_exact else ""
        self.worker = exactly_once(self.offsets_topic) if is_exact else {}

    def runner(self, source: Source, keys: dict[str, str] | None = None) -> Any:
        return runner(self.kafka.bootstrap, source, keys, self.worker, self.storage)

    async def line(self) -> int | None:
        if not self.is_exact:
            return self.storage.line
        stored = await values(self.kafka, self.offsets_topic)
        return json.loads(stored[-1])["line"] if stored else None


@pytest.fixture(params=["at least once", "exactly once"])
def delivery(kafka: Kafka, request: pytest.FixtureRequest) -> Delivery:
    return Delivery(kafka, is_exact=request.param == "exactly once")


@pytest.fixture
def exact(kafka: Kafka) -> Delivery:
    return Delivery(kafka, is_exact=True)


@in_loop
async def test_a_source_resumes_after_its_offset_and_stores_the_new_offset_at_shutdown(
    kafka: Kafka, kafka_topic: str, delivery: Delivery
) -> None:
    delivery.storage.offsets.append(SourceOffset(FILE, {"line": 1}))
    async with running(delivery.runner(Lines().of(kafka_topic, "abc"))) as task:
        await until(lambda: task.progress.records == 2)
    assert (await values(kafka, kafka_topic), await delivery.line()) == (["b", "c"], 3)
    assert (task.progress.topics, task.progress.step) == ({kafka_topic}, None)


@in_loop
async def test_offsets_are_stored_periodically_and_retried_after_a_failure(
    kafka: Kafka, kafka_topic: str
) -> None:
    storage = Storage()
    storage.failures = 2
    source = Lines().of(kafka_topic, "ab")
    async with running(
        runner(kafka.bootstrap, source, {}, {"offset.flush.interval.ms": "5"}, storage)
    ) as task:
        await until(lambda: storage.line == 2)
    assert task.progress.last_error == "The offsets were not stored: The disk is full."


@in_loop
async def test_dropped_records_advance_the_offset(kafka_topic: str, delivery: Delivery) -> None:
    source = Lines().of(kafka_topic, "ab")
    keys = {"transforms": "x", "transforms.x.type": "task_plugins.drop"}
    async with running(delivery.runner(source, keys)) as task:
        await until(lambda: task.progress.is_started and source.task.offset(FILE))
    assert await delivery.line() == 2


@in_loop
async def test_a_record_is_readable_once_send_returns_or_its_durability_callback_runs(
    kafka: Kafka, kafka_topic: str, delivery: Delivery
) -> None:
    durable, seen = list[int](), list[str]()

    class Pushed(Source):
        async def run(self) -> None:
            for number in range(1, 1_200):
                await self.task.enqueue(line(kafka_topic, number, number), partial(durable.append, number))
            await self.task.send(line(kafka_topic, "last", 1_200))
            seen.extend(await values(kafka, kafka_topic))
            await self.task.advance(FILE, {"line": 2_000})

    async with running(delivery.runner(Pushed(), {"transaction.boundary": "interval"})):
        await until(lambda: seen)
    assert (durable, len(seen), await delivery.line()) == (list(range(1, 1_200)), 1_200, 2_000)


@in_loop
async def test_a_synchronous_run_can_send_from_other_threads_and_is_notified_of_shutdown(
    kafka: Kafka, kafka_topic: str, delivery: Delivery
) -> None:
    events = []

    class Callbacks(Source):
        def run(self) -> None:
            thread = threading.Thread(target=self.blocking.send, args=[line(kafka_topic, "a", 1)])
            thread.start()
            thread.join()
            with self.blocking.transaction():
                self.blocking.enqueue(line(kafka_topic, "b", 2))
            events.append("sent")
            self.blocking.wait_for_stop()
            with pytest.raises(TaskStopped):
                self.blocking.send(line(kafka_topic, "c", 3))
            events.append("stopped")

        def close(self) -> None:
            events.append("closed")

    async with running(delivery.runner(Callbacks())):
        await until(lambda: events)
    assert (events, await values(kafka, kafka_topic)) == (["sent", "stopped", "closed"], ["a", "b"])


@in_loop
async def test_a_poll_that_raises_retry_is_repeated_and_may_be_a_generator(
    kafka: Kafka, kafka_topic: str
) -> None:
    attempts = []

    class Flaky(Source):
        def poll(self) -> Iterator[SourceRecord]:
            attempts.append(threading.current_thread())
            if len(attempts) < 4:
                raise Retry("The database is away.")
            if not self.task.offset(FILE):
                yield line(kafka_topic, "a", 1)

    async with running(runner(kafka.bootstrap, Flaky())) as task:
        await until(lambda: task.progress.records)
    assert threading.current_thread() not in attempts
    assert "The database is away." in str(task.progress.last_error)


@in_loop
async def test_an_invalid_record_fails_the_task_with_its_offset_stage_and_fix(
    kafka: Kafka, kafka_topic: str, delivery: Delivery
) -> None:
    with pytest.raises(ConnectError) as caught:
        await delivery.runner(Lines().of(kafka_topic, ["a", "wrong secret", "c"])).run()
    assert str(caught.value).startswith(
        'The record at offset {"line":2} of source partition {"file":"a"} failed in VALUE_CONVERTER '
        "(task_plugins.Text): It is no text. Check that value.converter matches the format of the values. "
        "To continue"
    )
    expected = ([], None) if delivery.is_exact else (["a"], 1)
    assert (await values(kafka, kafka_topic), await delivery.line()) == expected


@in_loop
async def test_invalid_and_rejected_records_are_dead_lettered_and_the_rest_arrive_once(
    kafka: Kafka, delivery: Delivery
) -> None:
    topic, letters = kafka.topic(max_message_bytes=2_000, cleanup_policy="compact"), f"{kafka.topic()}-new"
    source = Lines().of(topic, [])
    given = [("a", "k"), ("wrong", "k"), ("x" * 3_000, "k"), ("b", "k"), ("no key", None), ("c", "k")]
    source.records = [line(topic, value, at, key) for at, (value, key) in enumerate(given, 1)]
    source.records += [
        line(topic, "y" * 2_000_000, 7, "k"),
        line(topic, b"\xff", 8, "k").replace(rejection="It is not UTF-8."),
        line("no such name", "d", 9, "k"),
        line(topic, "e", 10, "k").replace(timestamp_ms=-5),
    ]
    async with running(
        delivery.runner(source, {**TOLERANT, "errors.deadletterqueue.topic.name": letters})
    ) as task:
        await until(lambda: task.progress.failed_records == 7)
    assert (sorted(await values(kafka, topic)), await delivery.line()) == (["a", "b", "c"], 10)
    found = {
        json.loads(context(each)["source.offset"])["line"]: (context(each)["stage"], each.value)
        for each in await read(kafka, letters)
    }
    assert found == {
        2: ("VALUE_CONVERTER", b"wrong"),
        3: ("KAFKA_PRODUCE", b"x" * 3_000),
        5: ("KAFKA_PRODUCE", b"no key"),
        7: ("KAFKA_PRODUCE", None),
        8: ("TASK_POLL", b"\xff"),
        9: ("KAFKA_PRODUCE", b"d"),
        10: ("KAFKA_PRODUCE", b"e"),
    }


@in_loop
async def test_the_offset_does_not_advance_past_a_record_that_the_topic_rejects(
    kafka: Kafka, delivery: Delivery
) -> None:
    source = Lines().of(kafka.topic(max_message_bytes=200), ["a", "x" * 300, "c"])
    with pytest.raises(ConnectError, match=r'\{"line":2\}.* KAFKA_PRODUCE.* max.message.bytes'):
        await delivery.runner(source).run()
    assert await delivery.line() == (None if delivery.is_exact else 1)


@in_loop
async def test_topics_are_created_by_the_first_matching_creation_group(
    kafka: Kafka, kafka_topic: str
) -> None:
    keys = {
        "groups": "wide",
        "default.partitions": "2",
        "default.replication.factor": "1",
        "wide.include": r".*-\d",
        "wide.exclude": ".*-2",
        "wide.partitions": "3",
    }
    names = [f"{kafka_topic}-1", f"{kafka_topic}-2", kafka_topic]
    source = Lines()
    source.records = [line(name, "a", at) for at, name in enumerate(names, 1)]
    async with running(
        runner(kafka.bootstrap, source, {f"topic.creation.{k}": v for k, v in keys.items()})
    ) as task:
        await until(lambda: task.progress.records == 3)
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        assert [len(each.partitions) for each in await admin.describe_topics(names)] == [3, 2, 1]


@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
@pytest.mark.parametrize("method", ["open", "poll", "close"])
@pytest.mark.parametrize("is_plain", [True, False])
@in_loop
async def test_any_source_exception_fails_the_task_without_exposing_its_message(
    kafka: Kafka, error: BaseException, method: str, *, is_plain: bool
) -> None:
    def fail(_: object) -> None:
        raise error

    async def fail_later(_: object) -> None:
        raise error

    async def stop(_: object) -> list[SourceRecord]:
        task.stop()
        return []

    failing = type("Failing", (Source,), {"poll": stop, method: fail if is_plain else fail_later})
    task = runner(kafka.bootstrap, failing())
    with pytest.raises(ConnectError, match=f"The source's {method} failed") as caught:
        await task.run()
    assert "private" not in str(caught.value)


@in_loop
async def test_an_offset_containing_a_list_is_rejected_before_its_record_is_written(
    kafka: Kafka, kafka_topic: str, delivery: Delivery
) -> None:
    class Nested(Source):
        async def run(self) -> None:
            await self.task.send(line(kafka_topic, "a", 1).replace(source_offset={"lines": [1]}))
            task.stop()

    task = delivery.runner(Nested())
    with pytest.raises(ConnectError, match="The field lines has type list"):
        await task.run()
    assert await values(kafka, kafka_topic) == []


def test_a_source_needs_poll_or_run() -> None:
    with pytest.raises(ConfigException, match="either `poll` or `run`"):
        runner("localhost:1", Source())


@pytest.mark.parametrize(
    ("keys", "worker"),
    [({"producer.override.enable_tracing": "True"}, {}), ({}, {"producer.enable.tracing": "true"})],
)
def test_a_source_rejects_tracing(keys: dict[str, str], worker: dict[str, str]) -> None:
    class Silent(Source):
        async def run(self) -> None: ...

    with pytest.raises(ConfigException, match=r"do not support producer\.enable\.tracing"):
        runner("localhost:1", Silent(), keys, worker)


@in_loop
async def test_an_exception_in_a_transaction_block_aborts_its_records_and_offset(
    kafka: Kafka, kafka_topic: str, exact: Delivery
) -> None:
    offsets = []

    class Blocks(Source):
        async def run(self) -> None:
            offsets.append(self.task.offset(FILE))
            if len(offsets) == 1:
                await self.task.enqueue(line(kafka_topic, "before", 1))
            async with self.task.transaction():
                await self.task.enqueue(line(kafka_topic, f"attempt {len(offsets)}", 2))
                await until(lambda: task.progress.records > len(offsets))
                if len(offsets) == 1:
                    raise Retry("The connection is lost.")
            async with self.task.transaction():
                await self.task.enqueue(line(kafka_topic, "open at the stop", 3))
                await asyncio.Future()

    async with running(exact.runner(Blocks(), {"transaction.boundary": "connector"})) as task:
        await until(lambda: task.progress.records == 4)
    assert offsets == [None, {"line": 1}]
    assert (await values(kafka, kafka_topic), await exact.line()) == (["before", "attempt 2"], 2)


@in_loop
async def test_an_interval_transaction_commits_offsets_to_the_connector_topic_and_copies_them(
    kafka: Kafka, kafka_topic: str, exact: Delivery
) -> None:
    own = kafka.topic()
    keys = {"transaction.boundary": "interval", "transaction.boundary.interval.ms": "50", "name": kafka_topic}
    async with running(exact.runner(Lines().of(kafka_topic, "ab"), {**keys, "offsets.storage.topic": own})):
        [offset] = await read(kafka, own, 1)
    assert (offset.key, offset.value) == (f'["{kafka_topic}",{{"file":"a"}}]'.encode(), b'{"line":2}')
    assert (exact.storage.line, await exact.line()) == (2, None)


@in_loop
async def test_a_replaced_task_commits_nothing(kafka: Kafka, kafka_topic: str, exact: Delivery) -> None:
    keys = {"transaction.boundary": "interval", "name": kafka_topic}
    zombie = exact.runner(Lines().of(kafka_topic, ["zombie"]), keys)
    haunting = asyncio.create_task(zombie.run())
    await until(lambda: zombie.progress.records)
    async with running(exact.runner(Lines().of(kafka_topic, ["new"]), keys)) as task:
        await until(lambda: task.progress.records)
        zombie.stop()
        with pytest.raises(ConnectError, match="Another task may have replaced this one"):
            await haunting
    assert await values(kafka, kafka_topic) == ["new"]


@pytest.mark.parametrize("is_block", [False, True])
@in_loop
async def test_the_size_limit_ends_a_transaction_early_but_does_not_split_a_block(
    kafka: Kafka, kafka_topic: str, exact: Delivery, *, is_block: bool
) -> None:
    class Large(Source):
        async def run(self) -> None:
            async with self.task.transaction() if is_block else nullcontext():
                for number in range(1, 41):
                    await self.task.enqueue(line(kafka_topic, "x" * 1_000_000, number))
                    await until(lambda: task.progress.records == number)  # noqa: B023

    async with running(exact.runner(Large(), {"transaction.boundary": "interval"})) as task:
        await until(lambda: task.progress.has_run_returned)  # a stop within the block would abort it
    offsets = [json.loads(each)["line"] for each in await values(kafka, exact.offsets_topic)]
    assert (len(offsets), offsets[-1]) == (1 if is_block else 2, 40)


@in_loop
async def test_an_in_flight_send_completes_at_shutdown_and_the_next_is_rejected(
    kafka_topic: str, delivery: Delivery
) -> None:
    acknowledged: list[int] = []

    class Server(Source):
        async def run(self) -> None:
            async with asyncio.TaskGroup() as group:
                group.create_task(self.serve())

        async def serve(self) -> None:
            for number in (1, 2):
                asyncio.get_running_loop().call_soon(task.stop)
                await self.task.send(line(kafka_topic, number, number))
                acknowledged.append(number)

    task = delivery.runner(Server())
    await task.run()
    assert (acknowledged, await delivery.line()) == ([1], 1)


@in_loop
async def test_a_rejected_record_does_not_reorder_a_transaction(kafka: Kafka) -> None:
    topic = kafka.topic(cleanup_policy="compact")
    source = Lines().of(topic, [])
    given = [("a", "k"), ("no key", None), ("b", "k"), ("x" * 20_000, "k"), ("c", "k")]
    source.records = [line(topic, value, at, key) for at, (value, key) in enumerate(given, 1)]
    async with running(Delivery(kafka, is_exact=True).runner(source, TOLERANT)) as task:
        await until(lambda: task.progress.failed_records)
    assert [value[0] for value in await values(kafka, topic, 4)] == ["a", "b", "x", "c"]


@in_loop
async def test_a_task_fails_instead_of_waiting_for_a_partition_that_is_gone(
    kafka: Kafka, delivery: Delivery
) -> None:
    topic = kafka.topic(2)
    source = Lines().of(topic, ["a"])
    task = delivery.runner(source, {})
    run = asyncio.create_task(task.run())
    await read(kafka, topic, 1)
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        await admin.delete_topics([topic])
        await admin.create_topic(topic, 1, 1)
    source.records.append(line(topic, "b", 2).replace(partition=1))
    with pytest.raises(ConnectError, match="recreated with fewer partitions"):
        await run


@in_loop
async def test_a_deleted_topic_is_recreated_with_its_creation_rule(
    kafka: Kafka, kafka_topic: str, delivery: Delivery
) -> None:
    source = Lines().of(kafka_topic, ["a"])
    keys = {"topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1"}
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        async with running(delivery.runner(source, keys)) as task:
            await read(kafka, kafka_topic, 1)
            await admin.delete_topics([kafka_topic])
            source.records.append(line(kafka_topic, "b", 2))
            await until(lambda: task.progress.records == 2)
        assert len((await admin.describe_topics([kafka_topic]))[0].partitions) == 3


@in_loop
async def test_a_task_does_not_let_the_brokers_auto_create_its_offsets_topic(
    kafka: Kafka, kafka_topic: str, exact: Delivery
) -> None:
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        await admin.delete_topics([exact.offsets_topic])
    exact.worker["task.shutdown.graceful.timeout.ms"] = "500"
    with pytest.raises(ConnectError, match=f"The topic {exact.offsets_topic} does not exist"):
        await exact.runner(Lines().of(kafka_topic, ["a"])).run()


@pytest.mark.parametrize("is_exact", [False, True])
@pytest.mark.parametrize(
    "wrong", ["x" * 2_000_000, "x" * 20_000, "wrong"], ids=["producer", "broker", "converter"]
)
@in_loop
async def test_offer_raises_a_data_error_for_an_invalid_record(
    kafka: Kafka, wrong: object, *, is_exact: bool
) -> None:
    topic = await asyncio.to_thread(lambda: kafka.topic(max_message_bytes=10_000))
    delivery, done = await asyncio.to_thread(Delivery, kafka, is_exact=is_exact), asyncio.Event()

    class Offering(Source):
        async def run(self) -> None:
            await self.task.offer(line(topic, "a", 1))
            with pytest.raises(DataError):
                await self.task.offer(line(topic, wrong, 2))
            done.set()

    async with running(delivery.runner(Offering())):
        await done.wait()
    assert (await values(kafka, topic), await delivery.line()) == (["a"], 1)
