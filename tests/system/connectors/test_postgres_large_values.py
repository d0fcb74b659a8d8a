"""Tests for updates that leave a large (TOAST) value unchanged, which PostgreSQL's log then omits."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from ottla.connect import SourceRecord
from ottla.connect.values.debezium import PLACEHOLDER
from ottla.testing import SourceDriver
from tests.support.postgres import Database, Postgres
from tests.support.waiting import wait_until
from tests.system.connectors.copies.links import request
from tests.system.connectors.test_postgres import capture, drop_slots

pytestmark = pytest.mark.needs("postgres")
LIMIT = 256 * 1024
A, B = "a" * 9_000, "b" * 9_000
SIGN = "update t set version = version + 1"


@pytest.fixture(autouse=True)
def _reports(database: Database) -> Iterator[None]:
    database.execute(
        "create table t (id int primary key, version int default 0, body text, notes text);"
        "alter table t alter body set storage external, alter notes set storage external"
    )
    yield
    drop_slots(database)


def started(database: Database, *bodies: str, **settings: object) -> SourceDriver:
    """Insert a row for each body, and return a source that has read the whole table."""
    for number, body in enumerate(bodies, 1):
        database.execute("insert into t (id, body) values (%s, %s)", number, body)
    source = capture(database, **settings)
    source.read(database.execute("select count(*) from t")[0][0])
    return source


def after(records: list[SourceRecord], column: str = "body") -> list[Any]:
    return [record.value["after"][column] for record in records if record.value and record.value["after"]]


def wait_until_sent(database: Database) -> None:
    """Wait until the server has sent all changes, so that the source reads them in one batch."""
    ((lsn,),) = database.execute("select pg_current_wal_flush_lsn()::text")
    query = (
        "select 1 from pg_stat_replication join pg_replication_slots on active_pid = pid "
        "where database = current_database() and sent_lsn >= %s::pg_lsn"
    )
    wait_until(lambda: database.execute(query, lsn))


def test_an_update_keeps_a_long_text_without_a_warning(database: Database) -> None:
    with started(database, A, B) as source:
        database.execute(SIGN)
        assert after(source.read(2)) == [A, B]
        assert source.warning is None


@pytest.mark.parametrize(
    ("column", "value"),
    [
        ("text", "md5s"),
        ("varchar", "md5s || E'\\n''é%'"),
        ("char(9700)", "md5s"),
        ("bytea", "md5s::bytea"),
        ("json", "to_json(md5s)"),
        ("jsonb", "jsonb_build_object('a', md5s)"),
        ("xml", "xmlelement(name a, md5s)"),
        ("text[]", "array[md5s, null]"),
        ("float8[]", "array(select random() from generate_series(1, 2000))"),
        (
            "timestamptz[]",
            "array(select now() - random() * interval '9 years' from generate_series(1, 2000))",
        ),
    ],
)
def test_a_reread_value_equals_the_inserted_one(database: Database, column: str, value: str) -> None:
    database.execute(f"alter table t add large {column}")
    with started(database) as source:
        assert source.read() == []
        database.execute(
            f"insert into t (id, large) select 1, {value} "
            "from (select string_agg(md5(n::text), '') md5s from generate_series(1, 300) n) digits"
        )
        inserted = after(source.read(1), "large")
        database.execute(SIGN)
        assert after(source.read(1), "large") == inserted


@pytest.mark.parametrize(
    ("column", "value"),
    [
        ("text", "'O''Neil 100%'"),
        ("char(8)", "'a'"),
        ("uuid", "gen_random_uuid()"),
        ("timestamptz", "now()"),
        ("numeric(5, 2)", "1.5"),
        ("bool", "true"),
        ("bytea", "'\\x00ff'"),
    ],
)
def test_a_row_is_found_by_a_composite_key_of_any_type(database: Database, column: str, value: str) -> None:
    database.execute(
        f"alter table t add part {column} default {value}, drop constraint t_pkey, add primary key (part, id)"
    )
    with started(database, A, B) as source:
        database.execute(SIGN)
        assert after(source.read(2)) == [A, B]


def test_a_reread_value_is_masked(database: Database) -> None:
    with started(database, A, column_truncate_to_3_chars="public.t.body") as source:
        database.execute(SIGN)
        assert after(source.read(1)) == ["aaa"]


def test_an_excluded_value_causes_no_warning(database: Database) -> None:
    with started(database, "a" * (LIMIT + 1), column_exclude_list="public.t.body") as source:
        database.execute(SIGN)
        assert after(source.read(1), "version") == [1]
        assert source.warning is None


@pytest.mark.parametrize(("excess", "is_kept"), [(0, True), (1, False)])
def test_values_are_only_reread_up_to_a_total_size(database: Database, excess: int, *, is_kept: bool) -> None:
    database.execute("alter table t alter notes set storage extended")  # the limit applies before compression
    database.execute("insert into t values (1, 0, %s, %s)", A, "n" * (LIMIT - len(A) + excess))
    with started(database) as source:
        database.execute(SIGN)
        assert after(source.read(1)) == [A if is_kept else PLACEHOLDER]
        assert (source.warning is None) is is_kept


@pytest.mark.parametrize("separator", [";", "; commit;"], ids=["one transaction", "several"])
@pytest.mark.parametrize(
    ("statements", "bodies"),
    [
        ([SIGN, SIGN, SIGN], [A, A, A]),
        ([f"update t set body = '{B}'", SIGN], [B, B]),
        ([SIGN, f"update t set body = '{B}'"], [PLACEHOLDER, B]),
        ([SIGN, f"update t set body = '{B}'", SIGN], [PLACEHOLDER, B, B]),
        ([SIGN, f"update t set notes = '{B}'", SIGN], [A, A, A]),
        ([SIGN, "delete from t", f"insert into t values (1, 0, '{B}')", SIGN], [PLACEHOLDER, B, B]),
        ([SIGN, "truncate t", f"insert into t values (1, 0, '{B}')", SIGN], [PLACEHOLDER, B, B]),
        ([SIGN, "update t set id = 2", f"insert into t values (1, 0, '{B}')"], [PLACEHOLDER, A, B]),
    ],
    ids=["kept", "set before", "set after", "set between", "other column", "deleted", "truncated", "moved"],
)
def test_an_update_never_gets_the_text_of_a_later_one(
    database: Database, separator: str, statements: list[str], bodies: list[str]
) -> None:
    with started(database, A) as source:
        assert source.read() == []
        database.execute(separator.join(statements))
        wait_until_sent(database)
        records: list[SourceRecord] = []
        while len(after(records)) < len(bodies):
            records += source.read(1)
        assert after(records) == bodies


@pytest.mark.parametrize(
    "later", [f"update t set body = '{B}'", "delete from t", "alter table t drop body", "drop table t"]
)
def test_a_row_that_changed_after_its_batch_keeps_the_placeholder(database: Database, later: str) -> None:
    with started(database, A, max_batch_size=1) as source:
        database.execute(SIGN)
        database.execute(later)
        assert after(source.read(1)) == [PLACEHOLDER]


def test_a_locked_table_is_read_later_instead_of_waiting_for_its_lock(database: Database) -> None:
    """A migration may itself be waiting for a snapshot that can only start after this change."""
    with started(database, A) as source, database.connect() as migration:
        assert source.read() == []
        database.execute(SIGN)
        migration.execute("lock table t")
        wait_until_sent(database)
        assert source.poll() + source.poll() == []
        migration.commit()
        assert after(source.read(1)) == [A]
        assert source.warning is None


def test_a_user_who_may_only_read_some_columns_gets_the_placeholder(database: Database) -> None:
    user = f"reader_{database.name}"
    database.execute(f"""
        create publication dbz_publication for table t;
        create user {user} replication password 'p'; grant select (id, version, body, notes) on t to {user}
    """)
    with started(database, A, database_user=user, database_password="p") as source:
        database.execute(SIGN)
        assert after(source.read(1)) == [PLACEHOLDER]
        assert "REPLICA IDENTITY FULL" in (source.warning or "")
        database.execute("update t set id = 2")
        assert after(source.read(3)) == [A]


@pytest.mark.parametrize("via_root", [False, True])
def test_a_partitioned_table_keeps_its_long_texts(database: Database, *, via_root: bool) -> None:
    database.execute("""
        alter table t rename to rest; create table t (like rest including all) partition by range (id);
        alter table t attach partition rest default
    """)
    with started(database, A, publish_via_partition_root=via_root) as source:
        database.execute(SIGN)
        assert after(source.read(1)) == [A]


def test_a_row_does_not_get_the_text_of_a_child_tables_row_with_the_same_key(database: Database) -> None:
    database.execute("create table child (primary key (id)) inherits (t)")
    database.execute("insert into child values (1, 0, %s)", B)
    with started(database, A) as source:
        database.execute(SIGN)
        assert after(source.read(2)) == [A, B]


def test_an_update_in_a_savepoint_warns_with_a_statement_that_ends_the_problem(database: Database) -> None:
    in_savepoint = f"begin; savepoint inner_block; {SIGN}; release inner_block; commit"
    with started(database, A) as source:
        database.execute(in_savepoint)
        assert after(source.read(1)) == [PLACEHOLDER]
        source.restart()
        assert source.read() == []
        assert f"unavailable.value.placeholder={PLACEHOLDER}" in (source.warning or "")

        (statement,) = re.findall(r"`(ALTER TABLE .*?)`", source.warning or "")
        database.execute(statement)
        database.execute(in_savepoint)
        assert after(source.read(1)) == [A]

        request(source, "snapshot", "public.t")
        source.restart()
        assert after(source.read(1)) == [A]
        assert source.warning is None


def test_an_explicit_placeholder_ends_the_rereading_and_the_warning(database: Database) -> None:
    with started(database, "a" * (LIMIT + 1), B) as source:
        database.execute(SIGN)
        assert after(source.read(2)) == [PLACEHOLDER, B]
        assert source.warning

        source._properties["unavailable.value.placeholder"] = PLACEHOLDER
        source.restart()
        database.execute(SIGN)
        assert after(source.read(2)) == [PLACEHOLDER, PLACEHOLDER]
        assert source.warning is None


def test_a_new_key_gets_its_values_even_with_an_explicit_placeholder(database: Database) -> None:
    body = "a" * (LIMIT + 1)
    with started(database, body, unavailable_value_placeholder="?") as source:
        database.execute("update t set id = 2")
        assert after(source.read(3)) == [body]


def test_a_mass_update_needs_few_queries_and_is_split_into_batches_that_fit_in_memory(
    database: Database, postgres: Postgres
) -> None:
    rows = 200
    database.execute(f"insert into t select n, 0, rpad(n::text, {LIMIT}) from generate_series(1, {rows}) n")
    database.execute(f"alter database {database.name} set log_statement = 'all'")
    with started(database) as source:
        assert source.read() == []
        database.execute(SIGN)
        wait_until_sent(database)
        earlier = postgres.log.count("pg_column_size")
        batches = [source.poll()]
        while sum(map(len, batches)) < rows:
            batches.append(source.poll())

    assert sorted(int(body) for batch in batches for body in after(batch)) == list(range(1, rows + 1))
    assert max(map(len, batches)) * LIMIT <= 32 * 1024 * 1024
    assert 0 < postgres.log.count("pg_column_size") - earlier <= 10


def test_an_update_that_waits_for_a_standby_is_reread_once_it_is_visible(
    database: Database, postgres: Postgres
) -> None:
    waiting = "select pid from pg_stat_activity where wait_event = 'SyncRep'"
    has_checked = "select 1 from pg_stat_activity where query like '%pg_locks%' and pid <> pg_backend_pid()"
    with started(database, A) as source, ThreadPoolExecutor() as pool:
        assert source.read() == []
        postgres.configure(synchronous_standby_names="absent")
        try:
            wait_until(lambda: database.execute("show synchronous_standby_names"), equals=[("absent",)])
            pool.submit(database.execute, SIGN)
            wait_until(lambda: database.execute(waiting))
            reading = pool.submit(source.read, 1)
            wait_until(lambda: reading.done() or database.execute(has_checked))
        finally:
            postgres.configure(synchronous_standby_names="")
        assert after(reading.result()) == [A]
