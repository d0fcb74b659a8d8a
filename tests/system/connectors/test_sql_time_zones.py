"""Tests that the SQL connectors ask for `db.timezone` exactly when a value needs it."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from ottla.connect import ConnectError, DataError, Schema, Type
from ottla.connect.api.schema import TIMESTAMP_SCHEMA
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.connectors.sql.source import table_reader
from ottla.connect.connectors.sql.source.source import SqlSource
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.connectors.sql.conftest import Sqlite

EVENING = datetime(2026, 2, 11, 20, 30, tzinfo=UTC)
ROW = Schema(Type.STRUCT, fields={"id": Schema(Type.INT32), "seen": TIMESTAMP_SCHEMA.as_optional()})
MADRID = {"db.timezone": "Europe/Madrid"}


@pytest.fixture(
    params=[
        "sqlite",
        *(pytest.param(name, marks=pytest.mark.needs(name)) for name in ("postgres", "mariadb")),
    ]
)
def db(request, tmp_path):
    """A database, whose `keys` connect to it, and whose `local` is the type for a time without a zone."""
    if request.param == "sqlite":
        db = Sqlite(tmp_path / "lab.db")
        return db.execute, db.config(), "datetime"
    db = request.getfixturevalue("database" if request.param == "postgres" else "mariadb")
    return db.execute, db.jdbc_keys(), "timestamp" if request.param == "postgres" else "datetime"


def sink(keys):
    return SinkDriver(
        SqlSink, {"topics": "visits", "value.converter": "JsonConverter", **keys}, timeout_ms=30_000
    )


def source(keys):
    settings = {"mode": "bulk", "table.whitelist": "visits", "topic.prefix": "", **keys}
    return SourceDriver(SqlSource, settings, timeout_ms=30_000)


def test_a_table_that_the_sink_created_needs_no_zone(db):
    _, keys, _ = db
    with sink(keys | {"auto.create": "true"}) as writer:
        writer.write({"id": 1, "seen": EVENING}, schema=ROW)
    with source(keys) as reader:
        assert reader.read(1)[0].value["seen"] == EVENING


def test_a_local_column_needs_the_zone_once_it_gets_a_value(db):
    execute, keys, local = db
    execute(f"create table visits (id int, seen {local})")
    with sink(keys) as writer, source(keys) as reader:
        writer.write({"id": 1, "seen": None}, schema=ROW)
        assert reader.read(1)[0].value["seen"] is None
        with pytest.raises(ConnectError, match=r"Set db\.timezone") as error:
            writer.write({"id": 2, "seen": EVENING}, schema=ROW)
        assert not isinstance(error.value, DataError)

    execute("delete from visits")
    with sink(keys | MADRID) as writer:
        writer.write({"id": 2, "seen": EVENING}, schema=ROW)
    assert str(execute("select seen from visits")[0][0]) == "2026-02-11 21:30:00"

    with source(keys | MADRID) as reader:
        assert reader.read(1)[0].value["seen"] == EVENING
    with source(keys | {"errors.tolerance": "all"}) as reader, pytest.raises(ConnectError, match="Set db"):
        reader.read(1)


def test_a_local_time_that_does_not_exist_is_an_invalid_record(db):
    execute, keys, local = db
    execute(f"create table visits (id int, seen {local})")
    execute("insert into visits values (1, '2026-03-29 02:30:00'), (2, '2026-03-29 03:30:00')")
    with source(keys | MADRID | {"errors.tolerance": "all"}) as reader:
        assert (reader.read(1)[0].value["id"], len(reader.failed_records)) == (2, 1)


def test_polling_by_a_local_time_misses_no_row_when_the_clocks_go_back(tmp_path, monkeypatch):
    db = Sqlite(tmp_path / "lab.db")
    db.execute("create table visits (id integer primary key, seen datetime not null)")
    now = datetime(2026, 10, 24, 23, 30, tzinfo=UTC)
    monkeypatch.setattr(table_reader, "_clock", lambda _: now + timedelta(seconds=30))
    polling = {"mode": "timestamp", "timestamp.column.name": "seen", "poll.interval.ms": 0}

    found = []
    with source(db.config() | MADRID | polling | {"timestamp.delay.interval.ms": 0}) as reader:
        for number in range(30):
            local = now.astimezone(ZoneInfo("Europe/Madrid")).replace(tzinfo=None)
            db.execute(f"insert into visits values ({number}, '{local}')")
            found += [record.value["id"] for record in reader.read()]
            assert reader.warning is None
            now += timedelta(minutes=7)

    assert sorted(found) == list(range(30))
