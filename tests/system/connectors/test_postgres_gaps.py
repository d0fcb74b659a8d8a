"""Tests that the status reports what CDC is waiting for or can't repair. See also
`copies/test_migrations.py`."""

import asyncio
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from ottla.connect import SourceRecord
from ottla.connect.api.snapshot_source import SnapshotRequest
from ottla.connect.connectors.postgres import source as capturing
from ottla.testing import SourceDriver
from tests.support.postgres import Database, Postgres
from tests.support.waiting import wait_until
from tests.system.connectors.copies.links import request
from tests.system.connectors.test_postgres import capture, drop_slots, summary, wait_for_warning

pytestmark = pytest.mark.needs("postgres")
TABLES = """
    create table t (id int primary key, a text);
    insert into t values (1, 'Ada'), (2, 'Bo');
    create table marks (id serial primary key);
    create table signals (id serial primary key, type text, data text);
    create publication dbz_publication for table t, marks, signals with (publish_via_partition_root)
"""


@pytest.fixture(autouse=True)
def _without_slots(database: Database) -> Iterator[None]:
    yield
    drop_slots(database)


def source_of(database: Database) -> SourceDriver:
    database.execute(TABLES)
    return capture(database, signal_data_collection="public.signals", table_include_list="public.(t|marks)")


def drain(source: SourceDriver, database: Database) -> list[SourceRecord]:
    """Start a new task, which checks the catalog. Return the records up to a later change."""
    records: list[SourceRecord] = []
    source.restart()
    for _ in range(2):  # a snapshot follows the changes before it
        [(mark,)] = database.execute("insert into marks default values returning id")
        while not (records and records[-1].topic.endswith("marks") and records[-1].key == {"id": mark}):
            records += source.read(1)
    return [record for record in records if record.topic.endswith(".t")]


