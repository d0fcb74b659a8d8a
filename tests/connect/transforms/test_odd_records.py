"""Tests that any record either works or raises a DataError that contains none of its content."""

import json
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any

import pytest

from ottla.connect import (
    DATE_SCHEMA,
    TIME_SCHEMA,
    TIMESTAMP_SCHEMA,
    DataError,
    Schema,
    SourceRecord,
    Transformation,
    Type,
    converters,
    decimal_schema,
)
from ottla.connect.config.plugins import Plugins
from ottla.connect.converters.json.converter import JsonConverter

SECRET = "Ruiz"
CYCLE: dict[str, Any] = {}
CYCLE["a"] = CYCLE
LEAVES = [
    *(
        None,
        True,
        -1,
        10**5000,
        1e308,
        float("nan"),
        SECRET,
        "9" * 5000,
        "\ud800",
        SECRET.encode(),
        object(),
        CYCLE,
    ),
    *(
        Decimal("sNaN"),
        Decimal("1e999999999"),
        Decimal("1e-999999999"),
        {1: SECRET, (2,): 3},
        [SECRET],
        {SECRET},
    ),
    *(date.min, time.max, datetime.max.replace(tzinfo=timezone(-timedelta(hours=9))), timedelta(1)),
]
LEAF_SCHEMAS = [*map(Schema, Type), DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, decimal_schema(2)]
TYPED = [
    *((schema, value) for schema in (None, *LEAF_SCHEMAS) for value in LEAVES),
    *((None, {"a": value}) for value in LEAVES),
    *(
        (Schema(Type.STRUCT, fields={"a": schema}), {"a": value})
        for schema in LEAF_SCHEMAS
        for value in LEAVES
    ),
]
TEXTS = [
    *(
        b"",
        b"\xff",
        b"\x00" * 4,
        b'"\\ud800"',
        SECRET.encode(),
        f'"{SECRET}"'.encode(),
        b"[[1,2]]",
        b"[[[],2]]",
        b"{}",
    ),
    *(
        b"[" * 5000,
        b"[" * 900 + b"]" * 900,
        b'{"a":' * 5000,
        b"9" * 20_000,
        b"0" * 20_000,
        b'"' + b"/" * 20_000 + b'"',
    ),
    *(b"1e999999999", b"1e-999999999", b"1e" + b"9" * 30, b"-" + b"9" * 400, b"NaN", b'"\\' * 5000),
]
CONVERTERS: list[Any] = [
    *(each() for each in converters.PLUGINS),
    JsonConverter(schemas_enable=False, decimal_format="NUMERIC"),
]
STEPS = [
    *(
        f"Cast$Value spec={name}{kind}"
        for name in ("", "a:")
        for kind in ("int8", "float32", "boolean", "string")
    ),
    *(
        f"TimestampConverter$Value field=a format=YYYY-ww timezone=Europe/Madrid target.type={kind}"
        for kind in ("string", "unix", "Time")
    ),
    *(
        "ExtractField$Value optional.fields=a.a field=a.a field.syntax.version=V2",
        "Flatten$Value",
        "HoistField$Value field=a",
    ),
    *(
        "HeaderFrom$Value fields=a headers=a operation=move",
        "InsertField$Value topic.field=a timestamp.field=b",
    ),
    *(f"MaskField$Value fields=a optional.fields=a{more}" for more in ("", " replacement=1")),
    "ReplaceField$Value renames=a:b",
    *("SetSchemaMetadata$Value schema.version=1", "ValueToKey fields=a optional.fields=a", "TimestampRouter"),
]


def attempt(call: Callable[..., Any], *arguments: Any) -> Any:
    try:
        return call(*arguments)
    except DataError as error:
        text = str(error)
    assert SECRET not in text
    return None


@pytest.mark.parametrize("converter", CONVERTERS, ids=lambda each: type(each).__name__)
def test_converters_write_any_value_and_read_any_bytes(converter: Any) -> None:
    for schema, value in TYPED:
        attempt(converter.serialize, "t", schema, value)
    for data in TEXTS:
        attempt(converter.serialize, "t", *attempt(converter.deserialize, "t", data) or (None, None))


@pytest.mark.integration
def test_any_payload_can_be_paired_with_any_schema() -> None:
    converter = JsonConverter()
    parts = {"items": {"type": "float"}, "keys": {"type": "float"}, "values": {"type": "int8"}, "fields": []}
    names = [None, *(each.name for each in LEAF_SCHEMAS if each.name)]
    for kind in ("int64", "float", "bytes", "string", "array", "map", "struct", SECRET):
        for name in names:
            schema = json.dumps({"type": kind, "name": name, "parameters": {"scale": "999999999"}, **parts})
            for data in TEXTS:
                read = attempt(
                    converter.deserialize, "t", b'{"schema":%b,"payload":%b}' % (schema.encode(), data)
                )
                attempt(converter.serialize, "t", *read or (None, None))


@pytest.mark.parametrize("step", STEPS)
def test_transformations_accept_any_record(step: str) -> None:
    name, *settings = step.split()
    plugin = Plugins().find(Transformation, name).from_properties(dict(each.split("=") for each in settings))
    for schema, value in TYPED:
        attempt(plugin.apply, SourceRecord(topic="t", value_schema=schema, value=value, timestamp_ms=2**62))
