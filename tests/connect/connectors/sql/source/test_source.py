import sqlite3
from contextlib import closing
from datetime import UTC, datetime

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.sql.source.barrier import Barrier, OpenTransactions
from ottla.connect.connectors.sql.source.source import SqlSource
from ottla.testing import SourceDriver, check_source
from tests.connect.connectors.sql.conftest import Sqlite

TABLE = "create table results (id integer primary key autoincrement, changed timestamp not null)"
NOON = "2020-01-01 12:00:00"
DECLARED = {"incrementing_column_name": "id", "incrementing_ids_ascend": True}


def source_of(db: Sqlite, mode: str, **keys: object) -> SourceDriver:
    keys = {"db_timezone": "UTC"} | keys
    return SourceDriver(
        SqlSource, db.config(mode=mode, poll_interval_ms=0, timestamp_column_name="changed", **keys)
    )


def ids(source: SourceDriver, count: int | None = None) -> list[int]:
    return [record.value["id"] for record in source.read(count)]


@pytest.mark.integration
@pytest.mark.parametrize("mode", ["incrementing", "timestamp+incrementing"])
def test_the_source_resumes_without_gaps_or_duplicates(db: Sqlite, mode: str) -> None:
    db.execute(
        TABLE, f"insert into results values (-5, '{NOON}'), (2, '2020-01-01T12:00:00Z'), (3, '{NOON}')"
    )
    config = db.config(mode=mode, db_timezone="UTC", timestamp_column_name="changed", batch_max_rows=2)
    noon = datetime(2020, 1, 1, 12, tzinfo=UTC)
    check_source(SqlSource, lambda: config, [{"id": each, "changed": noon} for each in (-5, 2, 3)])


def test_a_restart_among_rows_with_the_same_timestamp_loses_none(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '{NOON}'), (2, '{NOON}'), (3, '{NOON}')")
    with source_of(db, "timestamp", batch_max_rows=2) as source:
        source.read(2)
        source.restart()
        assert ids(source) == [1, 2, 3]
        source.restart()
        assert ids(source) == []


def test_a_changed_row_is_read_again_with_its_new_column(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '{NOON}')")
    with source_of(db, "timestamp", topic_prefix="lab.") as source:
        source.read()
        db.execute(
            "alter table results add unit text", "update results set changed = '2020-01-02', unit = 'g'"
        )
        assert [(each.topic, each.value["unit"]) for each in source.read()] == [("lab.results", "g")]


def test_an_open_write_transaction_holds_back_rows_with_later_timestamps(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '{NOON}')")
    with source_of(db, "timestamp") as source, closing(sqlite3.connect(db.path)) as writer:
        writer.execute("insert into results values (2, '2020-01-01 11:00:00')")
        assert ids(source) == []
        writer.commit()
        assert ids(source) == [2, 1]


def test_a_query_may_have_its_own_condition(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '{NOON}'), (2, '{NOON}')")
    query = "select id from results where id > 1 and changed like '% 12:00%' and 'a' != ':b';"
    with source_of(db, "incrementing", query=query, **DECLARED, topic_prefix="t") as source:
        assert ids(source) == [2]


def test_bulk_mode_reads_all_rows_each_time(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '{NOON}')")
    with source_of(db, "bulk") as source:
        assert ids(source, 2) == [1, 1]


def test_rows_before_the_initial_timestamp_are_skipped(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '1999-01-01'), (2, '{NOON}')")
    with source_of(db, "timestamp", timestamp_initial=10**12) as source:
        assert ids(source) == [2]


def test_new_tables_are_found_unless_they_are_excluded(db: Sqlite) -> None:
    db.execute("create table a (id integer primary key autoincrement)", "insert into a values (1)")
    with source_of(db, "incrementing", table_blacklist="main.a", table_poll_interval_ms=0) as source:
        assert ids(source) == []
        db.execute("create table b (id integer primary key autoincrement)", "insert into b values (2)")
        assert ids(source) == [2]


def test_patterns_choose_the_tables_and_their_columns(db: Sqlite) -> None:
    for number, table in enumerate(("lab_a", "lab_b", "other")):
        db.execute(
            f"create table {table} (id integer not null, seen timestamp not null)",
            f"insert into {table} values ({number}, '{NOON}')",
        )
    with source_of(
        db,
        "incrementing",
        table_include_list=r"main\.lab_.*",
        table_exclude_list=".*_a",
        incrementing_column_mapping="other:seen,.*lab.*:id",
        incrementing_ids_ascend=True,
    ) as source:
        assert ids(source) == [1]


def test_a_value_of_the_wrong_type_affects_only_its_row(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, 'never'), (2, '{NOON}')")
    with source_of(db, "incrementing", errors_tolerance="all") as source:
        assert (ids(source), len(source.failed_records)) == ([2], 1)


