import json
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from itertools import product
from typing import Any
from uuid import UUID

import pytest

from ottla.connect import (
    DATE_SCHEMA,
    TIME_SCHEMA,
    TIMESTAMP_SCHEMA,
    ConfigException,
    DataError,
    Schema,
    Type,
    decimal_schema,
)
from ottla.connect.converters.json.converter import JsonConverter

PLAIN = JsonConverter(schemas_enable=False)
PULSE = Schema(Type.STRUCT, fields={"bed": Schema(Type.STRING), "bpm": Schema(Type.INT8)})


@dataclass
class Pulse:
    bed: str
    bpm: int


class Ward(Enum):
    ICU = "icu"


def envelope(schema: Any, payload: Any) -> bytes:
    return json.dumps({"schema": schema, "payload": payload}).encode()


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ({"z": 1, "a": (1e10, None)}, '{"z":1,"a":[1.0E10,null]}'),
        (Pulse("7", 61), '{"bed":"7","bpm":61}'),
        (datetime(2026, 3, 1, 8, 30, tzinfo=UTC), '"2026-03-01T08:30:00Z"'),
        ([date(2026, 3, 1), time(8, 30)], '["2026-03-01","08:30:00"]'),
        (Decimal("0.10"), "0.10"),
        ({UUID(int=1): Ward.ICU}, '{"00000000-0000-0000-0000-000000000001":"icu"}'),
        ({1: b"ab", 2: {"y", "x"}}, '[[1,"YWI="],[2,["x","y"]]]'),
        (float("nan"), '"NaN"'),
        (2**70, "1180591620717411303424"),
    ],
)
def test_schemaless_python_values_are_serialized_as_json(value: Any, text: str) -> None:
    assert PLAIN.serialize("t", None, value) == text.encode()


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        (decimal_schema(2), Decimal("-1.5")),
        (DATE_SCHEMA, date(1931, 3, 1)),
        (TIME_SCHEMA, time(8, 30, 1, 5000)),
        (TIMESTAMP_SCHEMA, datetime(2026, 3, 1, tzinfo=timezone(timedelta(hours=2)))),
        (TIMESTAMP_SCHEMA.as_optional(), None),
        (Schema(Type.FLOAT32), 36.6),
        (Schema(Type.FLOAT64), float("-inf")),
        (PULSE, {"bed": "7", "bpm": 61}),
    ],
)
def test_values_with_a_schema_round_trip(schema: Schema, value: Any) -> None:
    converter = JsonConverter()
    assert converter.deserialize("t", converter.serialize("t", schema, value)) == (schema, value)


@pytest.mark.parametrize(
    ("schema", "value", "text"),
    [
        (None, {"vitals": [{"age": timedelta(1)}]}, "Field vitals.age: The type timedelta"),
        (None, {"Ana Ruiz": object()}, r"Field \*: The type object"),
        (PULSE, {"bed": 7, "bpm": 61}, "Field bed: Invalid type for STRING: int"),
        (PULSE, Pulse("7", 200), "Field bpm: The number is too large for INT8"),
        (PULSE, {"bed": "7"}, "Field bpm: Conversion error: null value"),
        (PULSE, {"bed": "7", "bpm": 61, "spo2": 97}, "Field spo2: The schema does not have this field"),
        (decimal_schema(1), Decimal("0.25"), "mismatching scale"),
    ],
)
def test_an_error_names_the_field_and_the_type(schema: Schema | None, value: Any, text: str) -> None:
    with pytest.raises(DataError, match=text):
        PLAIN.serialize("t", schema, value)


