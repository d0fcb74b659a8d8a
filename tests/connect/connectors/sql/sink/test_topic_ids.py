"""The sink never applies a deleted topic's offsets to a new topic with the same name."""

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.testing import SinkDriver
from tests.connect.connectors.sql.conftest import Sqlite

FORMAT_1 = (
    "create table offsets (connector varchar(255), topic varchar(255), kafka_partition integer,"
    " next_offset bigint not null, cluster_id varchar(255), primary key (connector, topic, kafka_partition))"
)


class Driver(SinkDriver):
    def __init__(self, db: Sqlite, topic_id: str) -> None:
        self.current_id = topic_id
        super().__init__(SqlSink, db.config(auto_create=True, offsets_table="offsets"))

    def topic_id(self, topic: str) -> str:
        return self.current_id


def deliver(db: Sqlite, topic_id: str, *numbers: int) -> list[int]:
    """Run a task on a topic that holds the numbers, and return all the numbers in the table."""
    with Driver(db, topic_id) as sink:
        sink.write(*({"n": number} for number in numbers))
    return [number for (number,) in db.execute("select n from test")]


@pytest.mark.parametrize(("remedy", "rows"), [("next_offset = 0", [1, 10, 20]), ("topic_id = null", [1, 20])])
def test_a_recreated_topic_stops_every_task_until_the_offset_is_corrected(
    db: Sqlite, remedy: str, rows: list[int]
) -> None:
    deliver(db, "old", 1)
    for _ in range(2):
        with pytest.raises(ConnectError, match="test was deleted and recreated"):
            deliver(db, "new", 10, 20)

    db.execute(f"update offsets set {remedy}")
    assert deliver(db, "new", 10, 20) == rows
    assert deliver(db, "new", 10, 20, 30) == [*rows, 30]


def test_a_running_task_stops_if_its_topic_is_recreated(db: Sqlite) -> None:
    with Driver(db, "old") as sink:
        sink.write({"n": 1})
        sink.current_id = "new"
        with pytest.raises(ConnectError, match="recreated"):
            sink.write({"n": 2})
    assert db.execute("select n from test") == [(1,)]


def test_an_unknown_topic_id_neither_stops_a_task_nor_erases_the_stored_id(db: Sqlite) -> None:
    deliver(db, "old", 1)
    assert deliver(db, "", 1, 2) == [1, 2]
    assert db.execute("select topic_id from offsets") == [("old",)]


def test_a_table_without_topic_ids_gets_them_even_if_the_topic_is_quiet(db: Sqlite) -> None:
    db.execute(FORMAT_1, "insert into offsets values ('test', 'test', 0, 1, 'test')", "create table test (n)")
    assert deliver(db, "old", 1) == []
    with pytest.raises(ConnectError, match="recreated"):
        deliver(db, "new", 10, 20)
    assert deliver(db, "old", 1, 2) == [2]