@pytest.mark.parametrize(
    ("column", "advice"),
    [
        ("changed timestamp", "NOT NULL"),
        ("other", "no column"),
        ("changed not null default 1e12", "a string"),
    ],
)
def test_a_table_whose_rows_could_be_missed_fails_the_task(db: Sqlite, column: str, advice: str) -> None:
    db.execute(f"create table results (id, {column})", "insert into results (id) values (1)")
    with source_of(db, "timestamp") as source, pytest.raises(ConnectError, match=advice):
        source.read()


def test_a_barrier_keeps_waiting_for_a_transaction_that_becomes_prepared() -> None:
    barrier = Barrier(7, 0, OpenTransactions(frozenset("a")))
    assert not barrier.is_passed(OpenTransactions(frozenset("b"), frozenset("A")), 0)
    assert barrier.is_passed(OpenTransactions(frozenset("b"), frozenset("C")), 0)


def test_dropping_a_discovered_table_does_not_stop_the_others(db: Sqlite) -> None:
    db.execute(
        "create table a (id integer primary key autoincrement)",
        "create table b (id integer primary key autoincrement)",
    )
    with SourceDriver(SqlSource, db.config(mode="incrementing", poll_interval_ms=0)) as source:
        assert source.read() == []
        db.execute("drop table a", "insert into b values (1)")
        assert [each.value for each in source.read(1)] == [{"id": 1}]


def test_a_replaced_database_file_is_reopened(db: Sqlite) -> None:
    new = Sqlite(db.path.with_name("new.db"))
    db.execute(TABLE)
    new.execute(TABLE, f"insert into results values (1, '{NOON}')")
    with source_of(db, "incrementing") as source:
        assert ids(source) == []
        new.path.replace(db.path)
        assert ids(source) == [1]


def test_invalid_utf_8_affects_only_its_row(db: Sqlite) -> None:
    db.execute("create table a (id integer primary key autoincrement, note text)")
    db.execute("insert into a values (1, cast(x'ff' as text)), (2, '')")
    with source_of(db, "incrementing", errors_tolerance="all") as source:
        assert (ids(source), len(source.failed_records)) == ([2], 1)


@pytest.mark.parametrize("value", ["'secret'", "1.5"])
def test_a_non_integer_id_fails_the_task_without_exposing_the_value(db: Sqlite, value: str) -> None:
    db.execute("create table a (id int primary key)", f"insert into a values ({value})")
    with source_of(db, "incrementing", **DECLARED) as source, pytest.raises(ConnectError, match="an integer"):
        source.read()


@pytest.mark.parametrize(
    ("table", "keys"),
    [
        ("(id bigint primary key)", {}),
        ("(id integer primary key)", {}),  # reuses the id of a deleted last row
        ("(id int not null, other integer primary key autoincrement)", {"incrementing_column_name": "id"}),
        ("(id integer primary key autoincrement)", {"query": "select * from t", "topic_prefix": "t"}),
        ("(id integer primary key autoincrement)", {"table_whitelist": "v", "validate_non_null": False}),
    ],
)
def test_ids_that_may_not_ascend_need_a_declaration(db: Sqlite, table: str, keys: dict[str, object]) -> None:
    db.execute(f"create table t {table}", "create view v as select * from t", "insert into t (id) values (7)")
    with (
        source_of(db, "incrementing", **keys | {"incrementing_column_name": "id"}) as source,
        pytest.raises(ConnectError, match=r"incrementing\.ids\.ascend=true"),
    ):
        source.read()

    with source_of(db, "incrementing", **keys | DECLARED) as source:
        assert ids(source) == [7]


def test_ids_need_not_ascend_if_they_only_order_rows_with_the_same_timestamp(db: Sqlite) -> None:
    db.execute("create table t (id bigint primary key, changed timestamp not null)")
    with source_of(db, "timestamp+incrementing") as source:
        for day, number in enumerate((51, 1, 52), 1):
            db.execute(f"insert into t values ({number}, '2020-01-0{day}')")
            assert ids(source) == [number]


