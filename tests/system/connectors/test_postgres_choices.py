"""Tests that capture stops instead of dropping, changing or leaking a value, until the user has chosen."""

from collections.abc import Iterator

import pytest

from ottla.connect import ConnectError
from tests.support.postgres import Database
from tests.system.connectors.test_postgres import capture, drop_slots

pytestmark = pytest.mark.needs("postgres")
HASH = "column.mask.hash.v2.SHA-256.with.salt.pepper"


@pytest.fixture(autouse=True)
def _without_slots(database: Database) -> Iterator[None]:
    yield
    drop_slots(database)


def first_row(database: Database, **keys: object) -> dict[str, object]:
    with capture(database, **keys) as source:
        return dict(source.read(1)[0].value["after"])


@pytest.mark.parametrize(
    ("keys", "row"),
    [
        ({"include_unknown_datatypes": True}, {"id": 1, "dose": b"(5,mg)"}),
        ({"include_unknown_datatypes": False}, {"id": 1}),
        ({"column_exclude_list": "public.t.dose"}, {"id": 1}),
        ({"errors_tolerance": "all"}, {"id": 1}),
    ],
)
def test_a_column_of_an_unknown_type_needs_a_choice(
    database: Database, keys: dict[str, object], row: dict[str, object]
) -> None:
    database.execute(
        "create type dose as (n int, unit text); create table t as select 1 id, (5, 'mg')::dose dose"
    )
    with pytest.raises(ConnectError, match=r"public\.t\.dose .*include\.unknown\.datatypes"):
        first_row(database)
    drop_slots(database)
    assert first_row(database, **keys) == row


@pytest.mark.parametrize(("mode", "value"), [("numeric", 2_629_800_000_000), ("string", "P0Y1M0DT0H0M0S")])
def test_an_interval_with_months_needs_a_choice(database: Database, mode: str, value: object) -> None:
    database.execute("create table t as select interval '1 month' recall")
    with pytest.raises(ConnectError, match=r"recall .*interval\.handling\.mode"):
        first_row(database)
    drop_slots(database)
    assert first_row(database, interval_handling_mode=mode) == {"recall": value}


def test_an_interval_without_months_needs_no_choice(database: Database) -> None:
    database.execute("create table t as select interval '40 days 1 minute' recall")
    assert first_row(database) == {"recall": (40 * 1440 + 1) * 60_000_000}


@pytest.mark.parametrize("keys", [{HASH: "public.t.ssn"}, {"message.key.columns": "public.t:id"}])
def test_an_excluded_column_is_not_sent_in_the_key(database: Database, keys: dict[str, str]) -> None:
    database.execute("create table t (ssn text primary key, id int); insert into t values ('hush', 1)")
    with pytest.raises(ConnectError, match=r"public\.t\.ssn .* key"):
        first_row(database, column_exclude_list="public.t.ssn")
    drop_slots(database)

    with capture(database, column_exclude_list="public.t.ssn", **keys) as source:
        (record,) = source.read(1)
    assert "hush" not in str((record.key, record.value))


@pytest.mark.parametrize(
    "keys",
    [
        {"table.exclude.list": "public.salary"},
        {"table.exclude.list": "salaries"},
        {"table.exclude.list": "salar.*"},
        {"schema.exclude.list": "publik"},
    ],
)
def test_a_misspelt_exclusion_does_not_send_the_table(database: Database, keys: dict[str, str]) -> None:
    database.execute("create table salaries as select 1 id")
    with pytest.raises(ConnectError, match="would exclude nothing"):
        first_row(database, **keys)


def test_an_excluded_table_may_be_dropped(database: Database) -> None:
    database.execute("create table salaries (id int); create table t as select 1 id")
    with capture(database, table_exclude_list="public.salaries") as source:
        assert (len(source.read(1)), source.read()) == (1, [])
        database.execute("drop table salaries; insert into t values (2)")
        source.restart()
        assert source.read(1)[0].value["after"] == {"id": 2}
