"""Sinks that store their own offsets write a replayed record, and keep their position."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.testing import Kafka
from tests.connect.tasks.running import in_loop, runner, running, until
from tests.connect.tasks.test_replay import settings
from tests.overview.letters import operating

pytestmark = pytest.mark.integration
JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}


@in_loop
async def test_a_replayed_row_does_not_move_the_stored_offset(kafka: Kafka, tmp_path: Path) -> None:
    topic = kafka.topic()
    letters = kafka.topic()
    kafka.produce(topic, b'{"bed": 1}', b'{"bed": 2}')
    sink = SqlSink.from_properties(
        {
            "connection.url": f"jdbc:sqlite:{tmp_path}/db",
            "table.name.format": "beds",
            "offsets.table": "offsets",
        }
    )
    task = runner(
        kafka.bootstrap, sink, settings(topic, letters, topics=topic) | JSON, {"allowed.paths": str(tmp_path)}
    )
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.executescript("create table beds (bed int unique); insert into beds values (1)")
        async with operating(kafka.bootstrap, letters) as operator, running(task):
            await until(lambda: task.progress.records)
            await operator.until_open(1)
            database.executescript("delete from beds where bed = 1")
            await operator.replay_all()
            await operator.until_open(0)
        assert database.execute("select bed from beds order by rowid").fetchall() == [(2,), (1,)]
        assert database.execute("select next_offset from offsets").fetchall() == [(2,)]


@in_loop
async def test_a_replayed_record_gets_a_separate_object(kafka: Kafka, tmp_path: Path) -> None:
    topic = kafka.topic()
    letters = kafka.topic()
    kafka.produce(topic, b"no JSON", b"2")
    async with operating(kafka.bootstrap, letters) as operator:
        for converter, open_count in ((JSON, 1), ({}, 0)):
            sink = S3SinkConnector.from_properties({"store.folder": str(tmp_path)})
            async with running(
                runner(kafka.bootstrap, sink, settings(topic, letters, topics=topic) | converter)
            ):
                await operator.until_open(open_count)
            await operator.replay_all()
    objects = {path.name.removeprefix(topic): path.read_text() for path in tmp_path.rglob("*.json")}
    assert objects == {"+0+0000000000+replay.json": '"no JSON"\n', "+0+0000000001.json": "2\n"}
