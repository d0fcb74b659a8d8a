"""Tests for the SQL connectors with PostgreSQL, without a worker."""

from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import psycopg
import pytest

from ottla.connect import ConnectError, DataError, Retry
from ottla.connect.connectors.sql.database import hang_detector
from ottla.connect.connectors.sql.libpq import connection_error
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.connectors.sql.source import table_reader
from ottla.connect.connectors.sql.source.source import SqlSource
from ottla.testing import SinkDriver, SourceDriver
from tests.support.mariadb import MariaDb
from tests.support.postgres import PASSWORD, Database, frozen, pgbouncer, postgres_server
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("postgres")
RESULTS = "create table results (id serial primary key, changed timestamptz not null default now())"
OLD = "insert into results (changed) values (now() - interval '1 minute')"
OURS = "select pid from pg_stat_activity where application_name = 'ottla' and datname = current_database()"
DROP_CONNECTIONS = (
    "select pg_terminate_backend(pid, 5000) from pg_stat_activity where application_name = 'ottla'"
)


def config(database: Database | MariaDb, keys: dict[str, object]) -> dict[str, object]:
    return {**database.jdbc_keys(), **{key.replace("_", "."): value for key, value in keys.items()}}


def source_of(database: Database | MariaDb, mode: str = "incrementing", **keys: object) -> SourceDriver:
    keys = {"db_timezone": "UTC"} | keys
    keys |= {"mode": mode, "poll_interval_ms": 0, "timestamp_column_name": "changed"}
    return SourceDriver(SqlSource, config(database, keys), timeout_ms=30_000)


def sink_of(database: Database | MariaDb, **keys: object) -> SinkDriver:
    return SinkDriver(SqlSink, config(database, keys), timeout_ms=30_000)


def ids(source: SourceDriver, count: int | None = None) -> list[int]:
    return [record.value["id"] for record in source.read(count)]


def test_patterns_find_tables_and_their_timestamps_in_all_schemas(database: Database) -> None:
    database.execute(f"{RESULTS}; {OLD}; create schema lab")
    database.execute(
        "create table lab.t (id int, seen timestamp not null); insert into lab.t values (7, '2020-01-01')"
    )
    with source_of(
        database, "timestamp", table_include_list=".*", timestamp_columns_mapping="lab.t:[seen]"
    ) as source:
        assert sorted(ids(source, 2)) == [1, 7]


@pytest.mark.parametrize("mode", ["incrementing", "timestamp", "timestamp+incrementing"])
def test_a_row_committed_out_of_order_is_still_read(database: Database, mode: str) -> None:
    database.execute(RESULTS)
    with source_of(database, mode) as source, database.connect() as slow:
        slow.execute(OLD)
        database.execute(OLD)
        assert ids(source) == []
        slow.commit()
        assert ids(source, 2) == [1, 2]


def test_the_source_waits_for_an_earlier_id_in_a_prepared_transaction(database: Database) -> None:
    database.execute(RESULTS)
    with source_of(database) as source, database.connect(autocommit=True) as slow:
        slow.execute("begin; select nextval('results_id_seq')")
        database.execute(OLD)
        assert ids(source) == []
        slow.execute("insert into results values (1); prepare transaction 'slow'")
        assert ids(source) == []
        slow.execute("commit prepared 'slow'")
        assert ids(source, 2) == [1, 2]


def test_a_standby_needs_a_delay_because_it_cannot_list_open_transactions() -> None:
    with postgres_server() as server:
        database = server.database()
        database.execute(f"{RESULTS}; {OLD}")
        server.stop()
        (server.directory / "data/standby.signal").touch()
        server.start()

        with source_of(database) as source, pytest.raises(ConnectError, match=r"standby.*delay\.interval"):
            source.read()
        with source_of(database, timestamp_delay_interval_ms=0) as source:
            assert ids(source, 1) == [1]


