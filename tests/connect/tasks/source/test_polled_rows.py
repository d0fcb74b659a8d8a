"""Tests for the partitions that the SQL source's rows are written to."""

import json
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

import pytest

from ottla.client.core.consumer.record import RawRecord
from ottla.connect.connectors.sql.source.source import SqlSource
from ottla.protocol.murmur2 import partition_for_key
from ottla.testing import Kafka
from tests.connect.connectors.sql.conftest import Sqlite
from tests.connect.tasks.running import Storage, exactly_once, in_loop, read, runner, running, until

pytestmark = pytest.mark.integration
ROWS = 30
TIMESTAMP = {"mode": "timestamp", "timestamp.column.name": "changed"}
BOTH = {**TIMESTAMP, "mode": "timestamp+incrementing", "incrementing.column.name": "id"}
BY_VERSION = {
    "mode": "incrementing",
    "incrementing.column.name": "version",
    "incrementing.ids.ascend": "true",
}


class Ward(NamedTuple):
    """A table of beds, which a new task polls after each update."""

    kafka: Kafka
    db: Sqlite
    topic: str

    def create(self, key: str = ", primary key (id)") -> None:
        self.db.execute(
            "create table beds (id int not null, wing int not null, version int not null, "
            f"changed timestamp not null, note text{key})",
            "create view shown as select * from beds",
            *(f"insert into beds values ({n}, 1, {n}, '2020-01-01 12:00:00', '')" for n in range(ROWS)),
        )

    async def poll_twice(
        self, settings: dict[str, str], worker: dict[str, str] | None = None
    ) -> list[RawRecord]:
        """Poll all rows, update them, and poll them again. Return the records."""
        settings = {
            "connection.url": f"jdbc:sqlite:{self.db.path}",
            "db.timezone": "UTC",
            "poll.interval.ms": "600000",
            "value.converter": "JsonConverter",
            "value.converter.schemas.enable": "false",
            "transforms": "route",
            "transforms.route.type": "RegexRouter",
            "transforms.route.regex": ".*",
            "transforms.route.replacement": self.topic,
            **settings,
        }
        worker = {"allowed.paths": str(self.db.path.parent), **(worker or {})}

        for day in (2, 3):
            # The notes fill several batches, and differ in length, so a producer would spread them unevenly.
            self.db.execute(
                f"update beds set version = version + {ROWS}, changed = '2020-01-0{day} 12:00:00', "
                f"note = hex(zeroblob({day * 1500}))"
            )
            task = runner(
                self.kafka.bootstrap, SqlSource.from_properties(settings), settings, worker, Storage()
            )
            async with running(task):
                await until(lambda task=task: task.progress.records == ROWS)
        return await read(self.kafka, self.topic, 2 * ROWS)


@pytest.fixture
def ward(kafka: Kafka, tmp_path: Path) -> Ward:
    return Ward(kafka, Sqlite(tmp_path / "db"), kafka.topic(partitions=3))


def assert_spread_by_row(records: list[RawRecord]) -> None:
    partitions = defaultdict(set)
    for record in records:
        partitions[json.loads(record.value)["version"] % ROWS].add(record.partition)
    assert [len(found) for found in partitions.values()] == [1] * ROWS
    assert {record.partition for record in records} == {0, 1, 2}
    assert {record.key for record in records} == {None}


@pytest.mark.parametrize(
    ("key", "settings"),
    [
        pytest.param("id", TIMESTAMP, id="timestamp"),
        pytest.param("id", {"mode": "bulk"}, id="bulk"),
        pytest.param("wing, id", TIMESTAMP, id="composite key"),
        pytest.param("id", BOTH | {"incrementing.column.name": "version"}, id="the key comes first"),
        pytest.param("id", BY_VERSION, id="an incrementing version"),
        pytest.param("", BOTH, id="no primary key"),
        pytest.param("id", BOTH | {"table.whitelist": "shown", "validate.non.null": "false"}, id="view"),
        pytest.param("id", BOTH | {"query": "select * from beds", "topic.prefix": "beds"}, id="query"),
    ],
)
@in_loop
async def test_all_versions_of_a_row_share_a_partition(
    ward: Ward, key: str, settings: dict[str, str]
) -> None:
    ward.create(key and f", primary key ({key})")
    assert_spread_by_row(await ward.poll_twice(settings))


@in_loop
async def test_an_exactly_once_worker_keeps_the_versions_of_a_row_together(ward: Ward) -> None:
    ward.create()
    assert_spread_by_row(await ward.poll_twice(BOTH, exactly_once(ward.kafka.topic())))


@in_loop
async def test_a_masked_id_still_chooses_the_partition(ward: Ward) -> None:
    ward.create()
    mask = {"transforms.mask.type": "MaskField$Value", "transforms.mask.fields": "id"}
    assert_spread_by_row(await ward.poll_twice(BOTH | mask | {"transforms": "route,mask"}))


@pytest.mark.parametrize(
    "settings",
    [TIMESTAMP, {"mode": "bulk"}, TIMESTAMP | {"query": "select * from beds", "topic.prefix": "beds"}],
    ids=["timestamp", "bulk", "query"],
)
@in_loop
async def test_rows_that_nothing_identifies_share_one_partition(ward: Ward, settings: dict[str, str]) -> None:
    ward.create(key="")
    assert len({record.partition for record in await ward.poll_twice(settings)}) == 1


@in_loop
async def test_rows_that_are_only_inserted_are_spread_even_without_a_primary_key(ward: Ward) -> None:
    ward.create(key="")
    assert len({record.partition for record in await ward.poll_twice(BY_VERSION)}) > 1


@in_loop
async def test_a_key_from_a_transformation_chooses_the_partition(ward: Ward) -> None:
    ward.create()
    to_key = {"transforms.key.type": "ValueToKey", "transforms.key.fields": "wing"}
    records = await ward.poll_twice(BOTH | to_key | {"transforms": "route,key"})
    assert {record.partition for record in records} == {partition_for_key(records[0].key, 3)}
