"""Tests that a word is found wherever it appears, and that a search never misses a record silently."""

import json
import time

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.client.schemas import SchemaRegistry
from ottla.client.serdes.schema_ids import KEY_HEADER
from ottla.overview.records.decoding.decoding import Decoder
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.masking.masking import DisplayMasks
from ottla.overview.records.matching.fields import Fields
from ottla.overview.records.matching.json_values import Term
from ottla.overview.records.matching.search import Condition, Matcher, Search, parse_condition
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.topic_patterns import parse_topic_patterns
from ottla.schemas.hl7.delimiters import STANDARD
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message
from tests.overview.records.decoding.test_decoding import finds
from tests.overview.records.masking.test_shown_fields import showing
from tests.overview.records.matching.test_exact_matches import DECODER, HL7, HL7_JSON, avro
from tests.overview.records.topics import PLAIN, stored


def envelope(payload: object) -> bytes:
    return json.dumps({"schema": {}, "payload": payload}).encode()


@pytest.mark.parametrize(
    ("data", "word"),
    [
        (b'{"subject": "Patient/P-4"}', "P-4"),
        (b"lab_P-4_1.pdf", "P-4"),
        (b"<id>P-4</id>", "P-4"),
        (b"P-44 and P-4", "P-4"),
        (b'{"t": 36.44}', "44"),
        (b"a (b+) c", "(b+)"),
        (rb'{"note": "seen\nP-4"}', "P-4"),
        (rb'"seen\tP-4"', "P-4"),
        (rb'{"id": "\u0050-4"}', "P-4"),
        (rb'{"id": "\ud83d\ude00 a\/b"}', "😀 a/b"),
        (rb'{"body": "{\"note\": \"seen\\nP-4\"}"}', "P-4"),
        (HL7, "A&B"),
        (envelope(HL7.decode()), "A&B"),
        (b"MSH|^~\\&\rPID|1||A\\T\\B\r", "A&B"),
        (b"MSH|^~#&|A\rPID|1||#X50#-4\r", "P-4"),
        (b"MSH|^~\\&|A\rPID|1||M\\XFC\\ller\r", "Müller"),
        (b"\xff\x02P-4\x02", "P-4"),
        (b"\x02M\xfcller", "Müller"),
        ("\ufeff<id>P-4</id>".encode("utf-16-le"), "P-4"),
        ("\ufeff<id>P-4</id>".encode("utf-16-be"), "P-4"),
        ((42).to_bytes(4), "42"),
        ((-42).to_bytes(8, signed=True), "-42"),
    ],
)
def test_a_word_is_found_in_the_key_the_value_and_a_header(data: bytes, word: str) -> None:
    for record in (stored(data), stored(None, data), stored(None, trace=data)):
        assert finds(PLAIN, record, word=f" {word} ")


@pytest.mark.parametrize("data", [b"P-44", b"XP-4", b"p-4", b"P-4a", rb'{"a": "\nP-41"}', b"P_4"])
def test_word_matching_is_exact_and_case_sensitive(data: bytes) -> None:
    assert not finds(PLAIN, stored(data, data, **{"P-4": data}), word="P-4")


@pytest.mark.parametrize(
    "value",
    [
        HL7,
        HL7_JSON,
        envelope(HL7.decode()),
        envelope(json.loads(HL7_JSON)),
        json.dumps(HL7.decode()).encode(),
    ],
    ids=["text", "JSON", "text in an envelope", "JSON in an envelope", "a JSON string"],
)
def test_an_hl7_condition_matches_the_whole_field_or_its_first_component(value: bytes) -> None:
    def matches(condition: str) -> bool:
        return finds(PLAIN, stored(value), where=(parse_condition(condition),))

    assert all(map(matches, ["PID-3=P-42", "PID-3=77", "PID-3=P-42^^^H", "PID-3.4=N", "PID-5=A&B"]))
    assert not any(map(matches, ["PID-3=H", "PID-3=P-4", "PID-3.4=P-42", "PID=1"]))


@pytest.mark.parametrize("condition", ["a = eva", " .a =eva ", "b= x "])
def test_a_condition_matches_both_with_and_without_surrounding_whitespace(condition: str) -> None:
    assert finds(PLAIN, stored(b'{"a": "eva", "b": " x "}'), where=(parse_condition(condition),))