def test_a_recreated_table_fails_the_task_at_its_first_row(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (5, '{NOON}')")
    with source_of(db, "incrementing") as source:
        assert ids(source) == [5]
        db.execute("drop table results", TABLE, f"insert into results (changed) values ('{NOON}')")
        with pytest.raises(ConnectError, match="ids restarted"):
            source.read()


def test_declared_ids_below_the_offset_are_a_warning_until_they_pass_it(db: Sqlite) -> None:
    db.execute("create table results (id int primary key)", "insert into results values (5)")
    with source_of(db, "incrementing", **DECLARED) as source:
        assert (ids(source), ids(source), source.warning) == ([5], [], None)
        db.execute("update results set id = 1")
        assert ids(source) + ids(source) == []
        assert "below the offset" in (source.warning or "")
        db.execute("insert into results values (6)")
        assert (ids(source), source.warning) == ([6], None)


def test_a_new_row_below_the_offset_fails_the_task(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (4, '{NOON}'), (5, '{NOON}')")
    with source_of(db, "incrementing") as source:
        assert ids(source) == [4, 5]
        for deleted in (5, 4):
            db.execute(f"delete from results where id = {deleted}")
            assert ids(source) == []
        db.execute(f"insert into results values (1, '{NOON}')")
        with pytest.raises(ConnectError, match="ids restarted"):
            source.read()


def test_a_row_that_reappears_in_a_view_does_not_fail_the_task(db: Sqlite) -> None:
    db.execute(TABLE, "create view shown as select * from results where changed > '2000'")
    db.execute(f"insert into results values (4, '{NOON}'), (5, '{NOON}')")
    with source_of(
        db, "incrementing", table_whitelist="shown", **DECLARED, validate_non_null=False
    ) as source:
        assert ids(source) == [4, 5]
        for change in ("changed = '1999-01-01'", f"changed = '{NOON}' where id = 4"):
            db.execute(f"update results set {change}")
            assert ids(source) == []


def test_bulk_mode_repeats_no_rows_while_it_keeps_failing_at_the_same_row(db: Sqlite) -> None:
    db.execute(TABLE, f"insert into results values (1, '{NOON}'), (2, '{NOON}'), (3, 'never')")
    db.execute("create table earlier as select cast(0 as int) id")
    with source_of(db, "bulk") as source:
        assert ids(source, 3) == [0, 1, 2]
        for _ in range(2):
            with pytest.raises(ConnectError, match="changed"):
                source.read(1)
            source.restart()
        db.execute(f"update results set changed = '{NOON}'")
        assert ids(source, 1) == [3]


@pytest.mark.parametrize(("deleted", "rest"), [(1, [2, 3]), (3, [1, 2])])
def test_an_interrupted_bulk_read_restarts_if_its_rows_have_moved(
    db: Sqlite, deleted: int, rest: list[int]
) -> None:
    db.execute("create table t (id int)", "insert into t values (1), (2), (3)")
    with source_of(db, "bulk") as source:
        source.read(2)
        source.restart()
        db.execute(f"delete from t where id = {deleted}")
        assert ids(source, 2) == rest


def test_the_future_timestamp_warning_clears_when_those_rows_are_gone(db: Sqlite) -> None:
    db.execute(TABLE, "insert into results values (1, datetime('now', '+1 hour'))")
    with source_of(db, "timestamp+incrementing") as source:
        assert (ids(source), "db.timezone=UTC" in str(source.warning)) == ([], True)
        db.execute("delete from results")
        assert (ids(source), source.warning) == ([], None)


def test_a_delay_or_a_little_clock_skew_causes_no_warning(db: Sqlite) -> None:
    db.execute(TABLE, "insert into results values (1, datetime('now', '+30 seconds'))")
    with source_of(db, "timestamp", timestamp_delay_interval_ms=3_600_000) as source:
        assert (ids(source), source.warning) == ([], None)


def with_salaries(db: Sqlite) -> None:
    for table in ("results", "salaries", "audit_2026"):
        db.execute(f"create table {table} as select 1 id")


@pytest.mark.parametrize(
    "exclusion",
    [
        {"table_blacklist": "audit_2026,salareis"},
        {"table_blacklist": "Salaries"},
        {"table_blacklist": "mian.salaries"},
        {"table_exclude_list": r"main\.salareis"},
        {"table_exclude_list": "(audit_.*|salareis)", "table_include_list": ".*"},
    ],
    ids=str,
)
def test_a_misspelt_exclusion_stops_even_a_tolerant_source(db: Sqlite, exclusion: dict[str, str]) -> None:
    with_salaries(db)
    with source_of(db, "bulk", errors_tolerance="all", **exclusion) as source:
        with pytest.raises(ConnectError, match=r"main\.salaries would be published"):
            source.read(1)
        assert source.failed_records == []


@pytest.mark.parametrize("setting", ["table_blacklist", "table_exclude_list"])
def test_an_exclusion_may_name_tables_that_do_not_exist_yet(db: Sqlite, setting: str) -> None:
    with_salaries(db)
    with source_of(db, "bulk", **{setting: "salaries,salarie,audit_2027,results_old"}) as source:
        assert {record.topic for record in source.read(2)} == {"results", "audit_2026"}


def test_a_misspelt_exclusion_is_found_when_its_table_is_created(db: Sqlite) -> None:
    db.execute(TABLE)
    with source_of(db, "bulk", table_blacklist="salareis", table_poll_interval_ms=0) as source:
        assert source.read() == []
        db.execute("create table salaries as select 1 id")
        with pytest.raises(ConnectError, match="Did you mean salaries"):
            source.read(1)
