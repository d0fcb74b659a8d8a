"""Tests for PostgreSQL change data capture (CDC), without a worker."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, closing, suppress
from pathlib import Path
from typing import Any

import psycopg
import pytest

from ottla.connect import ConnectError, Retry, SourceRecord
from ottla.connect.connectors.postgres import source as capturing
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database import replication
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.postgres.database.slot import Retention
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.inventory.review import review_tables
from ottla.connect.connectors.postgres.source import PostgresSource
from ottla.connect.connectors.sql.database import hang_detector
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.testing import SinkDriver, SourceDriver
from tests.support.certificates import create_certificates
from tests.support.postgres import Database, Postgres, frozen
from tests.support.waiting import wait_until
from tests.system.connectors.copies.links import InDrivers

pytestmark = pytest.mark.needs("postgres")
BEDS = "create table beds (id int primary key, bpm int)"
DROP_SLOTS = (
    "select pg_drop_replication_slot(slot_name) from pg_replication_slots where database = current_database()"
)


def drop_slots(database: Database) -> None:
    def attempt() -> bool:
        with suppress(psycopg.errors.ObjectInUse, psycopg.errors.UndefinedObject):
            database.execute(DROP_SLOTS)
            return True
        return False

    wait_until(attempt)


@pytest.fixture(autouse=True)
def _without_slots(database: Database) -> Iterator[None]:
    yield
    drop_slots(database)


def capture(database: Database, **keys: object) -> SourceDriver:
    config = {"topic.prefix": "db", "slot.name": database.name, "status.update.interval.ms": 20}
    config |= {**database.capture_keys(), **{key.replace("_", "."): value for key, value in keys.items()}}
    if any(key.startswith("column.") for key in config):
        config.setdefault("table.include.list", "public.(t|beds|people|rest|child|grandchild|old|new)")
    return SourceDriver(PostgresSource, config, timeout_ms=60_000)


def streaming(database: Database, **keys: object) -> SourceDriver:
    source = capture(database, **keys)
    assert source.read() == []
    return source


def wait_for_warning(source: SourceDriver, text: str) -> None:
    """Wait until the warning has a text. No record may arrive before."""

    def has_text() -> bool:
        assert source.read() == []
        return text in (source.warning or "")

    wait_until(has_text, details=lambda: str(source.warning))


def summary(records: list[SourceRecord]) -> list[tuple[Any, ...]]:
    events = [each.value for each in records if each.value]
    return [(each["op"], *(each["after"] or each["before"]).values()) for each in events]


def test_a_masked_value_never_appears_in_rows_keys_headers_or_schemas(database: Database) -> None:
    database.execute(
        "create table people (id text primary key, name text not null default 'Ada', tags text[]);"
        "alter table people replica identity full; insert into people values ('Ada1', 'Ada', '{Ada}')"
    )
    masks = {"column.mask.hash.v2.MD5.with.salt.s": ".*id", "column.mask.with.2.chars": ".*name, .*tags"}
    with capture(database, **masks) as source:
        records = source.read(1)
        database.execute("update people set id = 'Ada2'")
        records += source.read(3)
    assert summary(records)[0] == ("r", records[0].key["id"], "**", "**")
    assert "Ada" not in repr(
        [(record.key, record.value, record.headers, record.value_schema) for record in records]
    )


def test_a_masked_key_never_appears_in_an_offset(database: Database) -> None:
    database.execute("create table t (id text primary key); insert into t values ('Ada-1'), ('Ada-2')")
    with capture(database, **{"column.mask.hash.MD5.with.salt.s": ".*id"}) as source:
        (first,) = source.read(1)
        assert "Ada-" not in repr(first.source_offset)
        source.restart()
        database.execute("delete from t where id = 'Ada-1'")
        assert [op for op, _ in summary(source.read(3))] == ["d", "r"]


def test_partitions_inherit_masks_and_exclusions(database: Database) -> None:
    database.execute("""
        create table t (id int primary key, a text, b text) partition by range (id);
        create table rest partition of t default; insert into t values (1, 'Ada', 'Ada')
    """)
    with capture(database, column_mask_with_2_chars="public.t.a", column_exclude_list="public.t.b") as source:
        assert summary(source.read(1)) == [("r", 1, "**")]
        database.execute("alter table t rename a to c; insert into t values (2, 'Ada')")
        with pytest.raises(ConnectError, match=r"column public\.t\.a was renamed"):
            source.read(1)
        source._properties["column.mask.with.2.chars"] = "public.t.(a|c)"
        source.restart()
        assert summary(source.read(1)) == [("c", 2, "**")]


def test_a_child_table_inherits_masks_and_exclusions(database: Database) -> None:
    database.execute("""
        create table t (id int, a text, b text); create table child () inherits (t);
        create table grandchild () inherits (child); insert into grandchild values (1, 'Ada', 'Ada')
    """)
    with capture(database, column_mask_with_2_chars="public.t.a", column_exclude_list="public.t.b") as source:
        assert summary(source.read(1)) == [("r", 1, "**")]


@pytest.mark.parametrize(
    "columns", [{"column.exclude.list": "public.t.b"}, {"column.include.list": "public.t.(id|a)"}]
)
@pytest.mark.parametrize(
    "retention",
    [
        "insert into old values (1, 'Ada', 'Ada'); drop table old",
        "alter table t detach partition old; insert into old values (1, 'Ada', 'Ada')",
        """
        create table new partition of t for values in (1);
        insert into t values (1, 'Ada', 'Ada'); drop table new
        """,
        "insert into t values (1, 'Ada', 'Ada'); drop table t",
        "create table new (like t including all); insert into new values (1, 'Ada', 'Ada')",
    ],
    ids=["dropped", "detached", "created and dropped", "dropped with its parent", "not yet attached"],
)
def test_a_former_or_future_partition_uses_its_parent_table_settings(
    database: Database, columns: dict[str, str], retention: str
) -> None:
    database.execute("""
        create table t (id int primary key, a text, b text) partition by list (id);
        create table old partition of t default
    """)
    mode = {"publication_autocreate_mode": "all_tables"}  # it also sends the first changes of a new table
    with streaming(database, column_mask_with_2_chars="public.t.a", **mode, **columns) as source:
        source.restart()
        database.execute(retention)
        assert summary(source.read(1)) == [("c", 1, "**")]


@pytest.mark.parametrize(
    ("rename", "new_name"),
    [("rename bpm to pulse", "public.beds.pulse"), ("rename to cots", "public.cots.bpm")],
)
def test_a_mask_on_a_renamed_column_needs_both_names_until_the_backlog_is_read(
    database: Database, rename: str, new_name: str
) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 60)")
    with capture(database, column_mask_with_2_chars="public.beds.bpm") as source:
        progress = CaptureProgress.of(source.read(1)[0].source_offset or {})
    database.execute(f"insert into beds values (2, 60); alter table beds {rename}")

    async def start(columns: str) -> str:
        keys = {
            "topic.prefix": "db",
            "table.include.list": "public.(beds|cots)",
            "column.mask.with.2.chars": columns,
        }
        config = CaptureConfig.from_properties(database.capture_keys() | keys)
        async with aclosing(await Session.connect(config.libpq_options())) as session:
            return " ".join((await review_tables(session, config, progress)).refusals.values())

    assert "needs both names" in asyncio.run(start(new_name))
    assert asyncio.run(start(f"public.beds.bpm,{new_name}")) == ""


@pytest.mark.parametrize("setting", ["column.exclude.list", "column.mask.with.2.chars"])
@pytest.mark.parametrize("is_added_later", [False, True])
def test_a_misspelt_mask_fails_the_task_before_a_row_is_read(
    database: Database, setting: str, *, is_added_later: bool
) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 60)")
    misspelt = {setting: "public.beds.bmp"}
    with capture(
        database, table_include_list="public.beds", **({} if is_added_later else misspelt)
    ) as source:
        if is_added_later:
            source.read(1)
            database.execute("insert into beds values (2, 60)")
            source._properties |= misspelt
            source.restart()
        with pytest.raises(ConnectError, match=r"public\.beds\.bmp would hide nothing.*\(old\|new\)"):
            source.read(1)


PATIENTS = """
    create table patients (id int primary key, name text, phone text, ssn text);
    insert into patients values (1, 'Ada', '555', '7')
