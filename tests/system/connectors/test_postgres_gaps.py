"""After each statement that changes a table, the copy equals its source, or the status names the table."""

from collections.abc import Iterator
from typing import Any

import pytest

from ottla.connect import SourceRecord
from ottla.testing import SourceDriver
from tests.support.postgres import Database, Postgres
from tests.system.connectors.test_postgres import capture, drop_slots

pytestmark = pytest.mark.needs("postgres")
TABLES = """
    create table t (id int primary key, a text) {};
    insert into t values (1, 'Ada'), (2, 'Bo');
    create table marks (id serial primary key);
    create table signals (id serial primary key, type text, data text);
    create publication dbz_publication for table t, marks, signals with (publish_via_partition_root)
"""
PARTITIONS = """
    partition by range (id);
    create table one partition of t for values from (1) to (2);
    create table two partition of t for values from (2) to (3)
"""
PUBLICATION = "alter publication dbz_publication"
LOAD = "create table three (like t); insert into three values (3, 'Cy');"
ATTACH = "alter table t attach partition three for values from (3) to (4)"
REPAIRED = [
    ("", "alter table t add b int default 1"),
    ("", "alter table t alter a type text using upper(a)"),
    ("", "alter table t rename a to b"),
    ("", "alter table t alter a set not null, alter a set storage plain, set (fillfactor = 50)"),
    ("", "cluster t using t_pkey"),
    (PARTITIONS, LOAD + ATTACH),
    (
        PARTITIONS,
        "create table three partition of t for values from (3) to (4); insert into t values (3, 'Cy')",
    ),
    (PARTITIONS, "alter table t alter a type text using upper(a)"),
]
"""The copy must be right. A needless warning is allowed."""
WITH_WARNING = [
    ("", "alter table t alter id type bigint using id + 10"),
    ("", "alter table t rename id to number"),
    ("", "alter table t drop constraint t_pkey, add primary key (a)"),
    ("", "alter table t add b text generated always as (upper(a)) stored"),
    ("", "alter table t rename to u"),
    ("", "truncate t"),
    ("", "drop table t"),
    ("", f"drop table t; create table t (id int primary key); {PUBLICATION} add table t"),
    ("", f"{PUBLICATION} drop table t"),
    ("", f"{PUBLICATION} set table t where (id > 1), marks, signals"),
    (
        "",
        f"{PUBLICATION} drop table t; delete from t; {PUBLICATION} add table t",
    ),
    ("", f"{PUBLICATION} set (publish = 'insert'); delete from t"),
    (PARTITIONS, "alter table t detach partition two"),
    (PARTITIONS, "drop table one"),
    (PARTITIONS, "truncate two"),
]


@pytest.fixture(autouse=True)
def _without_slots(database: Database) -> Iterator[None]:
    yield
    drop_slots(database)


def source_of(database: Database, parts: str = "") -> SourceDriver:
    database.execute(TABLES.format(parts))
    return capture(database, signal_data_collection="public.signals", table_include_list="public.(t|u|marks)")


def drain(source: SourceDriver, database: Database) -> list[SourceRecord]:
    """Start a new task, which checks the catalog. Return the records up to a later change."""
    records: list[SourceRecord] = []
    source.restart()
    for _ in range(2):  # a snapshot follows the changes before it
        [(mark,)] = database.execute("insert into marks default values returning id")
        while not (records and records[-1].topic.endswith("marks") and records[-1].key == {"id": mark}):
            records += source.read(1)
    return [record for record in records if record.topic.endswith(".t")]


@pytest.mark.parametrize(("parts", "statement"), REPAIRED)
def test_the_copy_equals_its_source(database: Database, parts: str, statement: str) -> None:
    with source_of(database, parts) as source:
        records = source.read(2)
        database.execute(statement)
        records += drain(source, database)
        copy: dict[int, Any] = {record.key["id"]: tuple(record.value["after"].values()) for record in records}
        assert sorted(copy.values()) == database.execute("select * from t order by id")
        assert source.warning is None or parts


@pytest.mark.parametrize(("parts", "statement"), WITH_WARNING)
def test_the_status_names_the_table(database: Database, parts: str, statement: str) -> None:
    with source_of(database, parts) as source:
        source.read(2)
        database.execute(statement)
        drain(source, database)
        assert "public.t " in (source.warning or "")


@pytest.mark.parametrize("column", ["id", "a"])
def test_a_byte_that_is_not_utf_8_makes_only_its_row_invalid(postgres: Postgres, column: str) -> None:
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


def test_a_later_mask_is_applied_to_the_rows_and_the_status_names_the_clear_values(
    database: Database,
) -> None:
    with source_of(database) as source:
        source.read(2)
        source._properties["column.mask.with.2.chars"] = "public.t.a"
        assert [record.value["after"]["a"] for record in drain(source, database)] == ["**", "**"]
        assert "clear" in (source.warning or "")


def test_a_warning_outlasts_snapshots_and_restarts_until_a_later_signal(database: Database) -> None:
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