@pytest.mark.parametrize(
    "search",
    [Search(word="P-42"), Search("P-42"), Search(value="P-42"), Search(where=(Condition("PID-3", "P-42"),))],
)
@pytest.mark.parametrize(
    ("rules", "value", "is_hidden"),
    [
        ("key", HL7, True),
        ("ZZZ-1", HL7, True),
        ("ZZZ-1", HL7_JSON, True),
        ("PID-3", envelope(HL7.decode()), True),
        ("payload.ward", envelope(HL7.decode()), True),
        ("MSH-9", HL7, False),
        ("MSH-9", HL7_JSON, False),
        ("ward", b'{"ward": 7}', False),
        ("*", b"{}", False),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_a_fully_masked_value_is_reported(search: Search, rules: str, value: bytes, is_hidden: bool) -> None:
    matcher = Matcher(search, showing(rules))
    assert not matcher.matching([stored(value)])
    assert bool(matcher.notices) == is_hidden


def test_the_same_key_bytes_match_only_when_a_schema_header_is_present() -> None:
    data = avro("string", '"p1"')
    records = [stored(b"", data[5:]), stored(b"", data[5:], **{KEY_HEADER: data[:5]})]
    matcher = Matcher(Search(key="p1"), DECODER)
    assert [matcher.matching([record]) for record in records] == [[], records[1:]]


def test_a_hidden_key_is_reported_even_if_it_was_visible_in_another_record() -> None:
    masks = DisplayMasks({"t": "key", "lab": "ward"})
    matcher = Matcher(Search(key="p1"), Decoder(Schemas(None), masks.of("t"), masks))
    matcher.matching([stored(b"", b"p2")])
    matcher.matching([stored(b"", b"p2", **{"__connect.errors.topic": b"lab"})])
    assert matcher.notices


@pytest.mark.parametrize(
    "search", [Search(key="123456"), Search(word="123456"), Search(where=(Condition("key", "123456"),))]
)
def test_an_undecoded_avro_key_is_reported_even_if_it_is_the_size_of_a_long(search: Search) -> None:
    def is_reported(decoder: Decoder, key: bytes, value: bytes) -> bool:
        matcher = Matcher(search, decoder)
        assert not matcher.matching([stored(value, key)])
        return bool(matcher.notices)

    key = avro("long", "123456")
    assert len(key) == 8
    assert is_reported(Decoder(Schemas(SchemaRegistry("http://127.0.0.1:1"))), key, b"{}")
    assert is_reported(PLAIN, key, avro("string", '"admitted"'))

    long = (123_456_789).to_bytes(8)
    assert not is_reported(PLAIN, long, b"{}")
    assert not is_reported(PLAIN, long, long)


def test_a_name_is_found_in_hl7_with_a_seven_bit_japanese_character_set() -> None:
    record = stored(f"MSH|^~\\&{'|' * 16}~ISO IR87\rPID|1||P-4||山田^太郎\r".encode("iso2022_jp"))
    assert finds(PLAIN, record, word="山田")
    assert finds(PLAIN, record, where=(Condition("PID-5", "山田"),))


def test_searching_a_repetitive_value_for_a_long_word_is_fast() -> None:
    started_s = time.thread_time()
    assert not finds(PLAIN, stored(b"A" * 200_000), word="A" * 3_000)  # Base64 of zeros
    assert time.thread_time() - started_s < 1


def test_a_topic_pattern_cannot_be_longer_than_a_topic_name() -> None:
    assert parse_topic_patterns("a" * 249)
    with pytest.raises(ReadRefused):
        parse_topic_patterns("*a" * 125)


_TERMS = st.sampled_from(
    ["100", "100.0", "1e2", "1E+2", "0", "-0.0", "0.50", "0.5", "5e-1", "true", "null", '{"b": 1}', "[]", ""]
) | st.text('aü/"\\^&|\n ', max_size=2)


@st.composite
def _values(draw: st.DrawFn) -> bytes:
    text = draw(_TERMS)
    field = draw(st.sampled_from([STANDARD.escape(text), f"{text}^x", f"\\X{text.encode().hex()}\\"]))
    hl7 = f"MSH|^~\\&|A\rPID|1||{field.replace(chr(10), '')}\r"
    quoted = json.dumps(text)
    literal = draw(
        st.sampled_from([text, quoted, quoted.replace("/", "\\/"), quoted.replace("a", "\\u0061")])
    )
    name = draw(st.sampled_from(["a", "\\u0061", "c"]))
    plain = f'{{"{name}": {literal}}}'.encode()
    as_json = json.dumps(to_json(Message.from_text(hl7))).encode()
    return draw(st.sampled_from([plain, plain, hl7.encode(), as_json, envelope(hl7)]))


@given(_values(), st.lists(_TERMS, max_size=8))
@settings(max_examples=150, deadline=None)
def test_skipping_a_value_without_parsing_it_never_changes_the_result(value: bytes, terms: list[str]) -> None:
    record = stored(value)
    fields = Fields(PLAIN.show(record))
    for path in ("a", "a.b", "*", "PID-3", "PID-3.1"):
        for text in {*terms, *fields.texts(path), "100", "0.500", "-0"}:
            found_paths = set[str]()
            matcher = Matcher(Search(where=(Condition(path, text),)), PLAIN, found_paths)
            expected = any(
                Term(spelling).equals(each)
                for spelling in (text, text.strip())
                for each in fields.comparable(path)
            )
            assert bool(matcher.matching([record])) == expected, (path, text)
            assert bool(found_paths) == bool(fields.at(path))


def test_a_word_search_reports_a_masked_key() -> None:
    matcher = Matcher(Search(word="P-42"), showing("ward"))

    assert not matcher.matching([stored(b'{"ward": "a"}', key=b"P-42")])
    assert matcher.notices
