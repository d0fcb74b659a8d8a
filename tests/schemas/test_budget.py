"""Tests that all quadratic work counts against the budget, so that no schema can tie up a registry."""

import json
from typing import Any

import pytest

from ottla.schemas.conflicts import Budget
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import compare, parse
from ottla.schemas.parsed import Kind
from tests.schemas.test_avro import record

NAMES = [f"p{each}" for each in range(1_000)]
ENUM = {"type": "enum", "name": "E", "symbols": NAMES}
WIDE = record("W", **{each: ("int", {"default": 1}) for each in NAMES})
TEXTS = {"properties": {each: {"type": "string"} for each in NAMES[:20]}}
PAIRS: dict[str, tuple[Kind, Any, Any]] = {
    "symbols": ("AVRO", record(a=({"type": "array", "items": ENUM}, {"default": ["p9"] * 200})), record()),
    "fields": ("AVRO", record(a=({"type": "array", "items": WIDE}, {"default": [{}] * 20})), record()),
    "empty parts": ("JSON", TEXTS, {"additionalProperties": {"type": "string", "allOf": [{}] * 1_000}}),
    "patterns": ("JSON", {"patternProperties": {"a": {}, "b": {}}}, {"properties": {"c": {}}}),
    "long text": ("JSON", {"pattern": "a[ab]{200}c"}, {"const": "ab" * 10_000}),
    "required": (
        "JSON",
        {"anyOf": [{"minProperties": 2_000 + each} for each in range(30)]},
        {"type": "object", "required": NAMES},
    ),
}


@pytest.mark.parametrize("name", PAIRS)
def test_work_within_a_single_comparison_step_counts_against_the_budget(name: str) -> None:
    kind, reader, writer = PAIRS[name]
    with pytest.raises(InvalidSchema, match="too complex"):
        compare(parse(kind, json.dumps(reader)), parse(kind, json.dumps(writer)), Budget(1_500))


def test_namespace_length_is_limited_because_each_type_copies_it() -> None:
    with pytest.raises(InvalidSchema, match="more than 1000 characters"):
        parse("AVRO", json.dumps(record() | {"namespace": "n" * 1_000}))
