"""Tests that when we report two generated schemas as compatible, other libraries can read one's data with the
other."""

import json
from collections.abc import Callable, Iterator
from io import BytesIO
from random import Random
from typing import Any

import avro.schema
import pytest
from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
from fastavro import schemaless_reader, schemaless_writer
from google.protobuf.message_factory import GetMessageClass
from jsonschema import Draft202012Validator

from ottla.schemas.conflicts import Budget
from ottla.schemas.errors import InvalidSchema
from ottla.schemas.formats import compare, parse
from tests.schemas.comparing import conflicts
from tests.support.seeded import EFFORT

NAMES = ("a", "b", "ab")


def sizes(quick: int, slow: int) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("count", [quick, pytest.param(slow, marks=pytest.mark.slow)])


def similar_pairs(count: int, generate: Callable[[Random], Any]) -> Iterator[tuple[Any, Any, Random]]:
    """Yield two schemas that are made from almost the same random numbers."""

    class Replay(Random):
        def __init__(self, numbers: list[float]) -> None:
            self.numbers = iter(numbers)

        def random(self) -> float:
            return next(self.numbers, 0)

    for seed in range(count):
        random = Random(seed)
        numbers = [random.random() for _ in range(80)]
        changed = [random.random() if random.random() < 0.1 else each for each in numbers]
        reader, writer = generate(Replay(numbers)), generate(Replay(changed))
        if reader != writer:
            yield reader, writer, random


def json_schema(random: Random, depth: int = 2) -> Any:
    def inner() -> Any:
        return json_schema(random, depth - 1)

    plain: list[Callable[[], dict[str, Any]]] = [
        lambda: {
            "type": random.choice(["integer", "number", "string", "object", "array", ["null", "integer"]])
        },
        lambda: {"enum": random.choices([0, 1, 1.5, True, None, "a", "ab", [], {}], k=2)},
        lambda: {random.choice(["minimum", "exclusiveMaximum", "multipleOf"]): random.choice([0.5, 1, 2])},
        lambda: {
            random.choice(["minLength", "maxLength", "minItems", "maxProperties"]): random.choice([0, 1, 2])
        },
        lambda: {"required": [random.choice(NAMES)]},
        lambda: {"pattern": random.choice(["^a", "b$"])},
        dict,
    ]
    nested: list[Callable[[], dict[str, Any]]] = [
        lambda: {"properties": {random.choice(NAMES): inner(), random.choice(NAMES): inner()}},
        lambda: {"properties": {random.choice(NAMES): {"$ref": "#"}}},
        lambda: {"additionalProperties": random.random() < 0.5 and inner()},
        lambda: {"patternProperties": {random.choice(["^a", "b$", "^(?!b)"]): inner()}},
        lambda: {random.choice(["items", "not", "contains", "unevaluatedProperties"]): inner()},
        lambda: {
            "contains": inner(),
            random.choice(["minContains", "maxContains"]): random.choice([0, 1, 2]),
        },
        lambda: {"if": {"required": ["a"]}, random.choice(["then", "else", "propertyNames"]): inner()},
        lambda: {"dependentSchemas": {random.choice(NAMES): inner()}},
        lambda: {"dependentRequired": {random.choice(NAMES): random.choices(NAMES, k=1)}},
        lambda: {"oneOf": [inner(), inner()]},
        lambda: {random.choice(["anyOf", "oneOf", "allOf", "prefixItems"]): [inner(), inner()]},
    ]
    choices = plain + nested * 2 if depth else plain
    return random.choice(choices)() | random.choice(choices)()


def json_value(random: Random, depth: int = 2) -> Any:
    match random.randrange(4 if depth else 1):
        case 1:
            return [json_value(random, depth - 1) for _ in range(random.randrange(4))]
        case 2 | 3:
            return {
                name: json_value(random, depth - 1)
                for name in random.sample([*NAMES, "c"], random.randrange(3))
            }
    return random.choice([0, 1, 2, 3, -1, 0.5, 1.5, True, False, None, "", "a", "ab", "b", "abc"])


@pytest.mark.integration
@sizes(250, 5_000 * EFFORT)
def test_a_compatible_json_schema_accepts_all_writer_values(count: int) -> None:
    compatible = 0
    for reader, writer, random in similar_pairs(count, json_schema):
        if not conflicts("JSON", reader, writer):
            compatible += 1
            ours, theirs = Draft202012Validator(reader), Draft202012Validator(writer)
            values = [json_value(random) for _ in range(60)]
            assert not [each for each in values if theirs.is_valid(each) and not ours.is_valid(each)], (
                reader,
                writer,
            )
    assert compatible > count / 50


