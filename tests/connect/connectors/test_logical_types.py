"""Each logical type for times has the same meaning in all sinks, whichever converter has carried it."""

import json
from collections.abc import Callable
from datetime import UTC, date, datetime, time
from io import BytesIO
from pathlib import Path
from typing import Any, NamedTuple
from uuid import UUID, uuid4

import fastavro
import pyarrow as pa
import pytest
from pyarrow import parquet

from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import id_prefix
from ottla.connect import DataError, Schema, Sink, Type
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.connect.connectors.sql.sink import SqlSink
from ottla.connect.converters.registered.avro import AvroConverter
from ottla.testing import SinkDriver
from tests.connect.connectors.sql.conftest import Sqlite

DAY = date(2026, 3, 1)
CLOCK = time(7, 30, 0, 5_000)
LOCAL = datetime.combine(DAY, CLOCK)
INSTANT = LOCAL.replace(tzinfo=UTC)
DAYS = 20_513
CLOCK_MS = 27_000_005
MS = DAYS * 86_400_000 + CLOCK_MS
AVRO: dict[str, tuple[int, date | time]] = {
    "date": (DAYS, DAY),
    "time-millis": (CLOCK_MS, CLOCK),
    "time-micros": (CLOCK_MS * 10**3, CLOCK),
    "timestamp-millis": (MS, INSTANT),
    "timestamp-micros": (MS * 10**3, INSTANT),
    "timestamp-nanos": (MS * 10**6, INSTANT),
    "local-timestamp-millis": (MS, LOCAL),
    "local-timestamp-micros": (MS * 10**3, LOCAL),
    "local-timestamp-nanos": (MS * 10**6, LOCAL),
}
"""The list of Avro 1.12's specification."""
NAMED: dict[str, tuple[object, date | time]] = {
    "org.apache.kafka.connect.data.Date": (DAY, DAY),
    "org.apache.kafka.connect.data.Time": (CLOCK, CLOCK),
    "org.apache.kafka.connect.data.Timestamp": (INSTANT, INSTANT),
    "io.debezium.time.Date": (DAYS, DAY),
    "io.debezium.time.Time": (CLOCK_MS, CLOCK),
    "io.debezium.time.MicroTime": (CLOCK_MS * 10**3, CLOCK),
    "io.debezium.time.NanoTime": (CLOCK_MS * 10**6, CLOCK),
    "io.debezium.time.Timestamp": (MS, LOCAL),
    "io.debezium.time.MicroTimestamp": (MS * 10**3, LOCAL),
    "io.debezium.time.NanoTimestamp": (MS * 10**6, LOCAL),
}


class Case(NamedTuple):
    """A record whose field `t` means `meaning`."""

    converter: str
    write: Callable[[SinkDriver, str], None]
    meaning: date | time


def avro_record(field_type: dict[str, Any], datum: object, registry: str) -> bytes:
    """Return a record as another program writes it, without Connect's attributes."""
    schema: Any = {"type": "record", "name": "Row", "fields": [{"name": "t", "type": field_type}]}
    id_ = SchemaRegistry(registry).register_blocking("row", ResolvedSchema("AVRO", json.dumps(schema)))
    data = BytesIO()
    fastavro.schemaless_writer(data, schema, {"t": datum})
    return id_prefix(id_.number) + data.getvalue()


def avro_type(name: str) -> dict[str, str]:
    return {"type": "int" if name in ("date", "time-millis") else "long", "logicalType": name}


def of_avro(name: str) -> Any:
    datum, meaning = AVRO[name]
    case = Case("Avro", lambda sink, url: sink.write(avro_record(avro_type(name), datum, url)), meaning)
    return pytest.param(case, id=name)


def of_name(name: str, converter: str) -> Any:
    value, meaning = NAMED[name]
    field = Schema(Type.INT32 if name.endswith((".Date", ".Time")) else Type.INT64, name=name, version=1)
    schema = Schema(Type.STRUCT, name="Row", fields={"t": field})
    case = Case(converter, lambda sink, _: sink.write({"t": value}, schema=schema), meaning)
    return pytest.param(case, id=f"{name}-{converter}")


