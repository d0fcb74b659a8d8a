"""Tests for allowlists of fields to show."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.client.core.consumer.record import RawRecord
from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.overview.records.decoding.decoding import Decoder
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.export import format_json_line
from ottla.overview.records.masking.masking import DisplayMasks
from ottla.overview.records.masking.rules import MASK
from ottla.overview.records.matching.search import Matcher, Search
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message
from tests.overview.records.decoding.test_decoding import JSON_SCHEMA, REGISTRY, value_of
from tests.overview.records.topics import stored
from tests.schemas.hl7_samples import ODD, admission

RULES = "ward, patient.id, MSH-9, PID-3.1, PID-8, PV1, header:trace"
_HOLE = "QQQ"
"""Stands for the secret in generated records."""
_FIELDS = [
    {"name": "ward", "type": "string"},
    {"name": "patient", "type": {"type": "map", "values": "string"}},
]
AVRO = ResolvedSchema("AVRO", json.dumps({"type": "record", "name": "V", "fields": _FIELDS}))
PROTOBUF = ResolvedSchema(
    "PROTOBUF", 'syntax = "proto3"; message V { string ward = 1; map<string, string> patient = 2; }'
)


def showing(*lists: str) -> Decoder:
    masks = DisplayMasks({"t*" + "*" * at: rules for at, rules in enumerate(lists)})
    return Decoder(Schemas(REGISTRY), masks.of("t"), masks)


def exported(decoder: Decoder, record: RawRecord) -> Any:
    return json.loads(format_json_line("t", decoder.show(record)))


_SPELLINGS = [_HOLE, f"ward={_HOLE}", json.dumps({"ward": _HOLE}), admission(_HOLE).decode()]
_OTHER_NAMES = st.sampled_from(
    [_HOLE, "Ward", "ward ", "\uff57ard", "patient.id", "*", "", "key", "segments"]
)
_ANY_NAMES = _OTHER_NAMES | st.sampled_from(["ward", "patient", "id"])
_ANYTHING = st.recursive(
    st.sampled_from(_SPELLINGS) | st.none(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(_ANY_NAMES, inner, max_size=3),
    max_leaves=6,
)
_OTHERS = st.dictionaries(_OTHER_NAMES, _ANYTHING, max_size=3)
_LISTED = st.just("icu") | st.dictionaries(_ANY_NAMES, _ANYTHING, max_size=2)
_PATIENT = st.builds(lambda id_, rest: {"id": id_, "ward": _HOLE} | rest, _LISTED, _OTHERS) | st.just(_HOLE)
_TREES = st.builds(
    lambda ward, patient, rest: {"ward": ward, "patient": patient, "id": _HOLE} | rest,
    _LISTED,
    _PATIENT | st.lists(_PATIENT | st.just(["id", _HOLE]), max_size=2),
    _OTHERS,
)
_PARTS = st.lists(st.sampled_from([_HOLE, "^", "~", "&", "\\F\\", "{"]), max_size=4).map("".join)
_HL7 = st.builds(
    lambda parts, end: end.join(
        [
            "MSH|^~\\&|{0}||||||ADT^A01|{1}",
            f"PID|{{2}}||7^{_HOLE}~8^^{_HOLE}&{_HOLE}||{{3}}|||F|{{4}}",
            "ZPI|{5}|PV1",
            "PV1|1|icu",
        ]
    ).format(*parts),
    st.lists(_PARTS, min_size=6, max_size=6),
    st.sampled_from(["\r", "\n", "\r\n"]),
)
Filled = Callable[[str], bytes]


def _filled(text: str, encoding: str = "utf-8") -> Filled:
    return lambda secret: text.replace(_HOLE, secret).encode(encoding)


def _registered(schema: ResolvedSchema, tree: object) -> Filled:
    return lambda secret: value_of(schema, from_json(schema, _filled(json.dumps(tree))(secret)))


_MAPS = st.dictionaries(_OTHER_NAMES, st.sampled_from(_SPELLINGS), max_size=3)
_VALUES = st.one_of(
    (_TREES | st.lists(_TREES | st.just(_HOLE), max_size=2)).map(json.dumps).map(_filled),
    _TREES.map(lambda each: _registered(JSON_SCHEMA, each)),
    st.builds(
        lambda schema, rest: _registered(schema, {"ward": "icu", "patient": {"id": "7"} | rest}),
        st.sampled_from([AVRO, PROTOBUF]),
        _MAPS,
    ),
    _HL7.map(_filled),
    _HL7.map(lambda each: _filled(json.dumps(to_json(Message.from_text(each)) | {_HOLE: _HOLE}))),
    st.builds(
        _filled,
        st.sampled_from(
            [_HOLE, f'"{_HOLE}"', f'{{"ward": "{_HOLE}"', f"\0\0{_HOLE}", f"MSH|^~\\&|\r{_HOLE}"]
        ),
        st.sampled_from(["utf-8", "utf-16"]),
    ),
)
_SECRETS = st.text("xyzñ5", min_size=4, max_size=9).map(lambda each: f"x{each}")


@given(_VALUES, _SECRETS, _SECRETS)
@settings(max_examples=60, deadline=None)
def test_a_secret_outside_the_listed_paths_is_never_shown_and_does_not_affect_searches(
    value: Filled, secret: str, other: str
) -> None:
    def observed(text: str) -> list[object]:
        data, decoder = text.encode(), showing(RULES)
        record = stored(value(text), data, **{text: data, "Trace": data, "trace": b"t1"})
        seen: list[object] = [decoder.show(record)]
        for needle in (secret, other[1:], "icu"):
            searches = Search(needle), Search(key=needle), Search(value=needle), Search(header=needle)
            for search in (*searches, Search(header=f"={needle}")):
                matcher = Matcher(search, decoder)
                seen.append((len(matcher.matching([record])), matcher.notices))
        assert text not in repr(seen[0])
        return seen

    assert observed(secret) == observed(other)


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ("ward, beds.n", {"ward": "icu", "beds": [{"n": 1}, MASK]}),
        ("beds", {"beds": [MASK, "x"]}),
        ("beds.*, .key", {"beds": [{"n": 1, "name": "Ana"}, "x"], "key": 5}),
        ("key, PID-8", MASK),
        ("Ward", {}),
    ],
)
def test_the_listed_fields_are_shown(rules: str, expected: object) -> None:
    record = stored(b'{"ward": "icu", "beds": [{"n": 1, "name": "Ana"}, "x"], "key": 5}')
    assert exported(showing(rules), record)["value"] == expected


def test_allowlisted_keys_headers_and_whole_values_are_shown_and_searchable() -> None:
    record = stored(b"text", b"bed-7", **{"x-a": b"1", "y": b"2", "x-stacktrace": b"3"})
    line = exported(decoder := showing("*, key, header:x-*"), record)
    assert (line["key"], line["value"]) == ("bed-7", "text")
    assert [(each["name"], each["value"]) for each in line["headers"]] == [
        ("x-a", "1"),
        ("x-stacktrace", MASK),
    ]
    assert Matcher(Search("text", key="bed-7", header="x-a=1"), decoder).matching([record])


def test_listed_hl7_fields_keep_their_positions_in_both_text_and_json() -> None:
    expected = "MSH|^~\\&|||||||ADT^A01^ADT_A01\rPID|||77~p1|||||F\rPV1|1|I|ICU^2^7||||4^House^Greg\r"
    assert exported(showing(RULES), stored(admission()))["value"] == expected
    as_json = stored(json.dumps(to_json(Message.parse(admission()))).encode())
    assert exported(showing(RULES), as_json)["value"] == to_json(Message.from_text(expected))


@pytest.mark.parametrize("data", ODD)
def test_shown_hl7_fields_match_the_parser(data: bytes) -> None:
    shown = Message.from_text(exported(showing("MSH-18, PID-5.2, PID-7"), stored(data))["value"])
    expected = [Message.parse(data).get("PID-5.2"), "19800203", ""]
    assert [shown.get(each) for each in ("PID-5.2", "PID-7", "PID-5.1")] == expected


@pytest.mark.parametrize("between", [b"", b"\n", b"\x1c\x0b", b"\r"])
def test_two_hl7_messages_that_run_together_are_hidden(between: bytes) -> None:
    assert exported(showing(RULES), stored(admission()[:-1] + between + admission()))["value"] == MASK


@pytest.mark.parametrize(
    ("one", "other", "both"),
    [
        ("a, b, key", "b, c", "b"),
        ("a.*", "a, a.b.*, ab, b", "a, a.b.*"),
        ("*", "a, .key, key, PID-8, header:a", "a, .key, PID-8"),
        ("key.*, PID.*", "key, PID", ""),
        ("PID, OBX-5", "PID-3.1, OBX-5.1, OBX-51", "PID-3.1, OBX-5.1"),
        ("header:x-*", "header:x-a, header:y, x-a", "header:x-a"),
    ],
)
def test_multiple_allowlists_are_intersected(one: str, other: str, both: str) -> None:
    for mask in (showing(one, other).mask, showing(other, one).mask):
        assert mask is not None
        assert ", ".join(mask.rules) == both


def test_a_dead_letter_shows_only_fields_allowed_by_both_its_topic_and_its_origin() -> None:
    masks = DisplayMasks({"t": "a, b", "origin": "b, c"})
    record = stored(b'{"a": 1, "b": 2, "c": 3}', **{"__streams.errors.topic": b"origin"})
    assert exported(Decoder(Schemas(None), masks.of("t"), masks), record)["value"] == {"b": 2}


@pytest.mark.parametrize("rules", ["", "pid-5", "a.*.b", "a*", "header:", "header:*a", "PID-5.*"])
def test_an_invalid_rule_is_rejected(rules: str) -> None:
    with pytest.raises(ValueError, match="is not a valid rule"):
        DisplayMasks({"a": "x", "b": "y", "c": rules})


@pytest.mark.parametrize("count", [1, -1], ids=["first", "all"])
@pytest.mark.parametrize("joint", [b"<CR>", b" ", b"\\r", b"\\X0D\\", b"|", b""])
def test_segments_that_are_joined_without_a_line_break_are_hidden(joint: bytes, count: int) -> None:
    message = b"MSH|^~\\&|||||||ADT^A01|1|P|2.5\rPID|||7||Doe\rPV1|1|I".replace(b"\r", joint, count)
    assert exported(showing("MSH, PV1-2"), stored(message))["value"] == MASK


@pytest.mark.parametrize(
    ("topic", "expected"),
    [("lab", "exact"), ("lab-a", "long, both"), ("lab-failed", "both"), ("lift", "short"), ("failed", "")],
)
def test_the_most_specific_list_applies_and_a_topic_without_one_is_hidden(topic: str, expected: str) -> None:
    masks = DisplayMasks({"l*": "short", "lab*": "long, both", "lab*failed": "both, tie", "lab": "exact"})
    mask = masks.of(topic)
    assert mask is not None
    assert ", ".join(mask.rules) == expected


def test_a_receiver_response_is_hidden_even_if_it_is_listed() -> None:
    headers = {"__ottla.errors.response": b"Doe", "__ottla.errors.response.code": b"AE"}
    shown = exported(showing("header:*"), stored(None, **headers))["headers"]
    assert [header["value"] for header in shown] == [MASK, "AE"]
