"""Tests for the timestamps of captured records."""

import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest

from ottla.connect import SourceRecord
from tests.support.postgres import Database
from tests.support.waiting import wait_until
from tests.system.connectors.copies.links import request
from tests.system.connectors.test_postgres import BEDS, capture, drop_slots, streaming

pytestmark = pytest.mark.needs("postgres")


@pytest.fixture(autouse=True)
def _beds(database: Database) -> Iterator[None]:
    database.execute(BEDS)
    yield
    drop_slots(database)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def wait_for_a_later_time() -> None:
    started_ms = now_ms()
    wait_until(lambda: now_ms() > started_ms + 1)


def insert_with_wrong_clock(database: Database, bed: int, skew: timedelta) -> None:
    """Commit a row with a false commit time, as a replication origin may."""
    origin = f"{database.name}_{bed}"
    with database.connect() as connection:
        connection.execute("select pg_replication_origin_create(%s)", (origin,))
        connection.execute("select pg_replication_origin_session_setup(%s)", (origin,))
        connection.execute("select pg_replication_origin_xact_setup('0/1', %s)", (datetime.now(UTC) + skew,))
        connection.execute("insert into beds values (%s)", (bed,))
        connection.commit()
        connection.execute("select pg_replication_origin_session_reset()")
        connection.execute("select pg_replication_origin_drop(%s)", (origin,))


def committed_ms(record: SourceRecord) -> int:
    return record.value["source"]["ts_ms"]


def test_each_change_in_a_backlog_has_its_commit_time(database: Database) -> None:
    with streaming(database) as source:
        for statement in ("insert into beds values (1)", "update beds set bpm = 70"):
            database.execute(statement)
            wait_for_a_later_time()
        source.restart()
        insert, update = source.read(2)
    assert insert.timestamp_ms == committed_ms(insert) < committed_ms(update) == update.timestamp_ms


@pytest.mark.parametrize(("statement", "count"), [("delete from beds", 2), ("update beds set id = 2", 3)])
def test_a_tombstone_has_the_time_of_its_delete(database: Database, statement: str, count: int) -> None:
    database.execute("insert into beds values (1)")
    with capture(database) as source:
        source.read(1)
        database.execute(statement)
        records = source.read(count)
    assert [record.timestamp_ms for record in records] == [committed_ms(records[0])] * count


def test_the_rows_of_a_snapshot_have_its_time(database: Database) -> None:
    database.execute("insert into beds values (1), (2)")
    with capture(database, max_batch_size=1) as source:
        (first,) = source.read(1)
        wait_for_a_later_time()
        (second,) = source.read(1)
    assert first.timestamp_ms == second.timestamp_ms == committed_ms(first)


def test_a_later_snapshot_does_not_change_the_times_of_the_backlog_before_it(database: Database) -> None:
    with streaming(database) as source:
        database.execute("insert into beds values (1)")
        wait_for_a_later_time()
        request(source, "snapshot", "public.beds")
        source.restart()
        insert, row = source.read(2)
    assert insert.timestamp_ms == committed_ms(insert) < committed_ms(row) == row.timestamp_ms


def test_heartbeats_do_not_change_the_times_of_a_backlog(database: Database) -> None:
    with capture(database, heartbeat_interval_ms=1, max_batch_size=1) as source:
        source.read(1)
        database.execute("insert into beds values (1)")
        database.execute("insert into beds values (2)")
        wait_for_a_later_time()
        changes: list[SourceRecord] = []
        while len(changes) < 2:
            changes += [record for record in source.read(1) if "op" in record.value]
    assert [record.timestamp_ms for record in changes] == list(map(committed_ms, changes))


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("is_in_snapshot", [False, True])
def test_a_record_is_never_earlier_than_the_one_before_it(
    database: Database, *, restarts: bool, is_in_snapshot: bool
) -> None:
    if is_in_snapshot:
        database.execute("insert into beds values (1)")
    with capture(database) if is_in_snapshot else streaming(database) as source:
        if not is_in_snapshot:
            database.execute("insert into beds values (1)")
        (first,) = source.read(1)
        if restarts:
            source.restart()
        insert_with_wrong_clock(database, 2, timedelta(days=-30))
        (second,) = source.read(1)
    assert committed_ms(second) < committed_ms(first) == second.timestamp_ms


def test_a_commit_in_the_future_gets_the_workers_time_and_does_not_affect_later_ones(
    database: Database,
) -> None:
    with streaming(database) as source:
        started_ms = now_ms()
        insert_with_wrong_clock(database, 1, timedelta(days=30))
        (early,) = source.read(1)
        assert started_ms <= (early.timestamp_ms or 0) <= now_ms() < committed_ms(early)

        database.execute("insert into beds values (2)")
        (later,) = source.read(1)
    assert later.timestamp_ms == committed_ms(later)
