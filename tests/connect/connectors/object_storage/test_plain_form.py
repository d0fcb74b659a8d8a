"""An archive has no type headers, so its dates, times and decimals must be readable without them."""

from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from pyarrow import parquet

from ottla.client import ConsumerRecord
from ottla.connect import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.values.type_header import KEY_HEADER, RAW, VALUE_HEADER
from tests.connect.connectors.object_storage.test_sink import (
    FORMATS,
    PARQUET,
    PARTITIONERS,
    avro_objects,
    new_sink,
    objects,
)

pytestmark = pytest.mark.integration

WITH_SCHEMAS = {"key.converter": "JsonConverter", "value.converter": "JsonConverter"}
JSON_KEYS = {"store.kafka.keys": True, "keys.format.class": f"{FORMATS}.json.JsonFormat"}
NUMERIC = Schema(
    Type.STRUCT,
    name="io.debezium.data.VariableScaleDecimal",
    fields={"scale": Schema(Type.INT32), "value": Schema(Type.BYTES)},
)


def debezium(name: str, type_: Type = Type.INT64) -> Schema:
    return Schema(type_, name=f"io.debezium.time.{name}")


def row_of(schema: Schema) -> Schema:
    return Schema(Type.STRUCT, fields={"v": schema})


FIELDS = [
    (decimal_schema(2), Decimal("61.50"), "61.50"),
    (decimal_schema(3), Decimal("6.150"), "6.150"),
    (NUMERIC, {"scale": 2, "value": b"\x18\x06"}, "61.50"),
    (Schema(Type.ARRAY, value_schema=decimal_schema(2)), [Decimal("61.50")], "[61.50]"),
    (DATE_SCHEMA, date(1980, 5, 17), '"1980-05-17"'),
    (TIME_SCHEMA, time(8, 30), '"08:30:00"'),
    (TIMESTAMP_SCHEMA, datetime(2026, 1, 2, 3, 4, tzinfo=UTC), '"2026-01-02T03:04:00Z"'),
    (debezium("Date", Type.INT32), 3789, '"1980-05-17"'),
    (debezium("MicroTime"), 30_600_000_000, '"08:30:00"'),
    (debezium("MicroTimestamp"), 1_767_323_040_000_000, '"2026-01-02T03:04:00"'),
    (debezium("MicroDuration"), 90_000_000, '"PT90S"'),
]


def record(value: bytes, key: bytes | None = None, **types: str) -> Any:
    names = {"value_types": VALUE_HEADER, "key_types": KEY_HEADER}
    return ConsumerRecord(
        "pulse", 0, 0, 0, key, value, tuple((names[name], text.encode()) for name, text in types.items())
    )


def enveloped(schema: Schema, value: Any) -> bytes:
    return JsonConverter().serialize("pulse", schema, value) or b""


def archive(folder: Path, settings: dict[str, Any], *records: Any) -> None:
    with new_sink(folder, settings) as sink:
        sink.write_records(records)
        sink.commit()


def lines(folder: Path) -> list[str]:
    return [path.read_text().strip() for path in sorted(folder.rglob("*.json"))]


@pytest.mark.parametrize(("schema", "value", "text"), FIELDS)
def test_json_lines_spell_out_keys_and_values_that_have_a_schema(
    tmp_path: Path, schema: Schema, value: Any, text: str
) -> None:
    written = record(enveloped(row_of(schema), {"v": value}), enveloped(schema, value))
    archive(tmp_path, WITH_SCHEMAS | JSON_KEYS, written)
    assert lines(tmp_path) == [f'{{"v":{text}}}', text]


def test_json_lines_spell_out_stored_base64_by_its_header(tmp_path: Path) -> None:
    weights = [record(b'{"kg":"GAY="}', value_types=f"kg=decimal:{scale}") for scale in (2, 3)]
    archive(tmp_path, {}, *weights)
    assert lines(tmp_path) == ['{"kg":61.50}\n{"kg":6.150}']


@pytest.mark.parametrize("has_schema", [True, False])
def test_base64_on_request_keeps_the_json_converters_bytes(tmp_path: Path, has_schema: bool) -> None:
    schema = Schema(Type.STRUCT, fields={"kg": decimal_schema(2), "born": DATE_SCHEMA})
    written = record(b'{"kg":"GAY=","born":3789}', value_types="kg=decimal:2&born=date")
    if has_schema:
        written = record(enveloped(schema, {"kg": Decimal("61.50"), "born": date(1980, 5, 17)}))
    archive(tmp_path, {"json.decimal.format": "BASE64", **(WITH_SCHEMAS if has_schema else {})}, written)
    assert lines(tmp_path) == ['{"kg":"GAY=","born":3789}']


def test_a_null_is_not_replaced_by_its_default(tmp_path: Path) -> None:
    schema = row_of(Schema(Type.INT32, optional=True, default=7))
    archive(tmp_path, WITH_SCHEMAS, record(enveloped(schema, {"v": None})))
    assert lines(tmp_path) == ['{"v":null}']