@pytest.mark.parametrize("replaces", [True, False])
def test_a_struct_field_is_written_or_rejected_like_a_standalone_value(replaces: bool) -> None:
    converter = JsonConverter(schemas_enable=False, replace_null_with_default=replaces)

    def written(schema: Schema, value: Any) -> bytes | None:
        with suppress(DataError):
            return converter.serialize("t", schema, value)
        return None

    schemas = [*map(Schema, Type), Schema(Type.INT8, default=7), DATE_SCHEMA, decimal_schema(0)]
    schemas += [schema.as_optional() for schema in schemas]
    values = [None, True, "a", b"a", 1e9, 0, 127, 128, -128, -129, 2**63 - 1, 2**63, date(2026, 1, 1)]
    for schema, value in product(schemas, values):
        alone = written(schema, value)
        in_struct = written(Schema(Type.STRUCT, fields={"a": schema}), {"a": value})
        assert in_struct == (alone and b'{"a":%b}' % alone), (schema, value)


def test_the_error_for_plain_json_with_schemas_enabled_names_the_settings_to_change() -> None:
    with pytest.raises(DataError, match=r"key\.converter=org\S+ and key\.converter\.schemas\.enable=false"):
        JsonConverter(converter_type="key").deserialize("t", b'{"bed": 7}')


def test_schema_registry_data_is_recognized() -> None:
    with pytest.raises(DataError, match="schema registry"):
        PLAIN.deserialize("t", b"\x00\x00\x00\x00\x07\x02a")


def test_trailing_text_after_the_json_is_not_silently_dropped() -> None:
    with pytest.raises(DataError, match="not JSON"):
        PLAIN.deserialize("t", b'{"bed": 7}{"bed": 8}')


@pytest.mark.parametrize("payload", ["61", 300, 1.5, True])
def test_a_payload_that_does_not_fit_its_schema_is_not_coerced_to_another_number(payload: Any) -> None:
    with pytest.raises(DataError, match="INT8"):
        JsonConverter().deserialize("t", envelope({"type": "int8"}, payload))


def test_invalid_schema_content_is_rejected_immediately() -> None:
    with pytest.raises(ConfigException, match=r"schema\.content"):
        JsonConverter(schema_content='{"type": "text"}')


def test_records_do_not_share_a_mutable_default() -> None:
    converter, data = (
        JsonConverter(),
        envelope({"type": "array", "items": {"type": "int8"}, "default": []}, None),
    )
    converter.deserialize("t", data)[1].append(1)
    assert converter.deserialize("t", data)[1] == []


@pytest.mark.parametrize("replaces", [True, False])
def test_nested_defaults_cannot_exhaust_memory(replaces: bool) -> None:
    schema: dict[str, Any] = {"type": "string", "optional": True, "default": "x" * 1000}
    for _ in range(8):
        schema = {"type": "array", "optional": True, "items": schema, "default": [None] * 100}
    with pytest.raises(DataError, match="too large"):
        JsonConverter(replace_null_with_default=replaces).deserialize("t", envelope(schema, None))


def test_missing_fields_cannot_exhaust_memory() -> None:
    struct = {"type": "struct", "fields": [{"type": "int8", "optional": True, "field": "x" * 100_000}]}
    with pytest.raises(DataError, match="too large"):
        JsonConverter().deserialize("t", envelope({"type": "array", "items": struct}, [{}] * 10_000))


@pytest.mark.parametrize(
    ("number", "text"),
    [(0.00099, "9.9E-4"), (0.001, "0.001"), (9999999.5, "9999999.5"), (1e7, "1.0E7"), (7, "7.0")],
)
def test_a_float_field_has_an_exponent_where_java_writes_one(number: float, text: str) -> None:
    schema = Schema(Type.STRUCT, fields={"mg": Schema(Type.FLOAT64)})
    assert PLAIN.serialize("doses", schema, {"mg": number}) == f'{{"mg":{text}}}'.encode()


@pytest.mark.parametrize(
    ("character", "text"),
    [
        ("\x1f", r"\u001F"),
        ("\uffff", "\uffff"),
        ("\U00010000", r"\uD800\uDC00"),
        ("\U0010ffff", r"\uDBFF\uDFFF"),
    ],
)
def test_only_control_and_astral_characters_are_escaped(character: str, text: str) -> None:
    assert PLAIN.serialize("notes", None, f"ñ{character}") == f'"ñ{text}"'.encode()
