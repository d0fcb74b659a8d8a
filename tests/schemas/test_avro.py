"""Tests for validating and canonicalizing Avro schemas, and for comparing them by Avro's rules."""

import json
from typing import Any

import pytest

from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import parse
from tests.schemas.comparing import broken


def record(name: str = "R", /, **fields: Any) -> dict[str, Any]:
    """A field is its type, or a pair of its type and more attributes."""
    pairs = {key: each if isinstance(each, tuple) else (each, {}) for key, each in fields.items()}
    return {
        "type": "record",
        "name": name,
        "fields": [{"name": k, "type": t, **more} for k, (t, more) in pairs.items()],
    }


def enum(*symbols: str, **more: Any) -> dict[str, Any]:
    return {"type": "enum", "name": "E", "symbols": symbols, **more}


def decimal(precision: int, scale: int) -> dict[str, Any]:
    return {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}


@pytest.mark.parametrize(
    ("reader", "writer", "expected"),
    [
        (record(a="long"), record(a="int", b="string"), ""),
        (record(a="int"), record(a="long"), "R.a TYPE_MISMATCH"),
        (record(a="int"), record(), "R.a READER_FIELD_MISSING_DEFAULT_VALUE"),
        (record(a=("int", {"default": 1})), record(), ""),
        (record(a=("int", {"default": None})), record(), "R.a READER_FIELD_MISSING_DEFAULT_VALUE"),
        (record(a=(["int", "null"], {"default": None})), record(), ""),
        (record(b=("int", {"aliases": ["a"]})), record(a="int"), ""),
        (record("S"), record(), "S NAME_MISMATCH"),
        (record("S") | {"aliases": ["R"]}, record(), ""),
        (record("x.R"), record("y.R"), ""),
        (record(a="int"), record(a=["null", "int"]), "R.a TYPE_MISMATCH"),
        (["int", "string"], ["null", "int"], "the schema MISSING_UNION_BRANCH"),
        ([record("a.R", x="int"), record("b.R", y="int")], record("b.R", y="int"), ""),
        (enum("A"), enum("A", "B"), "E MISSING_ENUM_SYMBOLS"),
        (enum("A", default="A"), enum("A", "B"), ""),
        (record(a=decimal(9, 2)), record(a=decimal(5, 2)), ""),
        (record(a=decimal(5, 3)), record(a=decimal(5, 2)), "R.a LOGICAL_TYPE_MISMATCH"),
        (record(next=["null", "R"], a="int"), record(next=["null", "R"], a="long"), "R.a TYPE_MISMATCH"),
    ],
)
def test_a_conflict_reports_the_field_and_the_rule(reader: Any, writer: Any, expected: str) -> None:
    assert broken("AVRO", reader, writer) == expected


@pytest.mark.parametrize(
    ("schema", "reason"),
    [
        (record(a="Bed"), "`Bed` is not defined"),
        (record(a=record()), "defined twice"),
        (record(**{"a-b": "int"}), "`a-b` is not a valid name"),
        (["int", "int"], "the branch `int` twice"),
        ([["int"]], "contains a union"),
        (enum("A", "A"), "`A` appears twice"),
        (enum("A", default="B"), "not one of its symbols"),
        ({"type": "array"}, '"items" must be a type'),
        ({"type": "record", "name": "R", "fields": [5]}, '"name" must be a string'),
        (5, "is not a type"),
    ],
)
def test_an_invalid_schema_is_rejected_with_a_reason(schema: Any, reason: str) -> None:
    with pytest.raises(InvalidSchema, match=reason):
        parse("AVRO", json.dumps(schema))


def test_a_schema_is_stored_as_the_java_library_formats_it() -> None:
    given = {
        "fields": [{"default": 1, "type": {"type": "int"}, "name": "a"}],
        "name": "x.R",
        "type": "record",
    }
    stored = '{"type":"record","name":"R","namespace":"x","fields":[{"name":"a","type":"int","default":1}]}'
    assert parse("AVRO", json.dumps(given)).text == stored


@pytest.mark.parametrize(
    ("given", "written"),
    [
        *(({"type": "int", key: "a"}, "int") for key in ("doc", "name", "namespace", "size", "aliases")),
        ({"type": "array", "items": "int", "name": "a", "values": "int"}, {"type": "array", "items": "int"}),
        (record() | {"doc": None, "aliases": [], "size": 1}, record()),
        (record("a.R") | {"aliases": ["a.x", "x", "b.x"]}, record("a.R") | {"aliases": ["x", "b.x"]}),
        (
            {"type": "enum", "name": "E", "symbols": ["A"], "default": None},
            {"type": "enum", "name": "E", "symbols": ["A"]},
        ),
        (
            record() | {"fields": [{"name": "a", "type": "int", "order": "ASCENDING", "doc": None}]},
            record(a="int"),
        ),
    ],
)
def test_a_schema_is_found_when_formatted_by_the_java_library(given: object, written: object) -> None:
    """`written` is what Avro 1.12 for Java makes of `given`."""
    assert parse("AVRO", json.dumps(given)).identity == parse("AVRO", json.dumps(written)).identity


def test_a_referenced_type_is_not_inlined() -> None:
    parsed = parse("AVRO", json.dumps(record(bed="w.Bed")), [("w.Bed", json.dumps(record("w.Bed", a="int")))])
    assert json.loads(parsed.text) == record(bed="w.Bed")


def test_only_the_normalized_form_ignores_property_order() -> None:
    first, second = (
        parse("AVRO", json.dumps(record() | each)) for each in ({"x": 1, "y": 2}, {"y": 2, "x": 1})
    )
    assert first.identity != second.identity
    assert first.normalized_identity == second.normalized_identity


def test_types_that_are_shared_exponentially_often_are_compared_once() -> None:
    schema = record("T0", a="int")
    for level in range(1, 35):
        schema = record(f"T{level}", left=schema, right=f"T{level - 1}")
    assert broken("AVRO", schema, schema) == ""


def test_a_deeply_nested_schema_is_rejected() -> None:
    with pytest.raises(InvalidSchema, match="levels"):
        parse("AVRO", '{"type":"array","items":' * 50_000 + '"int"' + "}" * 50_000)
