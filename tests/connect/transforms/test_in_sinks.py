"""Tests for transformations in a sink's task, which reads the type headers and skips unused keys."""

import json
import sqlite3
from contextlib import closing

import pytest

from ottla.client import ConsumerRecord
from ottla.connect import transforms
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.values.type_header import VALUE_HEADER
from ottla.testing import SinkDriver


def chain(*steps):
    config = {"transforms": ",".join(f"t{number}" for number in range(len(steps)))}
    for number, (kind, *settings) in enumerate(map(str.split, steps)):
        config[f"transforms.t{number}.type"] = kind
        config |= dict(f"transforms.t{number}.{setting}".split("=") for setting in settings)
    return config


def stored(tmp_path, config, value, types, key=None):
    """Return each column's type and value in the table that a SQL sink creates for one record."""
    file = tmp_path / "report.db"
    file.touch()
    config |= {"topics": "t", "connection.url": f"jdbc:sqlite:{file}", "auto.create": "true"}
    with SinkDriver(SqlSink, config) as sink:
        headers = ((VALUE_HEADER, types.encode()),)
        sink.write_records([ConsumerRecord("t", 0, 0, 0, key, json.dumps(value).encode(), headers)])
    with closing(sqlite3.connect(file)) as database:
        columns = database.execute("select name, type from pragma_table_info('t')").fetchall()
        values = database.execute("select * from t").fetchone()
    return {name: (kind, value) for (name, kind), value in zip(columns, values, strict=True)}


@pytest.mark.parametrize(("day", "day_type"), [("1980-05-17", "date-text"), (3789, "date")])
def test_swapped_columns_are_created_with_their_own_types(tmp_path, day, day_type):
    config = chain("ReplaceField$Value renames=a:b,b:a")
    columns = stored(tmp_path, config, {"a": day, "b": "1234"}, f"a={day_type}&b=bytes")
    assert columns == {"a": ("BLOB", b"\xd7\x6d\xf8"), "b": ("DATE", "1980-05-17")}


def test_a_masked_date_and_a_converted_time_fit_their_columns(tmp_path):
    config = chain(
        "MaskField$Value fields=a",
        "TimestampConverter$Value field=b target.type=string format=HH:mm timezone=Europe/Madrid",
    )
    columns = stored(tmp_path, config, {"a": "1980-05-17", "b": "08:30:00"}, "a=date-text&b=time-local")
    assert columns == {"a": ("DATE", "1970-01-01"), "b": ("TEXT", "08:30")}


@pytest.mark.parametrize(
    ("steps", "settings"),
    [
        (["Cast$Value spec=a:string", "RegexRouter regex=.* replacement=t", "ExtractNewRecordState"], {}),
        (["ValueToKey fields=a", "Cast$Key spec=a:string"], {"pk.mode": "record_key"}),
    ],
)
def test_a_binary_key_that_no_transformation_reads_is_not_decoded(tmp_path, steps, settings):
    assert stored(tmp_path, chain(*steps) | settings, {"a": "7"}, "a=string", key=b"\xff\0")["a"][1] == "7"


def test_only_the_key_variants_of_the_built_in_plugins_read_the_key():
    readers = {plugin.class_name for plugin in transforms.PLUGINS if plugin.uses_key}
    assert readers == {
        plugin.class_name for plugin in transforms.PLUGINS if plugin.class_name.endswith("$Key")
    }


def test_a_tombstone_deletes_its_row_after_value_to_key(tmp_path):
    file = tmp_path / "report.db"
    file.touch()
    config = chain("ValueToKey fields=a") | {"topics": "t", "connection.url": f"jdbc:sqlite:{file}"}
    config |= {"auto.create": "true", "pk.mode": "record_key", "delete.enabled": "true"}
    with SinkDriver(SqlSink, config) as sink:
        sink.write({"a": 7, "b": 1}, None, key={"a": 7, "ward": "x"})
    with closing(sqlite3.connect(file)) as database:
        assert database.execute("select * from t").fetchall() == []
