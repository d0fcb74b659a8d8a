"""Tests that each logical type keeps its meaning in every sink, whichever converter carried it."""

import json
from base64 import b64encode
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple
from uuid import UUID, uuid4

import pyarrow as pa
import pytest
from pyarrow import parquet

from ottla.client.schemas import SchemaRegistry
from ottla.connect import DataError, Schema, Sink, Type
from ottla.connect.connectors.http.sink import HttpSink
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.registered.avro import AvroConverter
from ottla.connect.converters.registered.json_schema import JsonSchemaConverter
from ottla.connect.converters.registered.protobuf import ProtobufConverter
from ottla.testing import SinkDriver
from tests.connect.connectors.http.peers import WebServer
from tests.connect.connectors.sql.conftest import Sqlite
from tests.support.postgres import Database
from tests.system.connectors import logical_types as lists
from tests.system.connectors.logical_types import Entry, avro_record, protobuf_record

LISTS = {"avro": lists.AVRO, "protobuf": lists.PROTOBUF, "connect": lists.CONNECT, "debezium": lists.DEBEZIUM}
CONVERTERS = (JsonConverter, AvroConverter, ProtobufConverter, JsonSchemaConverter)
FOREIGN = {"avro": (AvroConverter, avro_record), "protobuf": (ProtobufConverter, protobuf_record)}
ROUTES = [
    *(pytest.param((name, None), id=name) for name in FOREIGN),
    *(pytest.param((name, via), id=f"{name}-{via.__name__}") for name in LISTS for via in CONVERTERS),
]
"""A list in its own format, or after a connector has written it with a converter."""
FORMATS = "io.confluent.connect.s3.format"
PARQUET = {"format.class": f"{FORMATS}.parquet.ParquetFormat"}
CONVERTED_FOR_DATA_FRAMES = ("io.debezium.time.ZonedTimestamp", "io.debezium.data.VariableScaleDecimal")


class Row(NamedTuple):
    """A record that has a field for each entry of a list."""

    entries: dict[str, Entry]
    converter: dict[str, str]
    data: bytes | None
    schema: Any
    value: Any

    def write(self, sink: type[Sink], config: dict[str, Any]) -> None:
        with SinkDriver(sink, config | self.converter, timeout_ms=60_000) as driver:
            driver.write(self.data)
            driver.commit()

    @property
    def meanings(self) -> dict[str, Any]:
        return {name: entry.meaning for name, entry in self.entries.items()}


def new_row(name: str, entries: dict[str, Entry], via: Any = None) -> Row:
    settings = {"schema.registry.url": f"mock://{uuid4()}"}
    data = None
    if name in FOREIGN:
        own, record = FOREIGN[name]
        data = record(entries, settings["schema.registry.url"])
        schema, value = own.from_properties(settings).deserialize("test", data)
    else:
        schema = Schema(Type.STRUCT, name="Row", fields={key: entry.type for key, entry in entries.items()})
        value = {key: entry.value for key, entry in entries.items()}
    if via is not None:
        settings = {"schemas.enable": "true"} if via is JsonConverter else settings
        data = via.from_properties(settings).serialize("test", schema, value)
    converter = {f"value.converter.{key}": text for key, text in settings.items()}
    return Row(entries, {"value.converter": (via or own).class_name, **converter}, data, schema, value)


@pytest.fixture(scope="module", params=ROUTES)
def row(request: pytest.FixtureRequest) -> Row:
    name, via = request.param
    return new_row(name, LISTS[name], via)


def without_utc(value: Any) -> Any:
    """A column for an instant may lack the zone, which is then `db.timezone`."""
    return value.replace(tzinfo=None) if isinstance(value, datetime) and not value.utcoffset() else value


@pytest.mark.needs("postgres")
def test_new_postgresql_columns_preserve_logical_types(row: Row, database: Database) -> None:
    row.write(SqlSink, {**database.jdbc_keys(), "auto.create": True})
    columns = (f'"{name}"' for name in row.entries)
    [stored] = database.execute(f"select {', '.join(columns)} from test")
    values = [each.astimezone(UTC) if isinstance(each, datetime) and each.tzinfo else each for each in stored]
    assert dict(zip(row.entries, map(without_utc, values), strict=True)) == {
        name: without_utc(meaning) for name, meaning in row.meanings.items()
    }


SPANS = ("PT27000.005S", "P0M0DT27000.005S", "P0Y0M0DT7H30M0.005S")
OF_TEXT: dict[type, Callable[[Any], Any]] = {
    **{kind: kind.fromisoformat for kind in (date, time, datetime)},
    **{kind: kind for kind in (Decimal, UUID)},
    **dict.fromkeys((dict, list), json.loads),
    timedelta: dict.fromkeys(SPANS, lists.SPAN).get,
}


def test_new_sqlite_columns_preserve_logical_types(row: Row, tmp_path: Path) -> None:
    database = Sqlite(tmp_path / "lab.db")
    row.write(SqlSink, database.config(auto_create=True))
    for name, meaning in row.meanings.items():
        [(stored,)] = database.execute(f'select "{name}" from test')
        assert OF_TEXT.get(type(meaning), lambda plain: plain)(stored) == without_utc(meaning), name


