"""Tests for the SQL connectors with a MariaDB server that is five hours behind UTC."""

from datetime import UTC, datetime
from decimal import Decimal

import pytest

from ottla.connect import ConnectError, DataError, Type
from tests.support.mariadb import MariaDb
from tests.system.connectors.test_sql import ids, sink_of, source_of

pytestmark = pytest.mark.needs("mariadb-install-db")
NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)
QUERY = {"query": "select * from t", "topic_prefix": "t"}


@pytest.mark.parametrize(
    ("column", "value", "term", "stored"),
    [
        ("mediumblob", b"\0hi", "a", b"\0hi"),
        ("bit(8)", 5, "a + 0", 5),
        ("timestamp", NOON, "unix_timestamp(a)", NOON.timestamp()),
        ("int auto_increment primary key", 0, "a", 0),
    ],
)
def test_the_sink_stores_values_of_each_column_type(
    mariadb: MariaDb, column: str, value: object, term: str, stored: object
) -> None:
    mariadb.execute(f"create table test (a {column})")
    with sink_of(mariadb, db_timezone="Asia/Tokyo") as sink:
        sink.write({"a": value})
    assert mariadb.execute(f"select {term} from test") == [(stored,)]


@pytest.mark.parametrize("keys", [{}, QUERY])
@pytest.mark.parametrize(
    ("column", "literal", "value", "schema_type"),
    [
        ("timestamp", "'2026-03-01 12:00'", NOON, Type.INT64),
        ("date not null", "'0000-00-00'", None, Type.INT32),
        ("bigint unsigned", 2**64 - 1, Decimal(2**64 - 1), Type.BYTES),
    ],
)
def test_the_source_reads_each_column_type_with_a_schema(
    mariadb: MariaDb, keys: dict[str, str], column: str, literal: object, value: object, schema_type: Type
) -> None:
    mariadb.execute(f"create table t (a {column})", f"insert into t values ({literal})")
    with source_of(mariadb, "bulk", db_timezone="Asia/Tokyo", **keys) as source:
        (record,) = source.read(1)
    assert record.value_schema is not None
    assert (record.value, record.value_schema.fields["a"].type) == ({"a": value}, schema_type)


@pytest.mark.parametrize("mode", ["incrementing", "timestamp", "timestamp+incrementing"])
def test_the_source_resumes_from_its_offset(mariadb: MariaDb, mode: str) -> None:
    mariadb.execute(
        "create table t (id serial primary key, changed timestamp not null)",
        f"insert into t values ({2**63}, now() - interval 9 second), (null, now() - interval 5 second)",
    )
    with source_of(mariadb, mode, timestamp_delay_interval_ms=0) as source:
        assert ids(source, 1) == [2**63]
        source.restart()
        assert ids(source) == [2**63 + 1]


@pytest.mark.parametrize("outcome", ["commit", "rollback"])
@pytest.mark.parametrize("mode", ["incrementing", "timestamp", "timestamp+incrementing"])
def test_the_source_waits_for_a_transaction_that_outlasts_the_delay(
    mariadb: MariaDb, mode: str, outcome: str
) -> None:
    insert = "insert into t values (null, now() - interval 1 minute)"
    mariadb.execute("create table t (id serial primary key, changed timestamp not null)")
    with source_of(mariadb, mode, timestamp_delay_interval_ms=0) as source, mariadb.connect() as slow:
        slow.cursor().execute(insert)
        mariadb.execute(insert)
        assert ids(source) + ids(source) == []
        slow.cursor().execute(outcome)
        expected = [1, 2] if outcome == "commit" else [2]
        assert sorted(ids(source, len(expected))) == expected


def test_an_open_transaction_does_not_delay_the_rows_before_its_own(mariadb: MariaDb) -> None:
    mariadb.execute("create table t (id serial primary key, bed int)", "insert into t values (1, 7)")
    with source_of(mariadb, timestamp_delay_interval_ms=0) as source, mariadb.connect() as slow:
        slow.cursor().execute("insert into t values (2, 8)")
        slow.cursor().execute("update t set bed = 9")
        assert [record.value for record in source.read(1)] == [{"id": 1, "bed": 7}]


def test_a_time_over_24_hours_is_rejected_with_the_column_name_and_a_fix(mariadb: MariaDb) -> None:
    mariadb.execute("create table t (stay time)", "insert into t values ('100:00')")
    with source_of(mariadb, "bulk") as source, pytest.raises(ConnectError, match=r"column stay .* cast"):
        source.read(1)


@pytest.mark.parametrize("column", ["char(2)", "enum('a')", "uuid"])
def test_a_rejection_names_the_column_but_not_the_value(mariadb: MariaDb, column: str) -> None:
    mariadb.execute(f"create table test (name {column})")
    with sink_of(mariadb) as sink, pytest.raises(DataError, match=r"^(?!.*hush).*column name"):
        sink.write({"name": "hush"})


def test_a_new_table_keeps_similar_keys_apart(mariadb: MariaDb) -> None:
    keys = {"insert_mode": "upsert", "pk_mode": "record_value", "offsets_table": "offsets"}
    with sink_of(mariadb, auto_create=True, **keys) as sink:
        sink.write({"id": "a"}, {"id": "A"}, {"id": "a "}, {"id": "a"})
    assert mariadb.execute("select count(*) from test") == [(3,)]
