"""The object storage sink never applies a deleted topic's offsets to a new topic with the same name."""

import asyncio
from contextlib import AbstractAsyncContextManager
from pathlib import Path

import pytest

from ottla.client import Admin
from ottla.connect import ConnectError
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.testing import Kafka
from tests.connect.tasks.running import Runner, in_loop, runner, running, until

pytestmark = pytest.mark.integration


class Archive:
    """A topic, and the directory that a sink writes it to."""

    def __init__(self, kafka: Kafka, directory: Path) -> None:
        self.kafka = kafka
        self.directory = directory
        self.topic = kafka.topic()

    def task(self, **settings: str) -> AbstractAsyncContextManager[Runner]:
        sink = S3SinkConnector.from_properties(
            {"store.folder": str(self.directory), "flush.size": "1"} | settings
        )
        worker = {
            "consumer.heartbeat.interval.ms": "20",
            "consumer.fetch.max.wait.ms": "20",
            "allowed.paths": str(self.directory),
        }
        return running(runner(self.kafka.bootstrap, sink, {"name": "archive", "topics": self.topic}, worker))

    def produce(self, *values: str) -> None:
        for value in values:
            self.kafka.produce(self.topic, value.encode())

    def values(self, root: str = "topics") -> list[str]:
        return [path.read_text().strip('"\n') for path in sorted((self.directory / root).rglob("*.json"))]

    def last_commit(self) -> Path | None:
        return max(self.directory.rglob("*.commit"), default=None)

    async def run_until(self, value: str) -> None:
        async with self.task():
            await until(lambda: value in self.values())

    async def recreate_topic(self) -> None:
        async with Admin(bootstrap_servers=self.kafka.bootstrap) as admin:
            await admin.delete_topics([self.topic])
            await admin.create_topic(self.topic, 1)


@pytest.fixture
def archive(kafka: Kafka, tmp_path: Path) -> Archive:
    return Archive(kafka, tmp_path)


def fails_as_recreated() -> pytest.RaisesGroup:
    return pytest.RaisesGroup(pytest.RaisesExc(ConnectError, match="recreated.*topics.dir"))


@in_loop
async def test_a_longer_recreated_topic_stops_every_task_until_it_gets_another_folder(
    archive: Archive,
) -> None:
    archive.produce("old")
    await archive.run_until("old")
    await archive.recreate_topic()
    archive.produce("first", "second")

    for _ in range(2):
        with fails_as_recreated():
            await archive.run_until("second")
    assert archive.values() == ["old"]

    async with archive.task(**{"topics.dir": "new"}):
        await until(lambda: "second" in archive.values("new"))
    assert archive.values("new") == ["first", "second"]


@in_loop
async def test_a_running_task_stops_if_its_topic_is_recreated(archive: Archive) -> None:
    archive.produce("old")
    with fails_as_recreated():
        async with archive.task():
            await until(archive.values)
            await archive.recreate_topic()
            archive.produce("first", "second")
            await asyncio.Event().wait()
    assert archive.values() == ["old"]


@in_loop
async def test_a_topic_may_be_recreated_before_its_first_record_is_archived(archive: Archive) -> None:
    async with archive.task():
        await until(archive.last_commit)
        await archive.recreate_topic()
        archive.produce("first")
        await until(archive.values)

    archive.produce("second")
    await archive.run_until("second")
    assert archive.values() == ["first", "second"]


def write_format_1_commit(archive: Archive, cluster_id: str) -> None:
    folder = archive.directory / f"topics/_commits+/connector=archive/{archive.topic}+0"
    folder.mkdir(parents=True)
    (folder / f"{7:020}.commit").write_text(
        f'{{"id":"{1:032x}","next_offset":[1,"{cluster_id}"],"paths":[],"lost_end":0}}'
    )


async def cluster_id_of(kafka: Kafka) -> str:
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        return (await admin.describe_cluster()).id


@in_loop
async def test_a_task_resumes_from_a_commit_without_a_topic_id(archive: Archive) -> None:
    write_format_1_commit(archive, await cluster_id_of(archive.kafka))
    archive.produce("archived", "next")
    await archive.run_until("next")
    assert archive.values() == ["next"]


@in_loop
async def test_a_commit_without_a_topic_id_gets_one_even_if_the_topic_is_quiet(archive: Archive) -> None:
    write_format_1_commit(archive, await cluster_id_of(archive.kafka))
    archive.produce("archived")
    old_commit = archive.last_commit()
    async with archive.task():
        await until(lambda: not old_commit.exists())

    await archive.recreate_topic()
    archive.produce("first", "second")
    with fails_as_recreated():
        await archive.run_until("second")