CASES = [
    *map(of_avro, AVRO),
    *(of_name(name, converter) for name in NAMED for converter in ("Json", "Avro", "Protobuf", "JsonSchema")),
]


def write(case: Case, sink: type[Sink], config: dict[str, object]) -> None:
    url = f"mock://{uuid4()}"
    key, value = ("schemas.enable", "true") if case.converter == "Json" else ("schema.registry.url", url)
    converter = {"value.converter": f"{case.converter}Converter", f"value.converter.{key}": value}
    with SinkDriver(sink, config | converter, timeout_ms=60_000) as driver:
        case.write(driver, url)
        driver.commit()


@pytest.mark.parametrize("case", CASES)
def test_a_table_gets_the_time(case: Case, tmp_path: Path) -> None:
    database = Sqlite(tmp_path / "lab.db")
    write(case, SqlSink, database.config(auto_create=True))
    assert database.execute("select t from test") == [(str(case.meaning).removesuffix("+00:00"),)]


@pytest.mark.parametrize("case", CASES)
def test_a_column_of_parquet_gets_the_time(case: Case, tmp_path: Path) -> None:
    format_class = "io.confluent.connect.s3.format.parquet.ParquetFormat"
    write(case, S3SinkConnector, {"store.folder": tmp_path, "format.class": format_class})
    [path] = tmp_path.rglob("*.parquet")
    column = parquet.ParquetFile(path).read()["t"]
    assert pa.types.is_temporal(column.type)
    assert column.cast(pa.scalar(case.meaning).type).to_pylist() == [case.meaning]


@pytest.mark.parametrize("case", CASES)
def test_a_record_is_filed_under_its_day_and_a_time_without_a_day_is_invalid(
    case: Case, tmp_path: Path
) -> None:
    config: dict[str, object] = {
        "store.folder": tmp_path,
        "partitioner.class": "io.confluent.connect.storage.partitioner.DailyPartitioner",
        "timestamp.extractor": "RecordField",
        "timestamp.field": "t",
    }
    if isinstance(case.meaning, time):
        with pytest.raises(DataError, match="The field t"):
            write(case, S3SinkConnector, config)
    else:
        write(case, S3SinkConnector, config)
        assert list(tmp_path.glob("topics/test/year=2026/month=03/day=01/*"))


@pytest.mark.parametrize(
    ("field_type", "datum", "text"),
    [
        ({"size": 16, "logicalType": "uuid"}, UUID(int=7).bytes, str(UUID(int=7))),
        (
            {"size": 12, "logicalType": "duration"},
            bytes([1, 0, 0, 0, 2, 0, 0, 0, 5, 0, 0, 0]),
            "P1M2DT0.005S",
        ),
    ],
)
def test_a_table_gets_the_meaning_of_fixed_bytes(
    field_type: dict[str, object], datum: bytes, text: str, tmp_path: Path
) -> None:
    fixed = {"type": "fixed", "name": "Fixed", **field_type}
    database = Sqlite(tmp_path / "lab.db")
    case = Case("Avro", lambda sink, url: sink.write(avro_record(fixed, datum, url)), DAY)
    write(case, SqlSink, database.config(auto_create=True))
    assert database.execute("select t from test") == [(text,)]


@pytest.mark.parametrize("name", AVRO)
def test_avro_keeps_its_logical_type_on_the_way_through_connect(name: str) -> None:
    url = f"mock://{uuid4()}"
    converter = AvroConverter.configured({"schema.registry.url": url})
    schema, value = converter.deserialize("a", avro_record(avro_type(name), AVRO[name][0], url))
    converter.serialize("b", schema, value)
    _, written = SchemaRegistry(url).latest_blocking("b-value")
    assert json.loads(written.text)["fields"][0]["type"]["logicalType"] == name
