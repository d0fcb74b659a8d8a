"""Tests that CDC detects a diverged database history, but isn't confused by a normal restart. See also
`copies/test_outbox.py`."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from ottla.connect import ConnectError
from ottla.connect.api.records import Position
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.testing import SourceDriver
from tests.support.postgres import Database, Postgres, postgres_server
from tests.support.waiting import wait_until
from tests.system.connectors.test_postgres import BEDS, streaming, summary

pytestmark = pytest.mark.needs("postgres")
PARTITION = {"server": "db"}
PADDING = "select pg_logical_emit_message(true, '', repeat('x', %s)) - '0/0'"


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    """A separate server, because these tests copy its data directory."""
    with postgres_server() as server:
        yield server


def catch_up(source: SourceDriver, database: Database, *, padding: int = 0) -> Position:
    """Write `padding` bytes of WAL without a change, and return the offset once it has passed them."""
    [(lsn,)] = database.execute(PADDING, padding)

    def offset_if_past() -> Position | None:
        assert source.poll() == []
        offset = source.stored_offset(PARTITION) or {}
        return offset if offset["position"] > lsn else None

    return wait_until(offset_if_past)


def crash(postgres: Postgres) -> None:
    postgres.kill()
    postgres.start()


def test_a_table_can_be_added_to_the_list_while_a_job_is_inserting_into_it(database: Database) -> None:
    database.execute(f"{BEDS}; create table t (id int primary key)")
    with streaming(database, table_include_list="public.beds") as source:
        with ThreadPoolExecutor(1) as thread, database.connect() as job:
            job.execute("insert into t values (1)")
            source._properties["table.include.list"] = "public.beds,public.t"
            source.restart()
            snapshot = thread.submit(source.read, 2)  # waits for the job to commit
            wait_until(lambda: database.execute("select 1 from pg_replication_slots where temporary"))
            database.execute("insert into t values (2)")
        assert summary(snapshot.result()) == [("r", 1), ("r", 2)]
        source.restart()
        database.execute("insert into t values (3)")
        assert summary(source.read(1)) == [("c", 3)]


def test_a_crash_inside_a_transaction_neither_repeats_nor_skips_a_change(
    database: Database, postgres: Postgres
) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        database.execute("insert into beds values (1, 0), (2, 0)")
        source.read(1)
        source.restart()
        crash(postgres)
        assert summary(source.read(1)) == [("c", 2, 0)]


def test_rereading_the_last_commit_does_not_warn_about_its_dropped_table_again(
    database: Database, postgres: Postgres
) -> None:
    database.execute(f"{BEDS}; create table t (id int primary key)")
    with streaming(database) as source:
        database.execute("insert into t values (1); insert into beds values (1, 0)")
        source.read(2)
        database.execute("drop table t")
        source.restart()
        offset = catch_up(source, database)
        source.restart()
        asyncio.run(source.advance(PARTITION, {**offset, "_gaps": "[]"}))
        crash(postgres)
        database.execute("insert into beds values (2, 0)")
        assert summary(source.read(1)) == [("c", 2, 0)]
        assert source.warning is None


def test_an_offset_can_be_moved_past_a_change_even_across_a_restart(
    database: Database, postgres: Postgres
) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        offset = catch_up(source, database)
        source.restart()
        database.execute("insert into beds values (1, 0)")
        [(lsn,)] = database.execute(PADDING, 0)
        asyncio.run(source.advance(PARTITION, {**offset, "position": int(lsn)}))
        crash(postgres)
        database.execute("insert into beds values (2, 0)")
        assert summary(source.read(1)) == [("c", 2, 0)]


@pytest.mark.parametrize("has_seen_a_commit", [False, True])
def test_a_restore_fails_the_task_and_leaves_the_new_changes_in_the_slot(
    database: Database, postgres: Postgres, has_seen_a_commit: bool
) -> None:
    database.execute(BEDS)
    with streaming(database, slot_retention_ms=0, snapshot_mode="no_data") as source:
        disk = postgres.take_disk_snapshot()
        if has_seen_a_commit:
            database.execute("insert into beds values (1, 0)")
            source.read(1)
        catch_up(source, database, padding=200_000)
        postgres.restart_with(disk)
        database.execute("insert into beds values (2, 0)")
        database.execute(PADDING, 2_000_000)
        database.execute("insert into beds values (3, 0)")
        for _ in range(2):
            with pytest.raises(ConnectError, match="keep the slot"):
                source.read(1)
            source.restart()
        asyncio.run(source.advance(PARTITION, None))
        assert summary(source.read(2)) == [("c", 2, 0), ("c", 3, 0)]


def test_capture_resumes_on_the_real_database_after_connecting_to_an_old_copy(
    database: Database, postgres: Postgres
) -> None:
    database.execute(BEDS)
    with streaming(database) as source:
        old = postgres.take_disk_snapshot().rename(postgres.directory / "old")
        catch_up(source, database, padding=200_000)
        real = postgres.take_disk_snapshot()
        postgres.restart_with(old)
        with pytest.raises(ConnectError, match="keep the slot"):
            source.read(1)
        last_commit = CaptureProgress.of(source.offset(PARTITION) or {}).last_commit
        assert last_commit is not None
        assert last_commit.server_started is None
        postgres.restart_with(real)
        database.execute("insert into beds values (1, 0)")
        assert summary(source.read(1)) == [("c", 1, 0)]
