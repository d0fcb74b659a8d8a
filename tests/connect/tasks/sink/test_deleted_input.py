"""A sink fails if its next record has been deleted, but not if only markers or dropped records have."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from ottla.client import Admin, OffsetOutOfRange, TopicPartition
from ottla.connect import Sink
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.tasks.runner import Runner
from ottla.testing import Kafka
from tests.client.consuming.test_defaults import write
from tests.client.consuming.test_deleted_records import delete_before, write_transaction
from tests.connect.tasks.running import Collector, in_loop, runner, running, until

pytestmark = pytest.mark.integration

JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}


class Sinks:
    """Runs tasks of the same connector, one after the other."""

    def __init__(self, kafka: Kafka, directory: Path, *, stores_offsets: bool) -> None:
        self.servers, self.topic = kafka.bootstrap, kafka.topic()
        self._directory, self._stores_offsets = directory, stores_offsets
        self.execute("create table beds (bed int)")

    def execute(self, statement: str) -> None:
        with closing(sqlite3.connect(self._directory / "db")) as database:
            database.executescript(statement)

    def task(self, keys: dict[str, str] | None = None) -> Runner:
        sink: Sink = Collector()
        if self._stores_offsets:
            url = f"jdbc:sqlite:{self._directory}/db"
            sink = SqlSink.from_properties(
                {"connection.url": url, "table.name.format": "beds", "offsets.table": "offsets"}
            )
        keys = {"name": self.topic, "topics": self.topic, **JSON, **(keys or {})}
        return runner(self.servers, sink, keys, {"allowed.paths": str(self._directory)})

    async def catch_up(self, keys: dict[str, str] | None = None) -> int:
        """Run a task until it has no lag, and return how many records it wrote."""
        async with running(self.task(keys)) as task:
            await until(lambda: task.progress.lag == 0)
        return task.progress.records


@pytest.fixture(params=[False, True], ids=["group", "stored offsets"])
def sinks(request: pytest.FixtureRequest, kafka: Kafka, tmp_path: Path) -> Sinks:
    return Sinks(kafka, tmp_path, stores_offsets=request.param)


@in_loop
async def test_a_sink_fails_until_the_skip_is_allowed(sinks: Sinks) -> None:
    await write(sinks.servers, sinks.topic, b'{"bed": 1}')
    await sinks.catch_up()
    for _ in range(2):
        await write(sinks.servers, sinks.topic, b'{"bed": 2}')
    await delete_before(sinks.servers, sinks.topic, 2)

    with pytest.raises(OffsetOutOfRange, match=r"may have missed.*consumer.override.auto.offset.reset"):
        await sinks.task().run()
    assert await sinks.catch_up({"consumer.override.auto.offset.reset": "earliest"}) == 1


@in_loop
async def test_a_deleted_marker_does_not_stop_a_sink_at_any_later_start(sinks: Sinks) -> None:
    await write_transaction(sinks.servers, sinks.topic, b'{"bed": 1}')
    assert await sinks.catch_up() == 1
    async with Admin(bootstrap_servers=sinks.servers) as admin:
        assert (await admin.fetch_group_offsets(f"connect-{sinks.topic}"))[
            TopicPartition(sinks.topic, 0)
        ].offset == 2

    await delete_before(sinks.servers, sinks.topic, 2)
    assert [await sinks.catch_up(), await sinks.catch_up()] == [0, 0]


@in_loop
async def test_deleted_records_that_the_sink_had_dropped_do_not_stop_it(sinks: Sinks) -> None:
    tolerant = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{sinks.topic}.failed"}
    await write(sinks.servers, sinks.topic, b'{"bed": 1}')
    await write(sinks.servers, sinks.topic, b"no JSON")
    assert await sinks.catch_up(tolerant) == 1
    await delete_before(sinks.servers, sinks.topic, 2)
    assert await sinks.catch_up(tolerant) == 0


@pytest.mark.parametrize("sinks", [True], indirect=True)
@in_loop
async def test_a_target_that_has_lost_records_gets_them_again(sinks: Sinks) -> None:
    for _ in range(2):
        await write(sinks.servers, sinks.topic, b'{"bed": 1}')
    await write_transaction(sinks.servers, sinks.topic, b'{"bed": 2}')
    assert await sinks.catch_up() == 3
    sinks.execute("update offsets set next_offset = 2")
    assert await sinks.catch_up() == 1
