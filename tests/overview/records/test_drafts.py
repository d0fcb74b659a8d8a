"""Tests for hand-written messages: the examples that users start from, and the errors that they get."""

import json
from typing import Any

import pytest

from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.overview.records.decoding.decoding import Content, DisplayRecord
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.drafts import Draft, encode, format_headers, parse_headers
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.schema_examples import example_text

WARD = {"type": "enum", "name": "Ward", "symbols": ["ICU", "ER"]}
AVRO_FIELDS = {
    "cents": "long",
    "note": ["null", "string"],
    "ward": WARD,
    "day": {"type": "int", "logicalType": "date"},
    "price": {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2},
    "tags": {"type": "map", "values": "boolean"},
    "previous": ["null", "Bill"],
    "parts": {"type": "array", "items": "Bill"},
}
AVRO = ResolvedSchema(
    "AVRO",
    json.dumps(
        {
            "type": "record",
            "name": "Bill",
            "fields": [{"name": name, "type": type_} for name, type_ in AVRO_FIELDS.items()],
        }
    ),
)
JSON_FIELDS = {
    "cents": {"type": "integer", "minimum": 1},
    "note": {"anyOf": [{"type": "string", "maxLength": 3}, {"type": "null"}], "default": None},
    "ward": {"enum": ["ICU", "ER"]},
    "day": {"type": "string", "format": "date"},
    "beds": {"type": "array", "items": {"$ref": "bed.json"}},
    "tags": {"type": "object", "additionalProperties": {"type": "boolean"}},
    "previous": {"$ref": "#/$defs/Bill"},
}
BED = {"allOf": [{"properties": {"room": {"type": ["null", "number"]}}}], "required": ["room"]}
JSON = ResolvedSchema(
    "JSON",
    json.dumps(
        {
            "$ref": "#/$defs/Bill",
            "$defs": {
                "Bill": {"properties": JSON_FIELDS, "required": ["cents"], "additionalProperties": False}
            },
        }
    ),
    (("bed.json", ResolvedSchema("JSON", json.dumps(BED))),),
)
PROTOBUF = ResolvedSchema(
    "PROTOBUF",
    """syntax = "proto3";
    import "google/protobuf/timestamp.proto";
    import "google/protobuf/wrappers.proto";
    message Bill {
      enum Ward { ICU = 0; }
      int64 cents = 1;
      repeated Ward wards = 2;
      oneof payer { string insurer = 3; bool private = 4; }
      google.protobuf.Timestamp at = 5;
      google.protobuf.BoolValue paid = 6;
      map<string, Bill> parts = 7;
      Bill previous = 8;
    }""",
)


@pytest.mark.parametrize(
    ("schema", "example"),
    [
        pytest.param(
            AVRO,
            {
                "cents": 0,
                "note": "",
                "ward": "ICU",
                "day": "1970-01-01",
                "price": 0,
                "tags": {"key": False},
                "previous": None,
                "parts": [],
            },
        ),
        pytest.param(
            JSON,
            {"cents": 1, "note": "", "ward": "ICU", "day": "1970-01-01", "beds": [{"room": 0}], "tags": {}},
        ),
        pytest.param(
            PROTOBUF,
            {
                "cents": 0,
                "wards": ["ICU"],
                "insurer": "",
                "at": "1970-01-01T00:00:00Z",
                "paid": False,
                "parts": {},
            },
            marks=pytest.mark.integration,
        ),
    ],
    ids=["avro", "json", "protobuf"],
)
def test_an_example_has_the_fields_of_its_schema_and_can_be_produced(
    schema: ResolvedSchema, example: Any
) -> None:
    text = example_text(schema)
    assert json.loads(text) == example
    assert from_json(schema, text.encode(), is_readable=True)


def test_a_schema_that_would_expand_exponentially_has_no_example() -> None:
    levels = {
        str(level): {"properties": {key: {"$ref": f"#/$defs/{level + 1}"} for key in "ab"}}
        for level in range(40)
    }
    text = json.dumps({"$ref": "#/$defs/0", "$defs": levels | {"40": {"type": "string"}}})
    assert example_text(ResolvedSchema("JSON", text)) == ""


@pytest.mark.parametrize(
    ("schema", "change", "reason"),
    [
        (JSON, {"cents": "Quixote"}, "cents must be an integer."),
        (JSON, {"cents": 0}, "cents must be at least 1."),
        (JSON, {"note": 7}, "note must be a string or null."),
        (JSON, {"note": "Quixote"}, "note must have a length of at most 3."),
        (JSON, {"ward": "Quixote"}, 'ward must be one of "ICU", "ER".'),
        (JSON, {"beds": [{}]}, "beds[0].room is required."),
        (JSON, {"previous": {}}, "previous.cents is required."),
        (JSON, {"tags": {"Quixote": 1}}, "tags.* must be true or false."),
        (JSON, {"Quixote": 1}, "the value has a field that the schema doesn't allow."),
        (AVRO, {"cents": "Quixote"}, "cents must be an integer."),
        (AVRO, {"cents": 2**63}, "cents must be at most 9223372036854775807."),
        (AVRO, {"note": 7}, "note must be null or a string."),
        (AVRO, {"ward": "Quixote"}, 'ward must be one of "ICU", "ER".'),
        (AVRO, {"previous": {}}, "previous.cents must be an integer."),
        (AVRO, {"Quixote": 1}, "the value has a field that the schema doesn't allow."),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_mismatch_names_the_field_and_what_it_must_be(
    schema: ResolvedSchema, change: Any, reason: str
) -> None:
    registry = SchemaRegistry("mock://drafts")
    registry.register_blocking("bed.json", JSON.references[0][1])
    registry.register_blocking(schema.kind, schema)
    text = json.dumps(json.loads(example_text(schema)) | change)

    with pytest.raises(ReadRefused) as refusal:
        encode(Draft("schema", text, schema.kind), Schemas(registry))
    assert refusal.value.text == f"This does not match the schema: {reason}"


@pytest.mark.parametrize(
    "text",
    [
        *('{"a":"b"}', '{\n  "a": "b=c"\n}', '[["a", "b"]]', '"a":"b"'),
        *("x=y\na: b", "ward:ICU", "ward ICU", "url:http://lab?a=b"),
    ],
)
def test_headers_in_another_syntax_are_rejected(text: str) -> None:
    with pytest.raises(ReadRefused, match="name=text"):
        parse_headers(text)


def test_a_header_value_may_be_json() -> None:
    assert parse_headers('a={"b": 1}\nurn:c=d') == [("a", b'{"b": 1}'), ("urn:c", b"d")]


def test_a_header_that_is_named_by_a_url_survives_editing() -> None:
    headers = (("http://lab/id", Content("text", "7")),)
    record = DisplayRecord("t", 0, 0, 0, None, None, headers, 0, is_dead_letter=False)
    assert parse_headers(format_headers(record)) == [("http://lab/id", b"7")]


def test_a_header_without_a_value_can_have_any_name() -> None:
    headers = (("urgent", None), ("urn:c", None), ("two words", None))
    record = DisplayRecord("t", 0, 0, 0, None, None, headers, 0, is_dead_letter=False)
    assert tuple(parse_headers(format_headers(record))) == headers