def test_a_read_only_user_waits_only_for_writers_to_its_own_table(database: Database) -> None:
    database.execute(f"{RESULTS}; create table other (id serial); {OLD}")
    database.execute("create user reader password 'reader'; grant select on results to reader")
    keys = {"connection_user": "reader", "connection_password": "reader", "table_whitelist": "public.results"}
    with source_of(database, **keys) as source, database.connect() as slow:
        slow.execute("insert into other default values; select * from results")
        assert ids(source) == [1]
        slow.execute(OLD)
        database.execute(OLD)
        assert ids(source) == []


@pytest.mark.parametrize("keys", [{}, {"query": "select * from kinds", "topic_prefix": "t"}])
def test_all_column_types_survive_a_table_copy(database: Database, keys: dict[str, Any]) -> None:
    database.execute("""
        create table kinds as select 1 id, 2::int2 a, 3::int8 b, 1.5::real c, 0.1::float8 d,
            61.50::numeric(5,2) e, 1.234 f, true g, 'é'::varchar(3) h, '\\x00ff'::bytea i, date
            '1950-01-02' j, time '03:04:05.678' k, timestamp '2026-01-02T03:04:05.678' l,
            timestamptz '2026-01-02T03:04:05+01' m, '{"a": [1]}'::jsonb n, gen_random_uuid() o,
            array[1, null] p, array['a,"'] q, interval '1 month 2 s' r, '::1'::inet s, array[1.5] t,
            null::date u, int4range(1, 5) v;
        create table test (like kinds)
    """)
    with source_of(database, "bulk", **(keys or {"table_whitelist": "kinds"})) as source:
        (record,) = source.read(1)
    assert (record.value["e"], record.value["m"]) == (
        Decimal("61.50"),
        datetime(2026, 1, 2, 2, 4, 5, tzinfo=UTC),
    )
    for table in ("test", "created"):
        schemas = {"value_converter_schemas_enable": True, "value_converter": "JsonConverter"}
        with sink_of(database, topics=table, auto_create=True, db_timezone="UTC", **schemas) as sink:
            sink.write(record.value, schema=record.value_schema)
    assert database.execute("select test::text from test") == database.execute(
        "select kinds::text from kinds"
    )
    assert database.execute("select e, p from created") == [(Decimal("61.50"), [1, None])]


def test_a_row_that_python_cannot_represent_does_not_affect_other_rows(database: Database) -> None:
    database.execute(f"{RESULTS}; insert into results values (1, 'infinity'), (2, now())")
    with source_of(database, errors_tolerance="all") as source:
        assert (ids(source), len(source.failed_records)) == ([2], 1)


def test_the_source_continues_after_a_lost_connection(database: Database) -> None:
    database.execute(f"{RESULTS}; insert into results select generate_series(1, 50)")
    with source_of(database, batch_max_rows=2) as source:
        first = ids(source, 3)
        database.execute(DROP_CONNECTIONS)
        assert first + ids(source, 47) == list(range(1, 51))


def test_a_query_cannot_write(database: Database) -> None:
    database.execute(RESULTS)
    keys = {"query": "select setval('results_id_seq', 9) id", "topic_prefix": "t"}
    with (
        source_of(database, "bulk", **keys) as source,
        pytest.raises(ConnectError, match="must be read-only"),
    ):
        source.read()
    assert database.execute("select nextval('results_id_seq')") == [(1,)]


def test_json_without_a_schema_keeps_fractions_and_nested_values(database: Database) -> None:
    keys = {"auto_create": True, "auto_evolve": True, "insert_mode": "upsert", "pk_mode": "record_value"}
    with sink_of(database, **keys, pk_fields="Bed", offsets_table="offsets") as sink:
        sink.write({"Bed": 1, "°C": 37}, {"Bed": 1, "°C": 37.2})
        database.execute(DROP_CONNECTIONS)
        sink.write({"Bed": 2, "%(a)s :b": {"c": [1.5]}})
    assert database.execute("select * from test") == [(1, Decimal("37.2"), None), (2, None, {"c": [1.5]})]