@pytest.mark.parametrize(
    ("schema", "value", "folder"),
    [
        (debezium("Date", Type.INT32), 3789, "v=1980-05-17"),
        (DATE_SCHEMA, date(1980, 5, 17), "v=1980-05-17"),
        (decimal_schema(2), Decimal("61.50"), "v=61.50"),
    ],
)
def test_a_field_names_its_folder_in_the_plain_form(
    tmp_path: Path, schema: Schema, value: Any, folder: str
) -> None:
    by_field = {"partitioner.class": f"{PARTITIONERS}.FieldPartitioner", "partition.field.name": "v"}
    archive(tmp_path, WITH_SCHEMAS | by_field, record(enveloped(row_of(schema), {"v": value})))
    assert list(objects(tmp_path)) == [f"{folder}/pulse+0+0000000000.json"]


def test_a_key_is_found_in_a_value_that_encodes_it_differently(tmp_path: Path) -> None:
    value = enveloped(row_of(debezium("Date", Type.INT32)), {"v": 3789})
    archive(tmp_path, {"value.converter": "JsonConverter"}, record(value, b'{"v":3789}', key_types="v=date"))
    assert lines(tmp_path) == ['{"v":"1980-05-17"}']


def test_a_key_that_is_not_stored_is_not_decoded(tmp_path: Path) -> None:
    archive(tmp_path, {"store.kafka.keys": False}, record(b"72", (7).to_bytes(8)))
    assert lines(tmp_path) == ["72"]


def test_parquet_keeps_a_durations_unit_and_gives_a_local_time_no_zone(tmp_path: Path) -> None:
    fields = {"took": debezium("MicroDuration"), "seen": debezium("IsoTimestamp", Type.STRING)}
    value = {"took": 90_000_000, "seen": "2026-01-02T03:04:00Z"}
    archive(tmp_path, PARQUET, record(enveloped(Schema(Type.STRUCT, fields=fields), value)))
    [path] = tmp_path.rglob("*.parquet")
    expected = {"took": timedelta(seconds=90), "seen": "2026-01-02T03:04:00"}
    assert parquet.ParquetFile(path).read().to_pylist() == [expected]


@pytest.mark.parametrize("name", ["avro.AvroFormat", "parquet.ParquetFormat"])
@pytest.mark.parametrize(
    ("schema", "value"), [(decimal_schema(2), Decimal("61.50")), (DATE_SCHEMA, date(1980, 5, 17))]
)
def test_avro_and_parquet_keep_the_type_of_a_key(
    tmp_path: Path, name: str, schema: Schema, value: Any
) -> None:
    settings = {"store.kafka.keys": True, "keys.format.class": f"{FORMATS}.{name}"}
    archive(
        tmp_path, WITH_SCHEMAS | settings, record(enveloped(Schema(Type.INT32), 1), enveloped(schema, value))
    )
    columns = [parquet.ParquetFile(path).read()["key"].to_pylist() for path in tmp_path.rglob("*.parquet")]
    assert [*avro_objects(tmp_path).values(), *columns] == [[value]]


def test_a_schemaless_key_is_stored_in_the_plain_form(tmp_path: Path) -> None:
    archive(tmp_path, {"store.kafka.keys": True}, record(b"72", b'{"kg":"GAY="}', key_types="kg=decimal:2"))
    assert list(avro_objects(tmp_path).values()) == [['{"kg":61.50}']]


def test_headers_are_stored_as_they_were_written(tmp_path: Path) -> None:
    texts = ["007", "61.50", "1980-05-17", "08:30:00", "2026-01-02T03:04:00", "2026-01-02T03:04:00.000Z"]
    written = record(b"72")._replace(headers=tuple(("h", text.encode()) for text in texts))
    archive(tmp_path, {"store.kafka.headers": True}, written)
    assert list(avro_objects(tmp_path).values()) == [[[{"key": "h", "value": text} for text in texts]]]


def payload(data: bytes) -> Any:
    """Return a record as a source writes it if its value is bytes."""
    return record(data, value_types=f"={RAW}")


PAYLOADS = [b"007", b"1e3", b'{"kg": 61.50}', b"\xff\x00"]


def test_json_lines_keep_the_text_of_a_payload(tmp_path: Path) -> None:
    archive(tmp_path, {}, *map(payload, PAYLOADS))
    assert lines(tmp_path)[0].split() == ['"007"', '"1e3"', '{"kg":61.50}', '"/wA="']


def test_the_byte_array_format_keeps_every_payload_unchanged(tmp_path: Path) -> None:
    archive(tmp_path, {"format.class": f"{FORMATS}.bytearray.ByteArrayFormat"}, *map(payload, PAYLOADS))
    assert [path.read_bytes() for path in tmp_path.rglob("*.bin")] == [b"\n".join([*PAYLOADS, b""])]


def test_avro_keeps_every_payload_unchanged(tmp_path: Path) -> None:
    archive(tmp_path, {"format.class": f"{FORMATS}.avro.AvroFormat"}, *map(payload, PAYLOADS))
    assert list(avro_objects(tmp_path).values()) == [PAYLOADS]
