"""Tests for the SQL sink when the target has foreign keys and unique columns."""

import json
from collections.abc import Iterable, Iterator
from typing import Any

import pytest

from ottla.client import TopicPartition
from ottla.connect import ConnectError, DataError
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.core import sink_backlog
from ottla.connect.tasks.runner import Runner
from ottla.connect.tasks.sink.runner import SinkRunner
from ottla.testing import Kafka
from ottla.testing.brokers import broker
from tests.connect.connectors.sql.sink.test_sink import BY_KEY, event
from tests.connect.tasks.running import in_loop, runner, running, until
from tests.support.mariadb import MariaDb
from tests.support.postgres import Database
from tests.system.connectors.test_sql import sink_of

pytestmark = pytest.mark.needs("postgres", "mariadb-install-db")
USERS = "create table test (id int primary key, email varchar(9) unique, n int)"
STAFF = "create table test (id int primary key, boss int, foreign key (boss) references test (id))"
UPSERT = {"insert.mode": "upsert", "pk.mode": "record_value", "pk.fields": "id"}


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as started:
        yield started


@pytest.fixture(params=["database", "mariadb"])
def target(request: pytest.FixtureRequest) -> Any:
    return request.getfixturevalue(request.param)


def task_of(kafka: Kafka, target: Any, topics: str, more: dict[str, str]) -> Runner:
    keys = {"name": topics, "topics": topics, "value.converter": "JsonConverter"}
    keys = SqlSink.with_defaults(
        keys | {"value.converter.schemas.enable": "false"} | target.jdbc_keys() | more
    )
    return runner(kafka.bootstrap, SqlSink.from_properties(keys), keys, {"task.stuck.timeout.ms": "100"})