@pytest.mark.parametrize(
    "wrong",
    [{"name": "hush hush"}, {"name": "hush"}, {"name": "\0"}, {"seen": "hush"}, {"id": "hush"}, {"n": 2**40}],
)
def test_a_rejected_row_is_an_invalid_record_and_its_error_omits_the_data(
    database: Database, wrong: object
) -> None:
    database.execute("""
        create table test (
            name varchar(4) unique deferrable initially deferred, seen timestamp, id uuid, n int
        );
        insert into test values ('hush')
    """)
    with sink_of(database) as sink, pytest.raises(DataError, match=r"^(?!.*hush)"):
        sink.write(wrong)


@pytest.mark.parametrize(
    ("column", "largest", "too_large"),
    [("int", -(2**31), 2**31), ("varchar(2)", "äö", "abc"), ("numeric(3, 1)", 99.9, 100)],
)
def test_the_error_names_a_column_that_is_too_small(
    database: Database, column: str, largest: object, too_large: object
) -> None:
    database.execute(f"create table test (dose {column})")
    with sink_of(database) as sink:
        sink.write({"dose": largest})
        with pytest.raises(DataError, match=r"column dose .* Widen"):
            sink.write({"dose": too_large})


def test_unusual_values_in_any_column_type_do_not_fail_the_task(database: Database) -> None:
    kinds = [
        "int",
        "numeric",
        "real",
        "bool",
        "text",
        "bytea",
        "date",
        "time",
        "timestamp",
        "interval",
        "jsonb",
        "uuid",
        "int[]",
        "text[]",
        "inet",
    ]
    database.execute(f"create table test ({', '.join(f'c{at} {kind}' for at, kind in enumerate(kinds))})")
    odd = [{"a": 1}, [1, "a", [None]], True, 2**63 - 1, 1e300, "", "\0"]
    with sink_of(database, errors_tolerance="all") as sink:
        sink.write(*({f"c{at}": value} for at in range(len(kinds)) for value in odd), {"c0": 7})
    assert database.execute("select count(*) from test where c0 = 7") == [(1,)]


