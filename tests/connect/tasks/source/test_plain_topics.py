"""Tests that a topic's keys, and its binary values, never change their form unless a connector says so."""

import asyncio

import pytest

from ottla.client import Admin
from ottla.connect import ConnectError
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from tests.connect.tasks.running import (
    TOLERANT,
    Lines,
    Storage,
    exactly_once,
    in_loop,
    line,
    read,
    runner,
    running,
    until,
)

pytestmark = pytest.mark.integration
JSON = {
    f"{part}.{name}": text
    for part in ("key", "value")
    for name, text in {"converter": "JsonConverter", "converter.schemas.enable": "false"}.items()
}
TEXT_KEY = {"key": "A-1", "value": {"bed": 7}}
BYTES_VALUE = {"key": None, "value": b"007"}


def source_of(topic, *contents):
    source = Lines()
    source.records = [
        line(topic, content["value"], number, content["key"]) for number, content in enumerate(contents, 1)
    ]
    return source


class Workers:
    """Runs one new connector after another, with the marks that their workers share."""

    def __init__(self, kafka, extra=None):
        self.kafka, self.marks, self.extra = kafka, {}, extra or {}

    def task(self, source, worker=PLAIN_CONVERTERS, own=None):
        storage = Storage()
        storage.marks = self.marks
        return runner(self.kafka.bootstrap, source, own, worker | self.extra, storage)

    async def write(self, topic, *contents, **converters):
        async with running(self.task(source_of(topic, *contents), **converters)) as task:
            await until(lambda: task.progress.records == len(contents))

    async def stop_of(self, topic, *contents, **converters):
        with pytest.raises(ConnectError) as raised:
            await self.task(source_of(topic, *contents), **converters).run()
        return str(raised.value)

    async def keys(self, topic):
        return [record.key for record in await read(self.kafka, topic)]


@pytest.fixture(params=["at least once", "exactly once"])
def workers(kafka, request):
    return Workers(kafka, exactly_once(kafka.topic()) if request.param == "exactly once" else None)


@in_loop
async def test_sources_with_a_new_topic_are_never_asked(workers, kafka_topic):
    await workers.write(kafka_topic, {"key": None, "value": {"bed": 1}})
    await workers.write(kafka_topic, TEXT_KEY, BYTES_VALUE)
    assert await workers.keys(kafka_topic) == [None, b"A-1", None]


@in_loop
async def test_tasks_that_start_together_all_write_to_a_new_topic(workers, kafka_topic):
    await asyncio.gather(*(workers.write(kafka_topic, TEXT_KEY) for _ in range(5)))
    assert await workers.keys(kafka_topic) == [b"A-1"] * 5


@pytest.mark.parametrize(("part", "content"), [("key", TEXT_KEY), ("value", BYTES_VALUE)])
@pytest.mark.parametrize(("before", "after"), [(JSON, PLAIN_CONVERTERS), (PLAIN_CONVERTERS, JSON)])
@in_loop
async def test_a_source_stops_if_its_worker_would_change_the_form(
    workers, kafka, kafka_topic, part, content, before, after
):
    await workers.write(kafka_topic, content, worker=before)
    tolerant = TOLERANT | {"errors.deadletterqueue.topic.name": f"{kafka_topic}.failed"}

    error = await workers.stop_of(kafka_topic, content, worker=after, own=tolerant)
    assert f"{part}.converter=JsonConverter and {part}.converter.schemas.enable=false" in error
    assert f"{part}.converter=PlainConverter" in error
    assert await read(kafka, f"{kafka_topic}.failed") == []

    await workers.write(kafka_topic, content, worker=after, own=before)
    first, second = await read(kafka, kafka_topic)
    assert (first.key, first.value) == (second.key, second.value)


@in_loop
async def test_keys_that_both_converters_write_alike_continue_in_an_old_topic(workers, kafka_topic):
    contents = [{"key": key, "value": "text"} for key in ({"id": "A-1"}, 7, None)]
    await workers.write(kafka_topic, *contents, worker=JSON)
    await workers.write(kafka_topic, *contents)
    assert await workers.keys(kafka_topic) == [b'{"id":"A-1"}', b"7", None] * 2

    assert "key.converter" in await workers.stop_of(kafka_topic, *contents, TEXT_KEY)
    assert b"A-1" not in await workers.keys(kafka_topic)


@in_loop
async def test_a_topic_is_only_marked_for_the_parts_that_were_plain(workers, kafka_topic):
    await workers.write(kafka_topic, TEXT_KEY, own={key: JSON[key] for key in JSON if key.startswith("key")})
    await workers.write(kafka_topic, BYTES_VALUE)
    assert "key.converter" in await workers.stop_of(kafka_topic, TEXT_KEY)


async def recreate(kafka, topic):
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        await admin.delete_topics([topic])
        await admin.create_topic(topic, 1)


@in_loop
async def test_a_mark_does_not_apply_to_a_later_topic_with_the_same_name(kafka, kafka_topic):
    workers = Workers(kafka)
    await workers.write(kafka_topic, TEXT_KEY)
    await recreate(kafka, kafka_topic)
    await workers.write(kafka_topic, TEXT_KEY, own=JSON)
    assert "key.converter" in await workers.stop_of(kafka_topic, TEXT_KEY)


@in_loop
async def test_a_topic_that_is_recreated_under_a_running_task_stays_plain(kafka, kafka_topic):
    workers = Workers(kafka)
    source = source_of(kafka_topic, TEXT_KEY)
    async with running(workers.task(source)) as task:
        await until(lambda: task.progress.records == 1)
        first_mark = workers.marks[kafka_topic]
        await recreate(kafka, kafka_topic)
        source.records.append(line(kafka_topic, {"bed": 8}, 2, "A-2"))
        await until(lambda: task.progress.records == 2 and workers.marks[kafka_topic] != first_mark)

    await workers.write(kafka_topic, TEXT_KEY)
    assert await workers.keys(kafka_topic) == [b"A-2", b"A-1"]


@in_loop
async def test_nothing_is_written_before_the_mark_is_stored(kafka, kafka_topic):
    class FullStorage(Storage):
        async def store_mark(self, topic, mark):
            raise ConnectError("The disk is full.")

    source = source_of(kafka_topic, TEXT_KEY)
    with pytest.raises(ConnectError, match="disk is full"):
        await runner(kafka.bootstrap, source, None, PLAIN_CONVERTERS, FullStorage()).run()
    assert await read(kafka, kafka_topic) == []