def test_parquet_uses_native_types_for_numeric_times_and_keeps_all_other_values(
    row: Row, tmp_path: Path
) -> None:
    drop = {"transforms": "t", "transforms.t.type": "ReplaceField$Value", "transforms.t.exclude": "empty"}
    drop["transforms.t.optional.fields"] = "empty"
    row.write(S3SinkConnector, {"store.folder": tmp_path, **PARQUET, **drop})
    [path] = tmp_path.rglob("*.parquet")
    table = parquet.ParquetFile(path).read()
    assert set(table.column_names) == row.entries.keys() - {"empty"}
    for name in table.column_names:
        meaning = row.meanings[name]
        if isinstance(meaning, date | time) and not isinstance(row.value[name], str):
            assert pa.types.is_temporal(table[name].type), name
            assert table[name].cast(pa.scalar(meaning).type).to_pylist() == [meaning], name
        elif isinstance(meaning, timedelta) and isinstance(row.value[name], int):
            assert table[name].cast(pa.duration("us")).to_pylist() == [meaning], name
        elif (row.schema.fields[name].name or "").startswith("io.debezium.time.Iso"):
            assert table[name].to_pylist() == [row.value[name].removesuffix("Z")], name
        elif row.schema.fields[name].name in CONVERTED_FOR_DATA_FRAMES:
            assert table[name].to_pylist() == [meaning], name
        else:
            assert table[name].to_pylist() == [row.value[name]], name


def test_a_field_with_no_parquet_type_is_reported_with_a_suggested_fix(tmp_path: Path) -> None:
    with pytest.raises(DataError, match=r"field empty\. Drop it with ReplaceField"):
        new_row("protobuf", lists.PROTOBUF).write(S3SinkConnector, {"store.folder": tmp_path, **PARQUET})


def test_avro_and_json_lines_files_accept_every_type(row: Row, tmp_path: Path) -> None:
    for name in ("avro.AvroFormat", "json.JsonFormat"):
        row.write(S3SinkConnector, {"store.folder": tmp_path / name, "format.class": f"{FORMATS}.{name}"})
        assert list(tmp_path.glob(f"{name}/topics/test/*/*"))


def test_records_are_partitioned_by_day_and_a_time_without_a_date_is_invalid(
    row: Row, tmp_path: Path
) -> None:
    daily = {
        "partitioner.class": "io.confluent.connect.storage.partitioner.DailyPartitioner",
        "timestamp.extractor": "RecordField",
    }
    for name, meaning in row.meanings.items():
        config = {**daily, "store.folder": tmp_path / name, "timestamp.field": name}
        if isinstance(meaning, date):
            row.write(S3SinkConnector, config)
            assert list(tmp_path.glob(f"{name}/topics/test/year=2026/month=03/day=01/*")), name
        elif isinstance(meaning, time | timedelta) or name == "time_year":
            with pytest.raises(DataError, match=f"The field {name} must contain a date"):
                row.write(S3SinkConnector, config)


def as_json(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: as_json(item) for key, item in value.items()}
    return b64encode(value).decode() if isinstance(value, bytes) else value


def test_an_http_receiver_can_read_each_value_without_its_schema(row: Row) -> None:
    with WebServer() as server:
        row.write(HttpSink, {"http.api.url": server.url, "request.body.format": "json"})
    (received,) = json.loads(server.calls[0].body, parse_float=Decimal)

    assert received.keys() == row.meanings.keys()
    for name, meaning in row.meanings.items():
        if isinstance(meaning, date | time):
            assert type(meaning).fromisoformat(received[name]) == meaning, name
        elif isinstance(meaning, timedelta):
            assert received[name] in ("PT27000.005000S", "P0M0DT27000.005S", "P0Y0M0DT7H30M0.005S"), name
        elif isinstance(meaning, Decimal | UUID):
            assert str(received[name]) == str(meaning), name
        else:
            assert received[name] == as_json(row.value[name]), name


@pytest.mark.parametrize(
    ("name", "entry"),
    [
        ("avro", lists.AVRO["timestamp_nanos"]._replace(value=1)),
        ("protobuf", Entry("google.protobuf.Duration", "0.000000001s", None)),
    ],
)
def test_a_database_rejects_nanoseconds_with_a_suggested_fix(name: str, entry: Entry, tmp_path: Path) -> None:
    with pytest.raises(DataError, match=r"nanoseconds\. Use an integer column"):
        new_row(name, {"t": entry}).write(SqlSink, Sqlite(tmp_path / "lab.db").config(auto_create=True))


@pytest.mark.parametrize("name", FOREIGN)
def test_a_converter_can_write_with_the_schema_that_it_has_read(name: str) -> None:
    converter, record = FOREIGN[name]
    url = f"mock://{uuid4()}"
    data = record(LISTS[name], url)
    registry = SchemaRegistry(url)
    registry.register_blocking("test-value", registry.latest_blocking("row")[1])
    settings = {"schema.registry.url": url, "use.latest.version": "true", "auto.register.schemas": "false"}
    configured = converter.from_properties(settings)
    schema, value = configured.deserialize("test", data)
    assert configured.deserialize("test", configured.serialize("test", schema, value)) == (schema, value)


def test_avro_logical_types_survive_a_round_trip_through_connect() -> None:
    entries = {name: entry for name, entry in lists.AVRO.items() if entry.type["type"] != "fixed"}
    url = new_row("avro", entries, AvroConverter).converter["value.converter.schema.registry.url"]
    _, written = SchemaRegistry(url).latest_blocking("test-value")
    assert [field["type"].get("logicalType") for field in json.loads(written.text)["fields"]] == [
        entry.type["logicalType"] for entry in entries.values()
    ]