def test_the_password_of_the_os_user_running_the_worker_is_not_used(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    with pytest.raises(ConnectError, match="no password"):
        sink_of(database, connection_password="")


def test_connecting_is_retried_while_the_server_has_too_many_connections(database: Database) -> None:
    database.execute("create user limited password 'p' connection limit 0")
    with pytest.raises(psycopg.OperationalError) as caught:
        database.connect(user="limited", password="p")
    assert isinstance(connection_error(caught.value), Retry)


def test_a_wrong_password_fails_the_task_and_is_not_shown(database: Database) -> None:
    with pytest.raises(ConnectError, match=r"^(?!.*hush).*rejected.*password authentication failed"):
        sink_of(database, connection_password="hush")


@pytest.mark.parametrize(
    ("kind", "value", "stored"),
    [
        ("bytea", "aGk=", r"\x6869"),
        ("timestamp", "2024-01-01T10:00:00+02:00", "2024-01-01 08:00:00"),
        ("timestamptz(3)", "1970-01-01T00:00:01", "1970-01-01 00:00:01+00"),
        ("jsonb", "x", '"x"'),
        ("numeric[]", [1, 2.5], "{1,2.5}"),
        ("numeric", "POSITIVE_INFINITY", "Infinity"),
        ("hstore", {'a"': None}, r'"a\""=>NULL'),
        ("hstore", '{"a": "b"}', '"a"=>"b"'),
        ("hstore", '"a"=>"b"', '"a"=>"b"'),
    ],
)
def test_a_type_and_its_domain_store_the_same_value(
    database: Database, kind: str, value: object, stored: str
) -> None:
    database.execute(f"create extension hstore; create domain d as {kind}; create table test (a {kind}, b d)")
    with sink_of(database, db_timezone="UTC") as sink:
        sink.write({"a": value, "b": value})
    with database.connect(options="-c TimeZone=UTC") as connection:
        assert connection.execute("select a::text, b::text from test").fetchall() == [(stored, stored)]


def test_a_value_that_its_column_would_misread_is_an_invalid_record(database: Database) -> None:
    database.execute("create extension hstore; create table test (day date, at timestamp, pairs hstore)")
    for value in ({"day": 1_700_000_000_000}, {"at": 1e19}, {"pairs": "a"}):
        with sink_of(database) as sink, pytest.raises(DataError, match="does not fit"):
            sink.write(value)


def test_a_table_name_that_would_be_truncated_is_rejected(database: Database) -> None:
    with (
        sink_of(database, auto_create=True, table_name_format="t" * 64) as sink,
        pytest.raises(ConnectError, match="63 bytes"),
    ):
        sink.write({"a": 1})


@pytest.mark.parametrize("keys", [{}, {"query": "select * from t", "topic_prefix": "t"}])
def test_the_source_reads_domains_and_arrays_of_any_type(database: Database, keys: dict[str, Any]) -> None:
    database.execute("""
        create domain serial_number as int; create domain flag as bool; create domain blob as bytea;
        create type mood as enum ('a', 'b c');
        create table t (id serial_number primary key, f flag, b blob, m mood[], n serial_number[]);
        insert into t values (1, true, 'hi', '{a,b c}', '{1,22}')
    """)
    with source_of(database, incrementing_column_name="id", incrementing_ids_ascend=True, **keys) as source:
        (record,) = source.read(1)
    assert record.value == {"id": 1, "f": True, "b": b"hi", "m": ["a", "b c"], "n": ["1", "22"]}


def test_the_sink_adapts_to_a_column_type_change(database: Database) -> None:
    database.execute(f"""
        create table t (n numeric, at timestamp); alter database {database.name} set timezone = 'Asia/Tokyo'
    """)
    with sink_of(database, topics="t", db_timezone="UTC") as sink:
        sink.write(*[{"at": "1970-01-01T00:00Z"}] * 10)
        database.execute("truncate t; alter table t alter at type timestamptz")
        sink.write({"at": "1970-01-01T00:00Z"})
        assert database.execute("select at from t") == [(datetime(1970, 1, 1, tzinfo=UTC),)]
        database.execute("alter table t alter n type int")
        with pytest.raises(DataError, match="does not fit"):
            sink.write({"n": 1.5})


@pytest.mark.parametrize(("given", "used"), [("off", "on"), ("local", "local")])
def test_the_sink_waits_until_its_commits_are_durable(database: Database, given: str, used: str) -> None:
    database.execute(f"""
        create table t (n int, mode text default current_setting('synchronous_commit'));
        alter database {database.name} set synchronous_commit = {given}
    """)
    with sink_of(database, topics="t") as sink:
        sink.write({"n": 1})
    assert database.execute("select mode from t") == [(used,)]


@pytest.mark.parametrize("name", ["xmin", "__[POSTCOMPILE_x]"])
def test_a_field_with_a_reserved_name_is_an_invalid_record(database: Database, name: str) -> None:
    with sink_of(database, auto_create=True) as sink, pytest.raises(DataError, match="reserved"):
        sink.write({name: 1})


@pytest.mark.parametrize(("option", "silence_s"), [("?socketTimeout=1", 1_000), ("", 0.1)])
def test_the_source_disconnects_from_a_hung_server(
    database: Database, monkeypatch: pytest.MonkeyPatch, option: str, silence_s: float
) -> None:
    monkeypatch.setattr(hang_detector, "SILENCE_S", silence_s)
    database.execute(f"{RESULTS}; {OLD}")
    with source_of(database, connection_url=database.jdbc_keys()["connection.url"] + option) as source:
        assert ids(source) == [1]
        wait_until(lambda: database.execute(f"{OURS} and wait_event = 'ClientRead'"))
        with frozen(database.execute(f"{OURS} order by backend_start")[-1][0]):
            database.execute(OLD)
            assert ids(source, 1) == [2]


def test_the_sink_waits_for_a_slow_statement(database: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hang_detector, "SILENCE_S", 0.05)
    database.execute("create table test (n int, id serial, pause text default pg_sleep(0.4)::text)")
    with sink_of(database) as sink:
        sink.write({"n": 1})
    assert database.execute("select id from test") == [(1,)]


def test_a_restarted_sequence_fails_the_source(database: Database) -> None:
    database.execute(f"{RESULTS}; {OLD}; {OLD}; {OLD}")
    with source_of(database) as source:
        assert ids(source) == [1, 2, 3]
        database.execute("delete from results where id = 3")
        assert ids(source) == []
        source.restart()
        database.execute(f"truncate results restart identity; {OLD}")
        with pytest.raises(ConnectError, match="ids restarted"):
            source.read()


def test_the_sink_sets_identity_columns_and_skips_computed_columns(database: Database) -> None:
    database.execute("""
        create table test (
            id int generated always as identity primary key, number int generated always as identity,
            bpm int, twice int generated always as (bpm * 2) stored
        )
    """)
    with sink_of(database, insert_mode="upsert", pk_mode="record_value", pk_fields="id") as sink:
        sink.write(*({"id": 7, "number": 8, "bpm": bpm, "twice": bpm * 2} for bpm in (60, 70)))
    assert database.execute("select * from test") == [(7, 8, 70, 140)]


@pytest.mark.needs("pgbouncer")
def test_two_sinks_behind_pgbouncer_each_write_their_own_table(database: Database) -> None:
    database.execute("create table pulse (n int); create table glucose (n int)")
    with (
        pgbouncer(database) as pooled,
        SinkDriver(SqlSink, pooled.jdbc_keys() | {"topics": "pulse"}, timeout_ms=60_000) as pulse,
        SinkDriver(SqlSink, pooled.jdbc_keys() | {"topics": "glucose"}, timeout_ms=60_000) as glucose,
    ):
        for _ in range(8):
            pulse.write({"n": 1}, {"n": 1})
            glucose.write({"n": 2}, {"n": 2})
        assert pooled.execute("select name from pg_prepared_statements") == []
    assert [database.execute(f"table {name}") for name in ("pulse", "glucose")] == [[(1,)] * 16, [(2,)] * 16]


def test_the_status_names_the_transaction_that_is_blocking_new_rows(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(table_reader, "_WARNING_S", 0)
    database.execute(RESULTS)
    keys = database.jdbc_keys() | {"mode": "incrementing", "table.whitelist": "results", "topic.prefix": ""}
    with SourceDriver(SqlSource, keys, timeout_ms=60_000) as source, database.connect() as slow:
        slow.execute(OLD)
        database.execute(OLD)
        wait_until(lambda: source.read() == [] and "results are waiting for" in (source.warning or ""))
        slow.commit()
        assert (len(source.read(2)), source.warning) == (2, None)


@pytest.mark.parametrize(
    ("written", "configured", "is_held"),
    [
        ("Europe/Madrid", "UTC", True),
        ("Pacific/Kiritimati", "UTC", True),
        ("Asia/Kathmandu", "Asia/Kolkata", True),
        ("UTC", "America/Lima", True),
        ("Asia/Tokyo", "Asia/Tokyo", False),
        ("America/Lima", "America/Lima", False),
        ("America/Lima", "UTC", False),
    ],
)
def test_the_status_reports_when_the_time_zone_delays_rows(
    database: Database, written: str, configured: str, is_held: bool
) -> None:
    database.execute("create table results (id int primary key, changed timestamp not null)")
    database.execute(
        "insert into results values (1, '2020-01-01'), (2, timezone(%s, now() - interval '2 s'))", written
    )
    with source_of(database, "timestamp", db_timezone=configured) as source:
        assert ids(source, 1) + ids(source) == ([1] if is_held else [1, 2])
        assert (f"db.timezone={configured}" in (source.warning or "")) == is_held