def with_dead_letters(kafka: Kafka) -> dict[str, str]:
    return {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": kafka.topic()}


async def skip_orphans(task: Runner, topic: str, offsets: Iterable[int]) -> None:
    """Skip each of these records as soon as the task shows that it waits."""
    assert isinstance(task, SinkRunner)
    for offset in offsets:
        place = TopicPartition(topic, 0), offset
        await until(lambda: place in [record[:2] for record in task.progress.waiting_records])  # noqa: B023
        task.replays.skip(*place)


def produce(kafka: Kafka, topic: str, *rows: object) -> None:
    kafka.produce(topic, *(json.dumps(row).encode() for row in rows))


@pytest.mark.parametrize("more", [{}, {"offsets.table": "offsets"}])
@in_loop
async def test_a_child_row_waits_for_its_parent_even_across_a_restart(
    kafka: Kafka, database: Database, more: dict[str, str]
) -> None:
    encounter = kafka.topic()
    patient = kafka.topic()
    database.execute(f"""
        create table "{patient}" (id int primary key);
        create table "{encounter}" (n serial, id int, patient int references "{patient}" initially deferred)
    """)
    produce(kafka, encounter, *({"id": at, "patient": parent} for at, parent in enumerate((1, 2, 1))))
    for parent, written in ((1, 2), (2, 3)):
        async with running(task_of(kafka, database, f"{encounter},{patient}", more)) as task:
            await until(lambda: "foreign key" in str(task.progress.last_error))
            produce(kafka, patient, {"id": parent})
            await until(lambda: task.progress.records == written)  # noqa: B023
    assert database.execute(f'select id from "{encounter}" order by n') == [(0,), (1,), (2,)]


@in_loop
async def test_a_row_finds_its_parent_in_a_later_batch(kafka: Kafka, database: Database) -> None:
    database.execute(STAFF)
    topic = kafka.topic()
    produce(kafka, topic, {"id": 0, "boss": 600}, *({"id": at} for at in range(1, 601)))
    async with running(task_of(kafka, database, topic, {"table.name.format": "test"})) as task:
        await until(lambda: task.progress.records == 601)
    assert database.execute("select count(*) from test") == [(601,)]


@in_loop
async def test_an_orphan_waits_until_it_is_skipped(kafka: Kafka, target: Any) -> None:
    target.execute(STAFF)
    topic = kafka.topic()
    produce(kafka, topic, {"id": 1, "boss": 9}, {"id": 2}, {"id": 3, "boss": 8}, {"id": 4})
    more = {"table.name.format": "test"} | with_dead_letters(kafka)
    async with running(task_of(kafka, target, topic, more)) as task:
        await skip_orphans(task, topic, (0, 2))
        await until(lambda: (task.progress.records, task.progress.failed_records) == (2, 2))
    assert target.execute("select id from test order by id") == [(2,), (4,)]


def add_topics(kafka: Kafka, database: Database) -> tuple[str, str]:
    """Create the topics and tables of patients and their visits. A patient can refer to a mother."""
    patient = kafka.topic()
    visit = kafka.topic()
    database.execute(f"""
        create table "{patient}" (id int primary key, up int references "{patient}");
        create table "{visit}" (id int primary key, up int references "{patient}")
    """)
    return patient, visit


@pytest.mark.parametrize("more", [{}, UPSERT], ids=["insert", "upsert"])
@in_loop
async def test_a_child_row_keeps_waiting_while_orphans_block_its_parent(
    kafka: Kafka, database: Database, monkeypatch: pytest.MonkeyPatch, more: dict[str, str]
) -> None:
    monkeypatch.setattr(sink_backlog, "_BYTES_MAX", 1)  # each queue is full
    patient, visit = add_topics(kafka, database)
    produce(kafka, patient, *({"id": at, "up": 9 if at < 4 else None} for at in range(5)))
    produce(kafka, visit, {"id": 1, "up": 4})
    more = more | with_dead_letters(kafka) | {"consumer.override.max.poll.records": "1"}
    async with running(task_of(kafka, database, f"{patient},{visit}", more)) as task:
        await skip_orphans(task, patient, range(4))
        await until(lambda: task.progress.records + task.progress.failed_records == 6)
    assert database.execute(f'select * from "{visit}"') == [(1, 4)]


@in_loop
async def test_a_child_row_keeps_waiting_while_an_invalid_row_blocks_its_parent(
    kafka: Kafka, database: Database
) -> None:
    patient, visit = add_topics(kafka, database)
    produce(kafka, patient, *({"id": at, "up": 9} for at in range(3)), {"id": "x"}, {"id": 4})
    produce(kafka, visit, {"id": 1, "up": 4})
    async with running(task_of(kafka, database, f"{patient},{visit}", with_dead_letters(kafka))) as task:
        await skip_orphans(task, patient, range(3))
        await until(lambda: task.progress.records + task.progress.failed_records == 6)
    assert database.execute(f'select * from "{visit}"') == [(1, 4)]


@in_loop
async def test_upserts_overtake_a_waiting_row_and_are_committed_with_it(
    kafka: Kafka, database: Database
) -> None:
    patient, visit = add_topics(kafka, database)
    produce(kafka, visit, {"id": 1, "up": 4}, {"id": 2})
    for parent, written in ((3, 2), (4, 3), (5, 1)):
        async with running(task_of(kafka, database, f"{patient},{visit}", UPSERT)) as task:
            await until(lambda: task.progress.last_error or parent == 5)  # noqa: B023
            produce(kafka, patient, {"id": parent})
            await until(lambda: task.progress.records >= written and task.progress.lag == (parent == 3))  # noqa: B023
        assert task.progress.records == written
    assert database.execute(f'select id from "{visit}" order by id') == [(1,), (2,)]


@pytest.mark.parametrize(("later", "rows"), [(None, []), ({"boss": None}, [(1, None)])])
def test_a_later_change_to_a_child_row_ends_its_wait(target: Any, later: object, rows: list[object]) -> None:
    target.execute(STAFF)
    with sink_of(target, **BY_KEY) as sink:
        sink.write({"boss": 9}, key={"id": 1})
        sink.write(later, key={"id": 1})
        sink.write({"boss": 2}, key={"id": 2})
    assert target.execute("select * from test order by id") == [*rows, (2, 2)]


def test_a_parent_delete_waits_for_the_child_delete(target: Any) -> None:
    target.execute(STAFF)
    target.execute("insert into test values (1, null), (2, 1)")
    with sink_of(target, **BY_KEY) as sink:
        for key in (1, 2):
            sink.write(event("d", None), None, key={"id": key})
    assert target.execute("select * from test") == []


@in_loop
async def test_a_truncate_event_on_a_multi_partition_topic_deletes_nothing(
    kafka: Kafka, database: Database
) -> None:
    database.execute(f"{STAFF}; insert into test values (1)")
    topic = kafka.topic(2)
    produce(kafka, topic, event("t", None))
    more = {"table.name.format": "test", "pk.mode": "record_key", "delete.enabled": "true"}
    async with running(task_of(kafka, database, topic, more | {"errors.tolerance": "all"})) as task:
        await until(lambda: "several partitions" in str(task.progress.last_error))
    assert database.execute("select id from test") == [(1,)]


def test_an_upsert_never_changes_a_row_with_another_key(target: Any) -> None:
    target.execute(USERS)
    with sink_of(target, insert_mode="upsert", pk_mode="record_value", pk_fields="id") as sink:
        sink.write({"id": 1, "email": "a", "n": 0}, {"id": 1, "email": "a", "n": 1})
        with pytest.raises(DataError, match="unique"):
            sink.write({"id": 2, "email": "a", "n": 2})
    assert target.execute("select * from test") == [(1, "a", 1)]


def test_an_upsert_needs_a_unique_index_on_its_key(target: Any) -> None:
    target.execute("create table test (serial_number serial primary key, id int, n int)")
    with sink_of(target, **BY_KEY) as sink, pytest.raises(ConnectError, match="unique"):
        sink.write({"n": 1}, {"n": 2}, key={"id": 1})


@pytest.mark.parametrize("release", [None, {"email": "b"}])
def test_changes_can_be_replayed_after_a_unique_value_has_moved(target: Any, release: object) -> None:
    target.execute(USERS)
    with sink_of(target, **BY_KEY) as sink:
        for _ in range(2):
            sink.write({"email": "a"}, key={"id": 1})
            sink.write(release, key={"id": 1})
            sink.write({"email": "a"}, key={"id": 2})
        sink.write({"n": 7}, key={"id": 2})
    assert target.execute("select * from test where email = 'a'") == [(2, "a", 7)]


def add_family(target: Any, on_delete: str) -> None:
    """Create the parents 1 and 2 in the table `test`, and a child of the first."""
    target.execute("create table test (id int primary key, n int)")
    target.execute(
        f"create table child (up int, foreign key (up) references test (id) on delete {on_delete})"
    )
    target.execute("insert into test values (1, 0), (2, 0)")
    target.execute("insert into child values (1)")


@pytest.mark.parametrize("on_delete", ["cascade", "set null"])
def test_a_late_delete_of_a_reinserted_parent_keeps_its_children(target: Any, on_delete: str) -> None:
    add_family(target, on_delete)
    with sink_of(target, **BY_KEY) as sink:
        sink.write(None, key={"id": 2})
        sink.write(None, key={"id": 1})
        sink.write({"n": 7}, key={"id": 1})
    assert target.execute("select * from test left join child on up = id") == [(1, 7, 1)]


def test_a_delete_does_not_cascade_into_another_mariadb_database(mariadb: MariaDb) -> None:
    other = mariadb.database()
    mariadb.execute("create table test (id int primary key, n int)", "insert into test values (1, 0)")
    key = f"foreign key (id) references {mariadb.name}.test (id) on delete cascade"
    other.execute(f"create table test (id int, {key})", "insert into test values (1)")
    with sink_of(mariadb, **BY_KEY) as sink:
        sink.write(None, key={"id": 1})
    assert other.execute("select id from test") == [(1,)]


def test_a_delete_cascades_into_an_explicitly_listed_table(target: Any) -> None:
    add_family(target, "cascade")
    with sink_of(target, **BY_KEY, delete_cascade_tables="child") as sink:
        sink.write(None, key={"id": 1})
    assert target.execute("select * from child") == []


@pytest.mark.parametrize("value", [None, event("t", None)])
def test_a_self_referencing_row_with_a_cascading_key_can_be_deleted(target: Any, value: object) -> None:
    target.execute(STAFF.replace("(id))", "(id) on delete cascade)"))
    target.execute("insert into test values (1, 1)")
    with sink_of(target, **BY_KEY) as sink:
        sink.write(value, key={"id": 1})
    assert target.execute("select * from test") == []


@pytest.mark.parametrize("on_delete", ["cascade", "restrict"])
@in_loop
async def test_a_late_truncate_event_waits_and_suggests_a_fix(
    kafka: Kafka, target: Any, on_delete: str
) -> None:
    add_family(target, on_delete)
    topic = kafka.topic()
    produce(kafka, topic, event("t", None))
    more = {"table.name.format": "test", "pk.mode": "record_key", "delete.enabled": "true"}
    async with running(task_of(kafka, target, topic, more)) as task:
        await until(lambda: "drop the" in str(task.progress.last_error))
    assert target.execute("select * from child") == [(1,)]