def test_the_status_names_a_transaction_that_delays_a_snapshot(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(capturing, "_PATIENCE_S", 0.1)
    with source_of(database) as source, ThreadPoolExecutor(1) as thread:
        source.read(2)
        with database.connect() as slow:
            slow.execute("insert into signals default values")
            request(source, "snapshot", "public.t")
            records = thread.submit(drain, source, database)
            wait_until(lambda: f"process {slow.info.backend_pid}." in (source.warning or ""))
        assert [record.value["after"]["id"] for record in records.result()] == [1, 2]
        assert source.warning is None


@pytest.mark.parametrize("column", ["id", "a"])
def test_invalid_utf_8_affects_only_its_own_row(postgres: Postgres, column: str) -> None:
    name = f"ascii_{column}"
    Database(postgres.port, "postgres").execute(
        f"create database {name} template template0 encoding 'SQL_ASCII' locale 'C'"
    )
    database = Database(postgres.port, name)
    latin = "convert_from('\\xf1', 'SQL_ASCII')"
    rows = "insert into t values (" + (f"'{{0}}' || {latin}, ''" if column == "id" else f"'{{0}}', {latin}")
    rows += "), ('{1}', convert_from('\\xc3b1', 'SQL_ASCII'))"
    database.execute(f"create table t (id text primary key, a text); {rows.format(1, 2)}")
    try:
        with capture(database, errors_tolerance="all") as source:
            records = source.read(1)
            database.execute(rows.format(3, 4))
            records += source.read(1)
        assert [record.value["after"] for record in records] == [{"id": id_, "a": "ñ"} for id_ in "24"]
        assert [f"{column} of db.public.t" in str(record.rejection) for record in source.failed_records] == [
            True
        ] * 2
    finally:
        drop_slots(database)


def test_the_status_warns_about_unmasked_values_when_a_mask_is_added_later(
    database: Database,
) -> None:
    with source_of(database) as source:
        source.read(2)
        source._properties["column.mask.with.2.chars"] = "public.t.a"
        assert drain(source, database) == []
        assert "clear" in (source.warning or "")


def test_snapshot_mode_always_rereads_rows_at_each_startup_without_losing_deletes(
    database: Database,
) -> None:
    database.execute(TABLES)
    with capture(database, snapshot_mode="always", table_include_list="public.(t|marks)") as source:
        assert summary(source.read(2)) == [("r", 1, "Ada"), ("r", 2, "Bo")]
        source.restart()
        database.execute("delete from t where id = 1")
        assert summary(source.read(3)) == [("d", 1, None), ("r", 2, "Bo")]
        assert summary(drain(source, database)) == [("r", 2, "Bo")]
        assert source.warning is None


def test_the_status_names_a_table_whose_deferrable_key_has_changed(database: Database) -> None:
    with source_of(database) as source:
        database.execute("alter table t drop constraint t_pkey, add primary key (id) deferrable")
        database.execute("alter table t replica identity full")
        source.read(2)
        database.execute("update t set a = 'Cy'")
        drain(source, database)
        assert not source.warning
        database.execute("update t set id = id + 1")
        drain(source, database)
        assert "public.t (its deferrable key" in (source.warning or "")


def test_a_warning_survives_snapshots_and_restarts_until_a_later_signal(database: Database) -> None:
    signal = """
        insert into signals (type, data) values ('execute-snapshot', '{"data-collections": ["public.t"]}')
    """
    with source_of(database) as source:
        source.read(2)
        database.execute(signal)
        database.execute("alter table t alter id type bigint using id + 10")
        for _ in range(2):
            drain(source, database)
            assert source.warning
        database.execute(signal)
        drain(source, database)
        assert source.warning is None


@pytest.mark.parametrize(("action", "rows"), [("dismiss", 0), ("snapshot", 2)])
def test_an_operator_request_clears_the_warning_for_its_table_and_is_applied_once(
    database: Database, action: str, rows: int
) -> None:
    with source_of(database) as source:
        source.read(2)
        drain(source, database)
        database.execute("alter table t add b int default 1; alter table marks add b int default 1")
        assert drain(source, database) == []
        request(source, action, "public.t")
        assert [len(drain(source, database)) for _ in range(2)] == [rows, 0]
        assert ["public.t" in str(source.warning), "public.marks" in str(source.warning)] == [False, True]


def test_dismissing_a_warning_does_not_trigger_a_snapshot_in_always_mode(database: Database) -> None:
    database.execute(TABLES)
    with capture(database, snapshot_mode="always", table_include_list="public.(t|marks)") as source:
        source.read(2)
        drain(source, database)
        request(source, "dismiss")
        assert drain(source, database) == []


def test_a_warning_for_a_table_removed_from_the_list_can_be_dismissed(database: Database) -> None:
    with source_of(database) as source:
        source.read(2)
        database.execute("drop table t")
        drain(source, database)
        source._properties["table.include.list"] = "public.marks"
        drain(source, database)
        assert "public.t (" in (source.warning or "")
        assert isinstance(source._source, capturing.PostgresSource)
        asyncio.run(source._source.check_request(SnapshotRequest("dismiss", ["public.t"])))
        request(source, "dismiss", "public.t")
        drain(source, database)
        assert source.warning is None


def test_adding_a_table_back_to_the_list_triggers_a_snapshot_and_a_warning(database: Database) -> None:
    database.execute(TABLES)
    with capture(database, publication_name="everything", table_include_list="public.(t|marks)") as source:
        source.read(2)
        source._properties["table.include.list"] = "public.marks"
        drain(source, database)
        database.execute("delete from t where id = 1")
        drain(source, database)
        assert not source.warning
        source._properties["table.include.list"] = "public.(t|marks)"
        assert summary(drain(source, database)) == [("r", 2, "Bo")]
        assert "public.t (it was not captured for a while" in (source.warning or "")


def test_the_status_shows_a_snapshot_while_it_runs(database: Database) -> None:
    database.execute("create table t as select generate_series(1, 5) id; alter table t add primary key (id)")
    database.execute("analyze t")
    with capture(database, max_batch_size=3) as source:
        source.read(1)
        assert source.activity == "A snapshot is reading table 1 of 1, public.t: 2 of about 5 rows so far."
        source.read()
        assert source.activity is None


def test_publishing_a_table_late_triggers_a_snapshot_and_a_warning(database: Database) -> None:
    database.execute("create table marks (id serial primary key)")
    with capture(database, publication_autocreate_mode="filtered") as source:
        drain(source, database)
        database.execute("create table t (id int primary key); insert into t values (1)")
        assert summary(drain(source, database)) == [("r", 1)]
        assert "public.t (it has joined the publication late, so earlier events" in (source.warning or "")


@pytest.mark.parametrize("is_at_start", [True, False])
@pytest.mark.parametrize(
    "obstacle",
    [
        "",
        "alter publication dbz_publication add table t",
        "alter table t enable row level security; grant select on t to public;"
        "alter publication dbz_publication add table t",
        "alter table t set unlogged",
    ],
    ids=["not owned", "not readable", "with row security", "unlogged"],
)
def test_other_tables_continue_while_one_is_broken_and_the_suggested_sql_fixes_it(
    database: Database, obstacle: str, is_at_start: bool
) -> None:
    user = f"{database.name}_user"
    table = f"create table t (id int primary key); insert into t values (1); {obstacle}"
    database.execute(f"""
        create user {user} replication password 'p';
        create table marks (id serial primary key); grant select on marks to {user};
        create publication dbz_publication for table marks; {table if is_at_start else ""}
    """)
    keys = {"database_user": user, "database_password": "p", "table_include_list": "public.(t|marks)"}
    with capture(database, publication_autocreate_mode="filtered", **keys) as source:
        records = drain(source, database)
        if not is_at_start:
            database.execute(table)
            records += drain(source, database)
        assert records == []
        while found := re.search(r"public\.t .*?[Rr]un: ([^`]*?;)( These tables|$)", source.warning or ""):
            database.execute(found[1])
            records += drain(source, database)
        assert summary(records) == [("r", 1)]


def test_a_locked_table_does_not_delay_other_tables(database: Database) -> None:
    with source_of(database) as source, database.connect() as slow:
        source.read(2)
        database.execute("alter table t alter a set default 'x'; insert into t values (3)")
        slow.execute("lock table t")
        request(source, "snapshot", "public.t")
        assert summary(drain(source, database)) == [("c", 3, "x")]
        wait_for_warning(source, "The snapshot of public.t is waiting. Another transaction has locked")
