"""Tests that keys and fields match exactly, however they were serialized."""

import json

import pytest

from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import id_prefix
from ottla.overview.records.decoding.decoding import Decoder
from ottla.overview.records.decoding.registered import NO_REGISTRY, Schemas
from ottla.overview.records.matching.fields import Fields
from ottla.overview.records.matching.keys import key_text
from ottla.overview.records.matching.search import Condition, Matcher, Search, parse_condition
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message
from tests.overview.records.decoding.test_decoding import REGISTRY, finds
from tests.overview.records.topics import PLAIN, stored

DECODER = Decoder(Schemas(REGISTRY))
HL7 = (
    b"MSH|^~\\&|LAB||||||ORU^R01|c7\rPID|1||P-42^^^H~77^^^N||A\\T\\B\r"
    b"OBX|1||K^Potassium||4.1\rOBX|2||Na^Sodium\r"
)
HL7_JSON = json.dumps(to_json(Message.parse(HL7))).encode()
JSON = b'{"id": "007", "t": 37.0, "ok": true, "no": null, "key": "k", "a": [[{"b": "x=y"}], {"b": [1, 2]}]}'


def avro(type_: str, text: str) -> bytes:
    schema = ResolvedSchema("AVRO", f'"{type_}"')
    return id_prefix(REGISTRY.register_blocking(type_, schema).number) + from_json(schema, text.encode())


@pytest.mark.parametrize(
    ("key", "right", "wrong"),
    [
        (b"p10", "p10", "p1"),
        (b"p1", "p1", "P1"),
        (b"", "", " "),
        (b"42", "42", "42.0"),
        (b'"P-42"', "P-42", "P-4"),
        (b'"M\\u00fcller"', "Müller", "müller"),
        (b'{"schema": {"type": "string"}, "payload": "P-42"}', "P-42", "string"),
        (b'{"schema": null, "payload": {"id": 1}}', '{"id": 1}', '{"id": true}'),
        (b'{"a": 1, "b": [2]}', '{"b":[2],"a":1}', '{"a": 1}'),
        (avro("string", '"p1"'), "p1", "p"),
        (avro("long", "42"), "42", "4"),
        ((42).to_bytes(4), "42", "042"),
        ((-42).to_bytes(8, signed=True), "-42", "42"),
        (b"ABCD", "1094861636", "1094861637"),
        ((2**40).to_bytes(8), str(2**40), str(2**70)),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_key_matches_only_its_decoded_value(key: bytes, right: str, wrong: str) -> None:
    record = stored(b"", key)
    assert finds(DECODER, record, key=right)
    assert finds(DECODER, record, key=key_text(DECODER.key(record)))
    assert not finds(DECODER, record, key=wrong)


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("id=007", "id=7"),
        ("t=37", "t=3"),
        ("ok=true", "ok=1"),
        ("no=null", "absent=null"),
        ("a.b=x=y", "a.b=X=Y"),
        ("a.b=2", "b=2"),
        ("a.*=1", "a.*=007"),
        ("*=007", "*=00"),
        (".key=k", "key=k"),
        ("key=bed", ".key=bed"),
        ("header:tr*=t1", "header:trace=t"),
    ],
)
def test_a_condition_matches_only_the_exact_value_at_its_path(right: str, wrong: str) -> None:
    record = stored(JSON, b"bed", trace=b"t1")
    assert finds(PLAIN, record, where=(parse_condition(right),))
    assert not finds(PLAIN, record, where=(parse_condition(right), parse_condition(wrong)))


@pytest.mark.parametrize("value", [HL7, HL7_JSON], ids=["text", "JSON"])
@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("MSH-2", ["^~\\&"]),
        ("MSH-9", ["ORU^R01"]),
        ("PID-3.1", ["P-42", "77"]),
        ("PID-5", ["A&B"]),
        ("OBX-3.2", ["Potassium", "Sodium"]),
        ("OBX", ["OBX|1||K^Potassium||4.1", "OBX|2||Na^Sodium"]),
        ("PID-30", []),
    ],
)
def test_both_hl7_representations_expose_the_same_fields(
    value: bytes, path: str, expected: list[str]
) -> None:
    assert Fields(PLAIN.show(stored(value))).at(path) == expected


@pytest.mark.parametrize("text", ["ward", "=x", "a..b=x", "a[0]=x", "pid-3=x", "PID-0=x", "PID.3=x"])
def test_an_invalid_condition_is_rejected(text: str) -> None:
    with pytest.raises(ReadRefused, match=r"such as .*patient\.id"):
        parse_condition(text)


@pytest.mark.parametrize("search", [Search(key="p1"), Search(where=(Condition("id", "p1"),))])
def test_data_that_needs_the_registry_is_reported(search: Search) -> None:
    data = avro("string", '"p1"')  # 8 bytes, like an integer
    matcher = Matcher(search, PLAIN)
    assert not matcher.matching([stored(data, data)])
    assert NO_REGISTRY in matcher.notices[0]


@pytest.mark.parametrize(
    ("value", "condition"),
    [
        (b'{"schema": {}, "payload": {"ward": "icu"}}', "ward=icu"),
        (b'{"schema": {}, "payload": {"ward": "icu"}}', "payload.ward=icu"),
        (b'{"ward": "icu", "pulse": NaN}', "ward=icu"),
        (b'\xef\xbb\xbf{"ward": "icu"}', "ward=icu"),
        (b'{"name": "M\xfcller"}', "name=Müller"),
        (b'{"icd-10": {"main code": "J18"}}', ".icd-10.main code=J18"),
    ],
)
def test_fields_are_found_in_the_json_that_real_producers_write(value: bytes, condition: str) -> None:
    assert finds(PLAIN, stored(value), where=(parse_condition(condition),))


def test_malformed_json_is_reported() -> None:
    matcher = Matcher(Search(where=(Condition("ward", "icu"),)), PLAIN)
    assert not matcher.matching([stored(b'{"ward": "icu", ')])
    assert "malformed" in matcher.notices[0]


@pytest.mark.parametrize(
    ("value", "path"),
    [
        (b"MSH|^~\\&|LAB\rOBX|1||Na||140\rOBX|2||K\rOBX|3||Cl||99\r", "OBX-5"),
        (b'{"tests": [{"result": {"n": 140}}, {}, {"result": {"n": 99}}]}', "tests.result.n"),
    ],
)
def test_a_missing_result_keeps_its_place_in_a_column(value: bytes, path: str) -> None:
    assert Fields(PLAIN.show(stored(value))).column(path) == "140, , 99"
