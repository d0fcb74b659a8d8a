"""The fast ways to read Avro and Protobuf agree with their libraries."""

import json
import math
from contextlib import suppress

from google.protobuf import json_format
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.client.schemas.as_json import from_json, read_message
from ottla.client.schemas.schema import Schema, parsed
from ottla.overview.records.avro_numbers import AvroNumbers
from ottla.overview.records.registered import tree_of

_TYPES = {
    "text": ["null", "string"],
    "longs": {"type": "map", "values": {"type": "array", "items": "long"}},
    "flag": "boolean",
    "kind": {"type": "enum", "name": "K", "symbols": ["A", "B"]},
    "code": {"type": "fixed", "name": "F", "size": 2},
    "ratio": "double",
    "part": "float",
}
_FIELDS = [{"name": name, "type": type_} for name, type_ in _TYPES.items()]
AVRO = Schema("AVRO", json.dumps({"type": "record", "name": "V", "fields": _FIELDS}))
PROTOBUF = Schema(
    "PROTOBUF",
    """syntax = "proto3"; import "google/protobuf/timestamp.proto";
    message V {
      float f = 1; repeated double d = 2; sint64 n = 3; bytes b = 4; map<bool, V> m = 5; repeated K k = 6;
      oneof one { int32 i = 7; string s = 8; } google.protobuf.Timestamp t = 9; V v = 10; bool flag = 11;
    }
    enum K { A = 0; B = 1; }""",
)
_LONGS = st.integers(-(2**63), 2**63 - 1)


@given(st.none() | st.sampled_from(["", "ñ" * 70]), st.lists(_LONGS), st.floats(allow_nan=False))
@settings(max_examples=30, deadline=None)
def test_all_numbers_of_avro_are_found(text: str | None, longs: list[int], ratio: float) -> None:
    tree = {"text": text, "longs": {"a": longs}, "flag": True, "kind": "B", "code": "ab", "ratio": ratio}
    content = from_json(AVRO, json.dumps(tree | {"part": 0.1}).encode())
    assert AvroNumbers(parsed(AVRO).model).of([content]) == [*longs, ratio, tree_of(AVRO, content)["part"]]


@given(st.binary(max_size=40))
@settings(max_examples=50, deadline=None)
def test_damaged_avro_raises_only_a_value_error(content: bytes) -> None:
    with suppress(ValueError):
        AvroNumbers(parsed(AVRO).model).of([b"\0" + content])


@given(st.floats(width=32), st.lists(st.floats()), _LONGS, st.sampled_from([{}, {"i": 0}, {"s": "ñ"}]))
@settings(max_examples=50, deadline=None)
def test_protobuf_has_the_json_of_its_library(
    f: float, d: list[float], n: int, one: dict[str, object]
) -> None:
    def spelled(number: float) -> object:
        return number if math.isfinite(number) else json.dumps(number)

    inner = {"f": spelled(f), "d": list(map(spelled, d)), "n": n, "b": "/w==", "k": [0, 1, 7], **one}
    tree = inner | {"m": {"true": inner}, "t": "2026-01-01T00:00:00Z", "v": {}}
    content = from_json(PROTOBUF, json.dumps(tree).encode())
    assert tree_of(PROTOBUF, content) == json_format.MessageToDict(
        read_message(PROTOBUF, content), always_print_fields_with_no_presence=True
    )


def test_the_order_of_fields_does_not_reveal_a_default_value() -> None:
    trees = [tree_of(PROTOBUF, from_json(PROTOBUF, each)) for each in (b'{"n": 1}', b'{"n": 0}')]
    assert list(trees[0]) == list(trees[1])
