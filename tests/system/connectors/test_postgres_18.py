"""Tests for the settings and generated columns that only recent versions of PostgreSQL have."""

import asyncio
from collections.abc import Iterator
from contextlib import aclosing, closing

import psycopg
import pytest

from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.sql.database.postgres_session import prepare_source
from ottla.connect.connectors.sql.libpq import is_retriable
from tests.support.postgres import Database, Postgres, newest_programs, postgres_server
from tests.system.connectors.test_postgres import capture, drop_slots, streaming, wait_for_warning

pytestmark = [pytest.mark.slow, pytest.mark.needs("postgres18")]
TABLE = "create table t (id int primary key, twice int generated always as (2 * id) {})"
STORED = "with (publish_generated_columns = stored)"


@pytest.fixture(scope="module")
def newest() -> Iterator[Postgres]:
    with postgres_server(folder=newest_programs()) as server:
        yield server


@pytest.fixture
def database(newest: Postgres) -> Iterator[Database]:
    yield (created := newest.database())
    drop_slots(created)


@pytest.mark.parametrize("is_replication", [False, True])
def test_a_capture_transaction_outlasts_the_timeout(database: Database, is_replication: bool) -> None:
    async def run() -> list[tuple[int]]:
        options = CaptureConfig.from_properties(
            database.capture_keys() | {"topic.prefix": "db"}
        ).libpq_options()
        async with aclosing(await Session.connect(options, is_replication=is_replication)) as session:
            await session.query("BEGIN")
            return await session.query("SELECT 1 FROM pg_sleep(1.5)")

    database.execute(f"alter database {database.name} set transaction_timeout = '1s'")
    assert asyncio.run(run()) == [(1,)]


def test_the_sql_source_has_no_transaction_timeout(database: Database) -> None:
    database.execute(f"alter database {database.name} set transaction_timeout = '1min'")
    with closing(database.connect()) as connection:
        prepare_source(connection)
        assert connection.execute("show transaction_timeout").fetchone() == ("0",)


def test_a_transaction_that_timed_out_is_retried(database: Database) -> None:
    with pytest.raises(psycopg.Error) as raised, closing(database.connect(autocommit=True)) as connection:
        connection.execute("set transaction_timeout = 50; select pg_sleep(30)")
    assert is_retriable(str(raised.value.sqlstate))


@pytest.mark.parametrize(
    ("kind", "publication", "is_sent"),
    [
        ("stored", f"for all tables {STORED}", True),
        ("stored", f"for tables in schema public {STORED}", True),
        ("stored", "for table t (id, twice)", True),
        ("stored", f"for table t (id) {STORED}", False),
        ("stored", "for table t", False),
        ("virtual", f"for table t {STORED}", False),
    ],
)
def test_a_snapshot_has_the_same_generated_columns_as_a_change(
    database: Database, kind: str, publication: str, is_sent: bool
) -> None:
    database.execute(f"{TABLE.format(kind)}; create publication dbz_publication {publication}")
    database.execute("insert into t values (1)")
    with capture(database) as source:
        records = source.read(1)
        database.execute("insert into t values (2)")
        records += source.read(1)
        assert [record.value["after"] for record in records] == [
            {"id": n, "twice": 2 * n} if is_sent else {"id": n} for n in (1, 2)
        ]
        if is_sent:
            assert (source.read(), source.warning) == ([], None)
        else:
            wait_for_warning(source, "does not send its generated column twice")


def test_a_published_generated_column_can_be_excluded(database: Database) -> None:
    database.execute(f"{TABLE.format('stored')}; create publication dbz_publication for table t {STORED}")
    database.execute("insert into t values (1)")
    with capture(database, column_exclude_list="public.t.twice") as source:
        assert source.read(1)[0].value["after"] == {"id": 1}


@pytest.mark.parametrize(
    ("before", "after", "warning"),
    [("stored", "none", "does not send its generated column"), ("none", "stored", "publication was altered")],
)
def test_a_change_of_publish_generated_columns_triggers_a_warning(
    database: Database, before: str, after: str, warning: str
) -> None:
    option = "(publish_generated_columns = {})".format
    database.execute(TABLE.format("stored"))
    database.execute(f"create publication dbz_publication for table t with {option(before)}")
    with streaming(database) as source:
        database.execute(f"alter publication dbz_publication set {option(after)}")
        wait_for_warning(source, warning)