def avro_schema(random: Random, path: str = "R") -> Any:
    kinds = ["int", "long", "double", "string", "boolean", "enum", "fixed"]
    kind = (
        "record"
        if path == "R"
        else random.choice(kinds + ["record", "array", "map", "union"] * (len(path) < 4))
    )
    match kind:
        case "record":
            names = dict.fromkeys(random.choices(NAMES, k=3))
            fields = [{"name": each, "type": avro_schema(random, path + each)} for each in names]
            for field in (each for each in fields if random.random() < 0.6):
                field |= {
                    "type": ["null", *(field["type"] if isinstance(field["type"], list) else [field["type"]])]
                }
                field |= {"default": None}
            return {"type": "record", "name": path + "_" * (random.random() < 0.05), "fields": fields}
        case "enum":
            return {"type": "enum", "name": path, "symbols": ["A", "B", "C"][: random.choice([1, 2, 3])]}
        case "fixed":
            return {"type": "fixed", "name": path, "size": random.choice([1, 2])}
        case "array" | "map":
            return {"type": kind, "items" if kind == "array" else "values": avro_schema(random, path + "x")}
        case "union":
            return list(dict.fromkeys(random.choices(kinds[:5], k=2)))
    return kind


def avro_value(random: Random, schema: Any) -> Any:
    match schema:
        case list():
            return avro_value(random, random.choice(schema))
        case {"fields": fields}:
            return {each["name"]: avro_value(random, each["type"]) for each in fields}
        case {"items": inner}:
            return [avro_value(random, inner)]
        case {"values": inner}:
            return {"k": avro_value(random, inner)}
        case dict():
            return random.choice(schema["symbols"]) if "symbols" in schema else b"x" * schema["size"]
    return {"null": None, "int": 7, "long": 2**40, "double": 0.5, "string": "é", "boolean": True}[schema]


def assert_same_values(read: Any, written: Any) -> None:
    """Fields that only one side has do not count."""
    if isinstance(written, dict):
        for name in written.keys() & read.keys():
            assert_same_values(read[name], written[name])
    elif isinstance(written, list):
        for ours, theirs in zip(read, written, strict=True):
            assert_same_values(ours, theirs)
    else:
        assert read == written


@sizes(200, 5_000 * EFFORT)
def test_a_compatible_avro_schema_reads_all_writer_values(count: int) -> None:
    compatible = 0
    for reader, writer, random in similar_pairs(count, avro_schema):
        try:
            is_compatible = not conflicts("AVRO", reader, writer)
        except InvalidSchema:  # two generated types have the same name
            continue
        checker: Any = ReaderWriterCompatibilityChecker
        opinion = checker().get_compatibility(
            *(avro.schema.parse(json.dumps(each)) for each in (reader, writer))
        )
        assert is_compatible == (opinion.compatibility is SchemaCompatibilityType.compatible), (
            reader,
            writer,
        )
        compatible += is_compatible
        for value in (avro_value(random, writer) for _ in range(5 * is_compatible)):
            schemaless_writer(out := BytesIO(), writer, value)
            read = schemaless_reader(BytesIO(out.getvalue()), writer, reader)
            assert_same_values(read, value)
    assert compatible > count / 50


PROTOBUF_VALUES: dict[str, Any] = {
    "int32": -(2**31),
    "int64": -(2**63),
    "uint32": 2**32 - 1,
    "uint64": 2**64 - 1,
    "sint32": -5,
    "sint64": -(2**40),
    "fixed32": 2**31,
    "sfixed32": -1,
    "bool": True,
    "float": 0.5,
    "double": 0.1,
    "string": "é",
    "bytes": b"\xff",
}


@pytest.mark.slow
def test_a_compatible_protobuf_field_reads_extreme_writer_values() -> None:
    fields = [(label, type_) for label in ("", "optional", "repeated") for type_ in PROTOBUF_VALUES]
    files = {
        (label, type_): parse("PROTOBUF", f'syntax = "proto3"; message V {{ {label} {type_} a = 1; }}')
        for label, type_ in fields
    }
    classes = {
        key: GetMessageClass(each.model.descriptor.message_types_by_name["V"]) for key, each in files.items()
    }
    for reader in fields:
        for writer in (each for each in fields if not compare(files[reader], files[each], Budget())):
            value, count = PROTOBUF_VALUES[writer[1]], 2 if writer[0] == "repeated" else 1
            data = classes[writer](a=[value] * 2 if count == 2 else value).SerializeToString()
            read = classes[reader].FromString(data).a
            expected = value.encode() if (reader[1], writer[1]) == ("bytes", "string") else value
            assert (list(read) if reader[0] == "repeated" else [read]) == [expected] * count, (reader, writer)