"""


@pytest.mark.parametrize(
    ("setting", "patterns", "error"),
    [
        ("column_mask_with_2_chars", "public.patients.(name|phoen|ssn)", "lists phoen, which"),
        ("column_exclude_list", r"public\.patients\.(?:name|phone|snn)$", "lists snn, which"),
        ("column_include_list", "public.patients.(id|name|phoen)", "lists phoen, which"),
        ("column_include_list", "public.patients.id,public.patients.nmae", "nmae matches no column"),
    ],
)
def test_a_misspelt_name_among_correct_ones_fails_the_task(
    database: Database, setting: str, patterns: str, error: str
) -> None:
    database.execute(PATIENTS)
    with (
        pytest.raises(ConnectError, match=error),
        capture(database, table_include_list="public.patients", **{setting: patterns}) as source,
    ):
        source.read(1)


@pytest.mark.parametrize(
    "setting",
    [
        "column.mask.with.2.chars",
        "column.mask.hash.v2.MD5.with.salt.s",
        "column.truncate.to.1.chars",
        "column.exclude.list",
    ],
)
def test_a_typo_that_looks_like_a_rename_stops_even_a_tolerant_task(database: Database, setting: str) -> None:
    database.execute(PATIENTS)
    keys = {setting: "public.patients.(name|phoen)", "errors.tolerance": "all"}
    with capture(database, table_include_list="public.patients", **keys) as source:
        with pytest.raises(ConnectError, match=r"public\.patients\.phone would be published"):
            source.read(1)
        assert source.failed_records == []


def test_a_name_may_resemble_a_column_that_another_setting_hides(database: Database) -> None:
    database.execute(PATIENTS)
    keys = {"column_mask_with_2_chars": "public.patients.(name|phones)", "column_exclude_list": ".*phone"}
    with capture(database, table_include_list="public.patients", **keys) as source:
        assert summary(source.read(1)) == [("r", 1, "**", "7")]


@pytest.mark.parametrize(
    ("setting", "pattern"),
    [("table_exclude_list", "public.(beds|pateints)"), ("schema_exclude_list", "(hr|pubilc)")],
)
def test_a_typo_in_a_list_of_excluded_tables_or_schemas_fails_the_task(
    database: Database, setting: str, pattern: str
) -> None:
    database.execute(f"{PATIENTS}; {BEDS}; create schema hr")
    with capture(database, **{setting: pattern}) as source, pytest.raises(ConnectError, match="Did you mean"):
        source.read(1)


def test_a_list_of_names_may_plan_a_rename_and_lose_a_column(database: Database) -> None:
    database.execute(PATIENTS)
    keys = {
        "column_mask_with_2_chars": "public.patients.(name|full_name),public.patients.(id_card|ssn)",
        "column_include_list": "public.patients.(id|name|ssn),public.patients.phone",
    }
    with capture(database, table_include_list="public.patients", **keys) as source:
        source.read(1)
        database.execute("alter table patients drop ssn, drop phone; insert into patients values (2)")
        source.read(1)
        source.restart()
        database.execute("insert into patients values (3)")
        assert source.read(1)[0].value["after"] == {"id": 3, "name": "**"}


def test_a_mask_that_has_matched_once_may_lose_its_table(database: Database) -> None:
    database.execute(f"{BEDS}; create table notes (id int primary key, note text)")
    database.execute("insert into beds values (1, 60)")
    keys = {"table_include_list": "public.(beds|notes)", "column_mask_with_2_chars": "public.notes.note"}
    with capture(database, **keys) as source:
        source.read(1)
        database.execute("drop table notes; insert into beds values (2, 60)")
        source.read(1)
        source.restart()
        database.execute("insert into beds values (3, 60)")
        assert source.read(1)[0].key == {"id": 3}


@pytest.mark.parametrize("pattern", ["bpm", "beds.bpm", "db.public.beds.bpm"])
def test_a_mask_with_a_malformed_column_name_fails_the_task(database: Database, pattern: str) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 60)")
    with (
        pytest.raises(ConnectError, match=r"Write public\.beds\.bpm"),
        capture(database, column_mask_with_2_chars=pattern) as source,
    ):
        source.read(1)


def test_field_names_are_adjusted_for_avro(database: Database) -> None:
    database.execute('create table t ("1st" int primary key, "año x" text); insert into t values (1, 2)')
    with capture(database, field_name_adjustment_mode="avro", column_mask_with_1_chars=".*año x") as source:
        (record,) = source.read(1)
        assert (record.key, record.value["after"]) == ({"_1st": 1}, {"_1st": 1, "a_o_x": "*"})
        database.execute("alter table t add a_o_x int; insert into t values (2)")
        with pytest.raises(ConnectError, match="same field name"):
            source.read(1)


def test_a_mask_that_would_give_all_rows_the_same_key_is_rejected(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 60)")
    with (
        capture(database, column_mask_with_2_chars=".*id") as source,
        pytest.raises(ConnectError, match="must be unique"),
    ):
        source.read(1)


def test_a_transaction_that_is_open_at_startup_appears_once(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 60), (2, 60)")
    with capture(database, max_batch_size=1) as source, database.connect() as slow:
        first = source.read(1)
        slow.execute("update beds set bpm = 70 where id = 2")
        first += source.read(1)
        slow.commit()
        assert summary(first + source.read(1)) == [("r", 1, 60), ("r", 2, 60), ("u", 2, 70)]


def test_an_interrupted_snapshot_resumes_without_gaps_or_duplicates(database: Database) -> None:
    database.execute("""
        create table a (name text primary key, n int); insert into a values ('z', 0);
        create table b (name text collate "und-x-icu" primary key, n int);
        insert into b values ('a', 0), ('B''', 0), ('c', 0), ('D', 0), ('e', 0);
        create table c (name text primary key, n int); insert into c values ('y', 0)
    """)
    with capture(database) as source:
        assert summary(source.read(3)) == [("r", "z", 0), ("r", "a", 0), ("r", "B'", 0)]
        source.restart()
        database.execute("""
            update a set n = 1; update c set n = 1; update b set n = 1 where name in ('a', 'D');
            delete from b where name = 'c';
            update b set name = 'f' where name like 'B%'; update b set name = 'A' where name = 'e'
        """)
        caught_up = [("u", "z", 1), ("u", "a", 1), ("d", "c", None), ("d", "B'", None)]
        caught_up += [("d", "e", None), ("c", "A", 0)]
        assert summary(source.read(12)) == [*caught_up, ("r", "D", 1), ("r", "f", 0), ("r", "y", 1)]
        source.restart()
        database.execute("update c set n = 2")
        assert summary(source.read(1)) == [("u", "y", 2)]


def test_a_resumed_snapshot_does_not_duplicate_rows_in_a_keyless_table(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0); create table notes as select 1 n")
    with capture(database) as source:
        source.read(1)
        source.restart()
        database.execute("insert into notes values (2)")
        assert summary(source.read(2)) == [("r", 1), ("r", 2)]


def test_an_insert_is_sent_if_the_snapshot_cannot_look_up_its_key(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0), (2, 0)")
    with capture(database) as source:
        source.read(1)
        source.restart()
        database.execute("insert into beds values (3, 0); alter table beds rename id to bed")
        assert summary(source.read(3)) == [("c", 3, 0), ("r", 2, 0), ("r", 3, 0)]


def test_a_connector_without_an_offset_warns_if_its_slot_was_used_before(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database) as first:
        assert first.warning is None
    with capture(database) as second:
        wait_for_warning(second, "may repeat events")


def test_a_restart_inside_a_transaction_resumes_at_the_next_change(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        with database.connect() as connection, connection.cursor().copy("copy beds from stdin") as copy:
            copy.write("1\t0\n2\t0\n3\t0\n")  # these changes have the same LSN
        database.execute("insert into beds values (4, 0)")
        for bed in (1, 2, 3, 4):
            assert summary(source.read(1)) == [("c", bed, 0)]
            source.restart()


def test_old_changes_keep_the_columns_they_were_written_with(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        source.restart()
        database.execute("""
            create table gone (id int primary key); insert into gone values (9); drop table gone;
            insert into beds values (1, null); update beds set bpm = 5;
            alter table beds alter bpm set not null, alter bpm type text, add note text;
            alter table beds rename to places; insert into places values (2, 'x', 'y')
        """)
        records = source.read(4)
    assert summary(records) == [("c", 9), ("c", 1, None), ("u", 1, 5), ("c", 2, "x", "y")]
    assert (records[0].key, records[-1].topic) == ({"id": 9}, "db.public.places")


def test_the_slot_advances_while_its_tables_are_idle(database: Database, postgres: Postgres) -> None:
    database.execute(BEDS)
    with streaming(database, slot_retention_ms=0) as source:
        postgres.database().execute("create table other as select 1")
        ((end,),) = database.execute("select pg_current_wal_lsn()")
        query = "select confirmed_flush_lsn >= %s from pg_replication_slots where slot_name = %s"
        wait_until(lambda: source.read() == [] and database.execute(query, end, database.name)[0][0])


def test_the_slot_releases_an_offset_only_when_a_much_later_one_is_stored() -> None:
    retention = Retention(60)
    stored = [(1, 0), (2, 30), (3, 70), (3, 999), (4, 999)]
    assert [retention.released_lsn(lsn, now_ms) for lsn, now_ms in stored] == [0, 0, 1, 1, 3]


@pytest.mark.parametrize(("keeps_all", "released_lsn"), [(False, 7), (True, 0)])
def test_the_slot_advances_early_near_the_wal_limit_unless_it_must_keep_everything(
    keeps_all: bool, released_lsn: int
) -> None:
    retention = Retention(60)
    retention.released_lsn(7, 0)
    retention.is_near_limit = True
    retention.keeps_all = keeps_all
    assert retention.released_lsn(7, 1) == released_lsn


def test_a_failover_slot_needs_version_17(database: Database) -> None:
    slots = "select to_jsonb(s) -> 'failover' from pg_replication_slots s where database = current_database()"
    with capture(database, slot_failover="true") as source:
        if int(database.execute("show server_version_num")[0][0]) >= 170_000:
            source.read()
            assert database.execute(slots) == [(True,)]
        else:
            with pytest.raises(ConnectError, match="needs PostgreSQL 17"):
                source.read()
            assert database.execute(slots) == []


def test_a_heartbeat_is_not_mistaken_for_the_first_record_that_a_task_is_waiting_for(
    database: Database,
) -> None:
    database.execute(BEDS)
    with capture(database, heartbeat_interval_ms=600_000) as source:
        assert source.read() == []


def test_an_idle_database_produces_heartbeats(database: Database) -> None:
    with capture(database, heartbeat_interval_ms=300) as source:
        assert {record.topic for record in source.read(2)} == {"__debezium-heartbeat.db"}


def test_a_delete_lost_in_a_kafka_restore_is_read_again(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        database.execute("insert into beds values (1, 0)")
        (restored,) = source.read(1)
        database.execute("delete from beds")
        lost = summary(source.read(2))
        ((now,),) = database.execute("select now() + '0.1 s'")
        has_replied = "select from pg_stat_replication where reply_time > %s"
        wait_until(
            lambda: source.read() == [] and database.execute(f"select exists({has_replied})", now)[0][0]
        )
        source.restart()
        asyncio.run(source.advance({"server": "db"}, restored.source_offset))
        assert summary(source.read(2)) == lost


def test_restoring_to_a_point_mid_snapshot_does_not_lose_deletes_for_already_copied_rows(
    database: Database,
) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0), (2, 0), (3, 0)")
    with capture(database) as source:
        restored, *_ = source.read(3)
        source.restart()
        database.execute("delete from beds where id = 2; insert into beds values (4, 0)")
        asyncio.run(source.advance({"server": "db"}, restored.source_offset))
        assert summary(source.read(2))[0] == ("d", 2, None)


def test_capture_resumes_after_a_database_crash(database: Database, postgres: Postgres) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        database.execute("insert into beds values (1, 0)")
        source.read(1)
        postgres.kill()
        postgres.start()
        database.execute("insert into beds values (2, 0)")
        assert summary(source.read(1)) == [("c", 2, 0)]


def test_capture_does_not_delay_shutdown_when_offsets_have_not_been_stored_yet(
    database: Database, postgres: Postgres
) -> None:
    database.execute(BEDS)
    with streaming(database) as source, ThreadPoolExecutor(1) as thread:
        database.execute("insert into beds values (1, 0)")
        source.stored_offset = lambda partition: None  # type: ignore[method-assign]
        source.read(1)
        stopped = thread.submit(postgres.stop)
        wait_until(lambda: source.read() == [] and stopped.done())
        stopped.result()
        postgres.start()


def test_all_connectors_check_the_certificate(database: Database, postgres: Postgres, tmp_path: Path) -> None:
    certificates = create_certificates(tmp_path)
    postgres.enable_tls(certificates.server)
    url = f"{database.jdbc_keys()['connection.url']}?ssl=true"
    keys = database.jdbc_keys() | {"auto.create": "true"}
    with pytest.raises(ConnectError, match="certificate"):
        SinkDriver(SqlSink, keys | {"connection.url": url}, timeout_ms=60_000)
    keys["connection.url"] = f"{url}&sslrootcert={certificates.authority}"
    with SinkDriver(SqlSink, keys, timeout_ms=60_000) as sink:
        sink.write({"name": "a"})
    with (
        capture(database, database_sslmode="verify-full") as source,
        pytest.raises(ConnectError, match="certificate"),
    ):
        source.read(1)
    with capture(
        database, database_sslmode="verify-full", database_sslrootcert=certificates.authority
    ) as source:
        assert summary(source.read(1)) == [("r", "a")]


@pytest.mark.parametrize("is_created_again", [False, True])
def test_a_gap_in_the_changes_fails_the_task(database: Database, is_created_again: bool) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0)")
    with capture(database) as source:
        source.read(1)
        source.restart()
        drop_slots(database)
        database.execute("delete from beds")
        if is_created_again:
            database.execute("select pg_create_logical_replication_slot(%s, 'pgoutput')", database.name)
        advice = "keep the slot" if is_created_again else "To start over"
        with pytest.raises(ConnectError, match=rf"{advice}.* sinks have no lag, and empty"):
            source.read(1)


def test_a_slot_that_is_ahead_of_the_offset_still_delivers_its_events(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        source.restart()
        database.execute("insert into beds values (1, 0); delete from beds")
        asyncio.run(source.advance({"server": "db"}, {"position": 1}))
        with pytest.raises(ConnectError, match="keep the slot, and delete the offsets"):
            source.read(1)
        asyncio.run(source.advance({"server": "db"}, None))
        assert summary(source.read(1)) == [("c", 1, 0)]


def test_a_restricted_user_captures_the_published_rows_and_columns(database: Database) -> None:
    database.execute("""
        create table beds (
            id int primary key, bpm int, name text, twice int generated always as (id * 2) stored
        );
        insert into beds values (1, 0, 'x'), (2, 0, 'x');
        create publication few for table beds (id, bpm) where (id > 1);
        create user replicator replication password 'p'; grant select on beds to replicator
    """)
    keys = {"database_user": "replicator", "database_password": "p", "publication_name": "few"}
    with capture(database, **keys) as source:
        first = source.read(1)
        database.execute("update beds set bpm = 1")
        assert summary(first + source.read(1)) == [("r", 2, 0), ("u", 2, 1)]


def test_a_partitioned_table_can_map_to_a_single_topic(database: Database) -> None:
    database.execute(f"{BEDS} partition by range (id); create table part partition of beds default")
    database.execute("insert into beds values (1, 0)")
    with capture(database, publish_via_partition_root=True) as source:
        records = source.read(1)
        database.execute("insert into beds values (2, 0)")
        topics = [each.topic for each in records + source.read(1)]
    assert topics == ["db.public.beds", "db.public.beds"]


def test_an_unrepresentable_value_affects_only_its_own_change(database: Database) -> None:
    database.execute("create table doses (id int primary key, mg numeric(4,1), grid int[])")
    with streaming(database, errors_tolerance="all") as source:
        database.execute("insert into doses values (1, 'NaN', null), (2, 1, '{{1}}'), (3, null, null)")
        assert (summary(source.read(1)), len(source.failed_records)) == ([("c", 3, None, None)], 2)


def test_a_connector_never_removes_tables_from_a_shared_publication(database: Database) -> None:
    database.execute(f"{BEDS}; create table wards (id int primary key)")
    mode = {"publication_autocreate_mode": "filtered"}
    with (
        streaming(database, table_include_list="public.beds", **mode),
        streaming(database, table_include_list="public.wards", slot_name=f"{database.name}_b", **mode),
    ):
        published = database.execute("select tablename from pg_publication_tables order by 1")
    assert published == [("beds",), ("wards",)]


def test_a_delete_never_carries_the_key_of_another_row(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database, message_key_columns="public.beds:bpm") as source:
        database.execute("insert into beds values (1, 5); update beds set id = 2; delete from beds")
        records = source.read(3)
    assert [(each.key, each.value["op"]) for each in records] == [
        ({"bpm": 5}, "c"),
        ({"bpm": 5}, "u"),
        (None, "d"),
    ]


def test_a_default_is_rounded_to_the_column_scale(database: Database) -> None:
    database.execute("create table t (n numeric(5, 2) not null default 1.235); insert into t default values")
    with capture(database) as source:
        (record,) = source.read(1)
    assert record.value_schema is not None
    assert record.value_schema.fields["after"].fields["n"].default == record.value["after"]["n"]


def test_the_status_names_a_partitioned_table_whose_rows_are_not_captured(database: Database) -> None:
    database.execute(f"{BEDS} partition by range (id); create table rest partition of beds default")
    with streaming(database, table_include_list="public.beds") as source:
        assert "SET (publish_via_partition_root)" in (source.warning or "")


def test_a_task_waiting_for_kafka_does_not_block_server_shutdown(
    database: Database, postgres: Postgres, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Blocked(PostgresSource):
        async def poll(self) -> list[SourceRecord]:
            records = await super().poll()
            if ("c", 1, 0) in summary(records):
                monkeypatch.setattr(replication, "_UNREAD_MS_MAX", 0)
                database.execute("insert into beds values (2, 0)")
                await asyncio.to_thread(postgres.stop)
                monkeypatch.undo()
                postgres.start()
            return records

    database.execute(BEDS)
    keys = {"topic.prefix": "db", "status.update.interval.ms": 20, **database.capture_keys()}
    with SourceDriver(Blocked, keys, timeout_ms=60_000) as source:
        assert source.read() == []
        database.execute("insert into beds values (1, 0)")
        assert summary(source.read(2)) == [("c", 1, 0), ("c", 2, 0)]


def test_a_dropped_publication_counts_as_a_gap(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        source.restart()
        database.execute("drop publication dbz_publication")
        with pytest.raises(ConnectError, match=r"publication .* To start over"):
            source.read()


def test_a_recreated_table_rejoins_a_filtered_publication_without_a_snapshot(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS", 0)
    database.execute(BEDS)
    with streaming(database, publication_autocreate_mode="filtered") as source:
        database.execute(f"drop table beds; {BEDS}; insert into beds values (7, 0)")
        wait_for_warning(source, "public.beds (it has replaced a table")
        database.execute("insert into beds values (1, 0)")
        assert summary(source.read(1)) == [("c", 1, 0)]


def test_a_table_with_a_deferrable_key_is_logged(
    database: Database, caplog: pytest.LogCaptureFixture
) -> None:
    database.execute("create table beds (id int primary key deferrable)")
    with streaming(database):
        assert "rejects updates and deletes" in caplog.text


def test_a_snapshot_of_a_newly_added_table_resumes_without_affecting_other_tables(database: Database) -> None:
    database.execute(BEDS)
    with streaming(database, publication_autocreate_mode="filtered") as source:
        source.restart()
        database.execute("create table a (id int primary key); insert into a values (1), (2)")
        database.execute("insert into beds values (7, 0)")
        assert summary(source.read(2)) == [("c", 7, 0), ("r", 1)]
        source.restart()
        database.execute("update beds set bpm = 1")
        assert summary(source.read(2)) == [("u", 7, 1), ("r", 2)]
        database.execute("insert into a values (3)")
        assert summary(source.read(1)) == [("c", 3)]


def test_a_user_needs_select_permission_only_on_the_captured_columns(database: Database) -> None:
    database.execute(f"""
        {BEDS}; insert into beds values (1, 60);
        create publication dbz_publication for tables in schema public;
        create user narrow replication password 'narrow'; grant select (id) on beds to narrow
    """)
    keys = {"database_user": "narrow", "database_password": "narrow", "column_exclude_list": ".*bpm"}
    with capture(database, publication_autocreate_mode="filtered", **keys) as source:
        assert summary(source.read(1)) == [("r", 1)]


def test_an_unresponsive_server_is_disconnected(database: Database, postgres: Postgres) -> None:
    database.execute(f"{BEDS}; alter database {database.name} set wal_sender_timeout = '1s'")
    sender = "select active_pid from pg_replication_slots where slot_name = %s and active"
    logins, other = (
        "select sessions from pg_stat_database where datname = %s",
        Database(postgres.port, "postgres"),
    )
    with streaming(database) as source:
        wait_until(lambda: source.read() == [] and other.execute(sender, database.name))
        ((pid,),) = other.execute(sender, database.name)
        ((before,),) = other.execute(logins, database.name)
        with frozen(pid):
            wait_until(
                lambda: source.read() == [] and other.execute(logins, database.name)[0][0] > before + 5
            )
        database.execute("insert into beds values (1, 60)")
        assert summary(source.read(1)) == [("c", 1, 60)]


def test_a_new_table_is_snapshotted_even_if_no_offset_records_its_addition(database: Database) -> None:
    database.execute("create table wards (id int primary key)")
    mode = {"publication_autocreate_mode": "filtered"}
    with streaming(database, **mode) as source:
        source.restart()
        database.execute(f"{BEDS}; insert into beds values (7, 0)")
        with capture(database, slot_name=f"{database.name}_b", **mode) as other:
            other.read(1)  # it adds the table, as a task does that crashes afterwards
        database.execute("update beds set bpm = 1")
        assert summary(source.read(1)) == [("r", 7, 1)]
        source.restart()
        database.execute("update beds set bpm = 2")
        assert summary(source.read(1)) == [("u", 7, 2)]


def test_an_all_tables_publication_includes_changes_to_a_replaced_table(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0), (2, 0)")
    with capture(
        database, table_include_list="public.beds", publication_autocreate_mode="all_tables"
    ) as source:
        assert len(source.read()) == 2
        database.execute("create table staging (like beds including all); insert into staging table beds")
        database.execute("drop table beds; alter table staging rename to beds")
        database.execute("insert into beds values (3, 0)")
        assert summary(source.read(1)) == [("c", 3, 0)]
        source.restart()
        database.execute("delete from beds where id = 3")
        assert [change[:2] for change in summary(source.read(2))] == [("d", 3)]


def test_an_interrupted_snapshot_resumes_after_its_key_is_renamed(database: Database) -> None:
    database.execute("create table t (a int, b int, n int, primary key (b, a))")
    database.execute("insert into t values (2, 1, 0), (1, 2, 0), (1, 3, 0)")
    with capture(database) as source:
        source.read(1)
        source.restart()
        database.execute("update t set n = 1; alter table t rename b to c; update t set n = 2")
        assert summary(source.read(4)) == [("u", 2, 1, 1), ("u", 2, 1, 2), ("r", 1, 2, 2), ("r", 1, 3, 2)]


def test_an_interrupted_snapshot_restarts_if_the_key_ordering_changes(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (9, 0), (10, 0)")
    with capture(database) as source:
        source.read(1)
        source.restart()
        database.execute("alter table beds alter id type text")
        assert summary(source.read(1)) == [("r", "10", 0)]


def test_a_server_that_hangs_during_a_snapshot_is_disconnected(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hang_detector, "SILENCE_S", 0.1)
    rows = "insert into t select id, repeat('x', 1000000) from generate_series(1, 20) id"
    database.execute(f"create table t (id int primary key, note text); {rows}")
    blocked = "select pid from pg_stat_activity where wait_event = 'ClientWrite' and query like 'COPY%'"
    with capture(database, max_batch_size=2) as source:
        records = source.read(1)
        wait_until(lambda: database.execute(blocked))
        with frozen(database.execute(blocked)[0][0]):
            records += source.read(19)
    assert [each.key["id"] for each in records] == list(range(1, 21))


def test_a_snapshot_waiting_for_a_transaction_is_not_mistaken_for_a_hang(
    database: Database, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(hang_detector, "SILENCE_S", 0.05)
    database.execute(BEDS)
    with capture(database) as source, database.connect() as slow, ThreadPoolExecutor(1) as thread:
        slow.execute("insert into beds values (1, 0)")
        thread.submit(slow.execute, "select pg_sleep(0.5); commit")
        assert summary(source.read(1)) == [("r", 1, 0)]
    assert "is not responding" not in caplog.text


def test_a_query_does_not_wait_for_a_hung_process(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def query() -> None:
        keys = PostgresSource.from_properties({"topic.prefix": "db", **database.capture_keys()})
        async with aclosing(await Session.connect(keys.libpq_options())) as session:
            waiting = "select 1 from pg_stat_activity where pid = %s and wait_event = 'ClientRead'"
            wait_until(lambda: database.execute(waiting, session.pid))
            with frozen(session.pid):
                await asyncio.wait_for(session.query("select 1"), 30)

    monkeypatch.setattr(hang_detector, "SILENCE_S", 0.05)
    with pytest.raises(Retry):
        asyncio.run(query())


def test_plain_json_preserves_the_timestamp_unit(database: Database) -> None:
    database.execute(
        "create table t as select '2026-03-01'::timestamp(3) at; create table copy (at timestamp)"
    )
    keys = database.capture_keys() | {"topic.prefix": "db", "slot.name": database.name}
    with closing(
        InDrivers(PostgresSource, keys, database.jdbc_keys() | {"table.name.format": "copy"})
    ) as link:
        link.advance(1)
    assert database.execute("select at::text from copy") == [("2026-03-01 00:00:00",)]


@pytest.mark.parametrize("is_older", [True, False])
def test_existing_rows_are_captured_when_a_table_is_added_later(database: Database, is_older: bool) -> None:
    wards = "create table wards (id int primary key); insert into wards values (5)"
    database.execute(f"{BEDS}; {wards if is_older else ''}")
    with streaming(database, table_include_list="public.beds") as source:
        database.execute(f"{'' if is_older else wards}; insert into beds values (1, 0)")
        source.read(1)
        source._properties["table.include.list"] = "public.beds,public.wards"
        source.restart()
        assert summary(source.read(1)) == [("r", 5)]


def test_a_signal_requests_a_snapshot_of_one_table(database: Database) -> None:
    database.execute(f"""
        {BEDS}; insert into beds values (1, 0), (2, 0); create table wards as select 5;
        create table signals (id serial primary key, type text, data text)
    """)
    keys = {"signal_data_collection": "public.signals", "table_exclude_list": "public.signals"}
    with streaming(
        database, snapshot_mode="no_data", publication_autocreate_mode="filtered", **keys
    ) as source:
        for data in (None, "[", '{"data-collections": ["("]}', '{"data-collections": ["public.beds"]}'):
            database.execute("insert into signals (type, data) values ('execute-snapshot', %s)", data)
        records = source.read(1)
        source.restart()
        records += source.read(1)
        database.execute("insert into wards values (6)")
        assert summary(records + source.read(1)) == [("r", 1, 0), ("r", 2, 0), ("c", 6)]


def test_migrating_an_outbox_does_not_duplicate_events(database: Database) -> None:
    insert = "insert into outbox values ({0}, 'stay', 7, '{0}')"
    database.execute(
        "create table outbox (id int primary key, aggregatetype text, aggregateid int, payload text)"
    )
    with streaming(database, transforms="t", transforms_t_type="EventRouter") as source:
        source.restart()
        database.execute(f"{insert.format(1)}; alter table outbox add version int default 1")
        records = source.read(1)
        database.execute(insert.format(2))
        assert [record.value for record in records + source.read(1)] == ["1", "2"]


def test_a_snapshot_yields_to_a_migration(database: Database) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0), (2, 0), (3, 0)")
    with capture(database, max_batch_size=1) as source:
        records = source.read(1)
        database.execute("set lock_timeout = '30s'; alter table beds add note text")
        assert [record.key["id"] for record in records + source.read(2)] == [1, 2, 3]


@pytest.mark.parametrize("setting", ["column.exclude.list", "column.mask.with.2.chars"])
@pytest.mark.parametrize("is_streaming", [False, True])
def test_a_table_is_skipped_in_tolerant_mode_if_a_rename_would_expose_a_masked_column(
    database: Database, setting: str, *, is_streaming: bool
) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 60), (2, 60)")
    with capture(database, errors_tolerance="all", **{setting: "public.beds.bpm"}) as source:
        source.read(1)
        if is_streaming:
            database.execute("insert into beds values (3, 60)")
            source.read(2)
        else:
            source.restart()
        database.execute("alter table beds rename bpm to pulse; insert into beds values (4, 60)")
        wait_for_warning(source, "left out: The masked or excluded column public.beds.bpm was renamed")
