"""One sample of each logical type, as a source has it and as a sink receives it from plain JSON."""

from base64 import b64encode
from dataclasses import replace
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID

import pytest

from ottla.connect import Record, Schema, SourceRecord, Transformation, Type, decimal_schema
from ottla.connect.config.plugins import Plugins
from ottla.connect.values.logical_types import logical_type
from ottla.connect.values.plain_form import plain_type, plain_value
from ottla.connect.values.type_header import KEY_HEADER, VALUE_HEADER, field_types, with_types

ID = "123e4567-e89b-12d3-a456-426614174000"
SECONDS = 1_772_353_800
"""2026-03-01T08:30:00Z."""
_PLUGINS = Plugins()


class Sample(NamedTuple):
    schema: Schema
    value: Any
    text: str | None
    """The value as a string, or None for a struct that has no such form."""


def _sample(name: str, value: Any, text: str | None, kind: Type | None = None) -> Sample:
    kinds = {int: Type.INT64, str: Type.STRING, bytes: Type.BYTES, dict: Type.STRUCT, float: Type.FLOAT64}
    parts = value if isinstance(value, dict) else {}
    fields = {field: Schema(kinds[type(part)]) for field, part in parts.items()}
    return Sample(Schema(kind or kinds[type(value)], name=name, fields=fields), value, text)


_DAY, _CLOCK, _LOCAL, _INSTANT = "2026-03-01", "08:30:00", "2026-03-01T08:30:00", "2026-03-01T08:30:00Z"
_CONNECT, _TIME, _DATA = "org.apache.kafka.connect.data.", "io.debezium.time.", "io.debezium.data."
_AVRO = "org.apache.avro."
SAMPLES = [
    Sample(decimal_schema(2), Decimal("61.50"), "61.50"),
    _sample(f"{_CONNECT}Date", date(2026, 3, 1), _DAY, Type.INT32),
    _sample(f"{_CONNECT}Time", time(8, 30), "08:30:00.000", Type.INT32),
    _sample(f"{_CONNECT}Timestamp", datetime(2026, 3, 1, 8, 30, tzinfo=UTC), f"{_LOCAL}.000Z", Type.INT64),
    _sample("ottla.time.MicroInstant", SECONDS * 10**6, _INSTANT),
    _sample("ottla.time.NanoInstant", SECONDS * 10**9 + 1, f"{_LOCAL}.000000001Z"),
    _sample("ottla.time.IsoDate", _DAY, _DAY),
    _sample("ottla.time.IsoTime", _CLOCK, _CLOCK),
    _sample("ottla.time.IsoDateTime", f"{_DAY}T09:30:00+01:00", f"{_DAY}T09:30:00+01:00"),
    _sample(f"{_TIME}Date", 20_513, _DAY, Type.INT32),
    _sample(f"{_TIME}Time", 30_600_000, _CLOCK, Type.INT32),
    _sample(f"{_TIME}MicroTime", 30_600 * 10**6, _CLOCK),
    _sample(f"{_TIME}NanoTime", 30_600 * 10**9, _CLOCK),
    _sample(f"{_TIME}Timestamp", SECONDS * 1000, _LOCAL),
    _sample(f"{_TIME}MicroTimestamp", SECONDS * 10**6, _LOCAL),
    _sample(f"{_TIME}NanoTimestamp", SECONDS * 10**9 + 1, f"{_LOCAL}.000000001"),
    _sample(f"{_TIME}ZonedTimestamp", f"{_LOCAL}.000000Z", f"{_LOCAL}.000000Z"),
    _sample(f"{_TIME}ZonedTime", "08:30:00Z", "08:30:00Z"),
    _sample(f"{_TIME}IsoDate", f"{_DAY}Z", _DAY),
    _sample(f"{_TIME}IsoTime", f"{_CLOCK}Z", _CLOCK),
    _sample(f"{_TIME}IsoTimestamp", _INSTANT, _LOCAL),
    _sample(f"{_TIME}Year", 2026, "2026", Type.INT32),
    _sample(f"{_TIME}Interval", "P1M", "P1M"),
    _sample(f"{_TIME}MicroDuration", 90 * 10**6, "PT90S"),
    _sample(f"{_TIME}NanoDuration", 90 * 10**9, "PT90S"),
    _sample(f"{_DATA}VariableScaleDecimal", {"scale": 2, "value": (6150).to_bytes(2)}, "61.50"),
    _sample(f"{_DATA}Json", '{"a": 1}', '{"a": 1}'),
    _sample(f"{_DATA}Uuid", ID, ID),
    _sample(f"{_DATA}Bits", b"\xd7\x6d\xf8", "1234"),
    _sample(f"{_DATA}geometry.Point", {"x": 1.5, "y": 2.5}, None),
    _sample(f"{_AVRO}time-micros", 30_600 * 10**6, _CLOCK),
    _sample(f"{_AVRO}timestamp-micros", SECONDS * 10**6, _INSTANT),
    _sample(f"{_AVRO}timestamp-nanos", SECONDS * 10**9, _INSTANT),
    _sample(f"{_AVRO}local-timestamp-millis", SECONDS * 1000, _LOCAL),
    _sample(f"{_AVRO}local-timestamp-micros", SECONDS * 10**6, _LOCAL),
    _sample(f"{_AVRO}local-timestamp-nanos", SECONDS * 10**9, _LOCAL),
    _sample(f"{_AVRO}uuid", UUID(ID).bytes, ID),
    _sample(f"{_AVRO}duration", (1).to_bytes(12, "little"), "P1M0DT0.000S"),
    _sample(f"{_AVRO}big-decimal", "61.50", "61.50"),
    _sample("confluent.type.Decimal", "61.50", "61.50"),
    _sample("google.protobuf.Duration", {"seconds": 90, "nanos": 0}, "PT90S"),
    *(_sample(f"google.protobuf.{name}", "[1]", "[1]") for name in ("Struct", "Value", "ListValue")),
]
each_side = pytest.mark.parametrize("is_plain", [False, True], ids=["with schema", "plain"])


