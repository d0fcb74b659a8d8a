"""Tests that the default publication doesn't affect unlisted tables, and that the status reports missing
tables."""

import re
from collections.abc import Iterator

import pytest

from ottla.connect.connectors.postgres import source as capturing
from tests.support.postgres import Database
from tests.system.connectors.test_postgres import (
    BEDS,
    capture,
    drop_slots,
    streaming,
    summary,
    wait_for_warning,
)

pytestmark = pytest.mark.needs("postgres")
LISTS = [
    {"table.include.list": "public.beds.*"},
    {"table.exclude.list": "app.notes"},
    {"schema.include.list": "public"},
    {"schema.exclude.list": "app"},
]
PARTITIONED = f"{BEDS} partition by list (id); create table beds_1 partition of beds for values in (1)"


@pytest.fixture(autouse=True)
def _with_a_keyless_table(database: Database, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS", 0)
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS_MAX", 0)
    database.execute("create schema app; create table app.notes (note text)")
    yield
    drop_slots(database)


@pytest.mark.parametrize("keys", LISTS, ids=str)
def test_the_application_can_still_delete_from_other_tables(database: Database, keys: dict[str, str]) -> None:
    database.execute(BEDS)
    with streaming(database, **keys) as source:
        database.execute("delete from app.notes; insert into beds values (1, 0)")
        assert (summary(source.read(1)), source.warning) == ([("c", 1, 0)], None)


@pytest.mark.parametrize("keys", [{}, {**LISTS[0], "publication.autocreate.mode": "all_tables"}], ids=str)
def test_all_tables_are_published_without_a_list_or_on_request(
    database: Database, keys: dict[str, str]
) -> None:
    with streaming(database, **keys):
        assert database.execute("select puballtables from pg_publication") == [(True,)]


@pytest.mark.parametrize(("keys", "table"), [*((keys, BEDS) for keys in LISTS), (LISTS[0], PARTITIONED)])
def test_an_admin_managed_publication_triggers_a_warning_and_is_not_modified(
    database: Database, keys: dict[str, str], table: str
) -> None:
    database.execute(f"{table}; create publication dbz_publication")
    with streaming(database, **keys) as source:
        assert database.execute("select from pg_publication_tables") == []
        assert "public.beds is not captured, because it is not in the publication" in (source.warning or "")


@pytest.mark.parametrize("content", ["all tables", "tables in schema public", "table beds", "table beds_1"])
@pytest.mark.parametrize("via_root", [False, True])
def test_a_partitioned_table_with_published_rows_does_not_trigger_a_warning(
    database: Database, content: str, via_root: bool
) -> None:
    options = f"with (publish_via_partition_root = {via_root})"
    database.execute(f"{PARTITIONED}; create publication dbz_publication for {content} {options}")
    with streaming(database, **LISTS[0]) as source:
        assert source.warning is None


@pytest.mark.parametrize("via_root", [False, True])
def test_a_new_partition_is_captured_from_its_first_row(database: Database, via_root: bool) -> None:
    database.execute(PARTITIONED)
    with streaming(database, publish_via_partition_root=via_root, **LISTS[0]) as source:
        database.execute("create table beds_2 partition of beds default; insert into beds values (2, 0)")
        assert summary(source.read(1)) == [("c", 2, 0)]


def test_capture_may_start_before_its_only_table_exists(database: Database) -> None:
    with streaming(database, **LISTS[0]) as source:
        source.restart()
        database.execute(f"{BEDS}; insert into beds values (1, 0)")
        assert summary(source.read(1)) == [("r", 1, 0)]


def test_rows_that_were_deleted_before_their_table_was_published_cause_a_warning(database: Database) -> None:
    with streaming(database, **LISTS[0]) as source:
        database.execute(BEDS)
        database.execute("insert into beds values (1, 0); delete from beds")
        wait_for_warning(source, "earlier events may be missing")


def test_a_new_table_delivers_its_first_rows_even_with_snapshots_disabled(database: Database) -> None:
    with streaming(database, snapshot_mode="no_data", **LISTS[0]) as source:
        database.execute(f"{BEDS}; insert into beds values (1, 0)")
        assert summary(source.read(1)) == [("r", 1, 0)]


def test_a_newly_published_existing_table_delivers_only_changes_with_snapshots_disabled(
    database: Database,
) -> None:
    database.execute(f"{BEDS}; insert into beds values (1, 0); create publication dbz_publication")
    with streaming(database, snapshot_mode="no_data", **LISTS[0]) as source:
        database.execute("alter publication dbz_publication add table beds; insert into beds values (2, 0)")
        assert summary(source.read(1)) == [("c", 2, 0)]


def test_the_status_explains_how_to_avoid_losing_events_from_a_future_outbox(database: Database) -> None:
    with streaming(database, **LISTS[0]) as source:
        [statement] = re.findall(r"ALTER PUBLICATION.*;", source.warning or "")
        database.execute(f"{BEDS}; {statement.replace('NAME', 'beds')}")
        database.execute("insert into beds values (1, 0); delete from beds")
        assert summary(source.read(1)) == [("c", 1, 0)]


def test_an_all_tables_connector_extends_a_filtered_publication(database: Database) -> None:
    database.execute(f"{BEDS}; insert into app.notes values ('a')")
    keys = {"slot.name": f"{database.name}_2", "publication.autocreate.mode": "all_tables"}
    with streaming(database, **LISTS[0]), capture(database, **keys) as second:
        assert summary(second.read(1)) == [("r", "a")]


def test_a_non_owner_is_shown_the_statement_that_adds_the_table(database: Database) -> None:
    user = f"{database.name}_user"
    database.execute(f"""
        {BEDS}; insert into beds values (1, 0); create user {user} replication password 'p';
        grant select on beds to {user}; grant create on database {database.name} to {user}
    """)
    with streaming(database, database_user=user, database_password="p", **LISTS[0]) as source:
        [statement] = re.findall(r"ALTER PUBLICATION.*;", source.warning or "")
        database.execute(statement)
        assert summary(source.read(1)) == [("r", 1, 0)]


@pytest.mark.parametrize(
    ("key", "valid"), [("table.include.list", "PUBLIC.beds"), ("schema.include.list", "public")]
)
def test_the_status_lists_each_included_name_that_matches_nothing(
    database: Database, key: str, valid: str
) -> None:
    database.execute(BEDS)
    with streaming(database, **{key: f"beds,{valid},public.bed"}) as source:
        assert f"{key} don't match any table: beds, public.bed." in (source.warning or "")


@pytest.mark.parametrize(
    ("key", "valid"), [("table.exclude.list", "app.notes"), ("schema.exclude.list", "app")]
)
def test_an_exclusion_that_matches_nothing_is_only_logged(
    database: Database, caplog: pytest.LogCaptureFixture, key: str, valid: str
) -> None:
    with streaming(database, **{key: f"{valid},.*_tmp"}) as source:
        assert (f"{key} don't match any table: .*_tmp." in caplog.text, source.warning) == (True, None)