def each_sample(*families: str) -> pytest.MarkDecorator:
    """Run a test for the samples whose logical type starts with one of `families`, or else for all."""
    chosen = [sample for sample in SAMPLES if logical_type(sample.schema).startswith(families or "")]
    return pytest.mark.parametrize("sample", chosen, ids=lambda sample: sample.schema.name)


def sample_of(name: str) -> Sample:
    return next(sample for sample in SAMPLES if sample.schema.name == f"io.debezium.{name}")


def row(is_plain: bool, **fields: Sample) -> Record:
    """Return a record that has these fields, and the text field `note`."""
    fields["note"] = Sample(Schema(Type.STRING), "calm", "calm")
    schema = Schema(Type.STRUCT, fields={name: field.schema for name, field in fields.items()})
    value = {name: field.value for name, field in fields.items()}
    if not is_plain:
        return SourceRecord(topic="t", value=value, value_schema=schema)

    plain = {
        name: b64encode(item).decode() if isinstance(item, bytes) else item
        for name, item in plain_value(schema, value).items()
    }
    types = {name: plain_type(logical_type(field.schema)) for name, field in fields.items() if name != "note"}
    return with_types(Record(topic="t", value=plain), VALUE_HEADER, types)


def change_event(record: Record) -> Record:
    """Return the event that inserts a record's row."""
    value = {"before": None, "after": record.value, "source": {}, "op": "c"}
    if record.value_schema is None:
        return record.replace(value=value)
    rows = dict.fromkeys(("before", "after"), replace(record.value_schema, optional=True))
    fields = {**rows, "source": Schema(Type.STRUCT), "op": Schema(Type.STRING)}
    return record.replace(value=value, value_schema=Schema(Type.STRUCT, fields=fields))


def transform(record: Any, *steps: str) -> Any:
    """Apply steps such as `Cast$Value spec=a:string`."""
    for name, *settings in map(str.split, steps):
        kind = _PLUGINS.find(Transformation, name)
        record = kind.from_properties(dict(setting.split("=") for setting in settings)).apply(record)
    return record


def value_types(record: Record) -> dict[str, str]:
    return dict(field_types(record, record.value_schema, VALUE_HEADER))


def key_types(record: Record) -> dict[str, str]:
    return dict(field_types(record, record.key_schema, KEY_HEADER))
