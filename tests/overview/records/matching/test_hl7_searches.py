"""Compares searches in every form of an HL7 message with a brute-force scan."""

import json
import re
from collections.abc import Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.console.rendering.message_rows import all_fields
from ottla.overview.records.matching.fields import Fields
from ottla.overview.records.matching.prechecks import TermCheck
from ottla.overview.records.matching.search import Condition, Matcher, Search
from ottla.schemas.hl7.delimiters import delimiters_of
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message
from tests.overview.records.decoding.test_decoding import finds
from tests.overview.records.masking.test_shown_fields import showing
from tests.overview.records.topics import PLAIN, stored

ADMISSION = (
    "MSH|^~\\&|ADT||||||ADT^A01|c7\rPID|1||P-8^^^HOSPITAL||Pérez \\T\\ Gil^Ana\rOBX|1||K||4.1|mmol/L\r"
)
ADMISSION_JSON = json.dumps(to_json(Message.from_text(ADMISSION)))
_DELIMITERS = st.sampled_from(["|^~\\&"] * 4 + ["|^~\\&#", "^~|\\&", "|^~#&", '"-/\\$'])
_TEXTS = st.lists(st.sampled_from([*'|^~\\&#-/"$ \n', "P", "8", "Gil", "é", "É", "ß", "😀"]), max_size=3).map(
    "".join
)


@st.composite
def _messages(draw: st.DrawFn) -> Message:
    delimiters = delimiters_of(draw(_DELIMITERS))
    mark = delimiters.escape_character

    def field() -> str:
        text = ""
        for _ in range(draw(st.integers(1, 3))):
            value = draw(_TEXTS)
            as_hex = f"{mark}X{value.encode().hex()}{mark}" * bool(value)
            text += draw(st.sampled_from([delimiters.escape(value)] * 3 + [as_hex]))
            text += draw(
                st.sampled_from([delimiters.component, delimiters.repetition, delimiters.subcomponent])
            )
        return text[:-1]

    header = f"MSH{delimiters.characters}{delimiters.field}ADT"
    patient = delimiters.field.join(["PID", "1", "", field(), "", field()])
    return Message.from_text(f"{header}\r{patient}\r")


@st.composite
def _stored_forms(draw: st.DrawFn, message: Message) -> bytes:
    """Return the message as text or JSON, in which some characters are written as escapes."""
    value = draw(st.sampled_from([None, message.to_text(), *[to_json(message)] * 3]))
    if value is None:
        return message.to_bytes()
    if isinstance(value, str) or draw(st.booleans()):
        value = {"schema": None, "payload": value}
    escaped = draw(st.sets(st.sampled_from("|^~&#-/$é8G"), max_size=2) | st.just(set("\\M")))

    def respell(string: re.Match[str]) -> str:
        characters = (
            f"\\u{ord(character):04X}"
            if character in escaped
            else json.dumps(character, ensure_ascii=is_ascii)[1:-1]
            for character in json.loads(string[0])
        )
        return f'"{"".join(characters)}"'

    is_ascii = draw(st.booleans())
    return re.sub(r'"(?:[^"\\]|\\.)*"', respell, json.dumps(value)).encode()


def _shown_values(fields: Fields) -> Iterator[tuple[str, str]]:
    for path in ("PID", *(f"PID-{field}{part}" for field in (3, 5) for part in ("", ".1", ".2", ".3"))):
        yield from ((path, text) for text in fields.texts(path) if text.strip())


@given(st.data(), _messages(), st.lists(_TEXTS.filter(str.strip), max_size=4))
@settings(max_examples=100, deadline=None)
def test_a_search_finds_what_a_scan_of_the_fields_finds(
    data: st.DataObject, message: Message, other_terms: list[str]
) -> None:
    record = stored(data.draw(_stored_forms(message)))
    fields = Fields(PLAIN.show(record))

    for path, text in _shown_values(fields):
        assert finds(PLAIN, record, where=(Condition(path, text),))
        for search in ({"word": text}, {"text": text.upper()}, {"value": text}):
            assert finds(PLAIN, record, **search), search

    lines = message.to_text()
    for term in other_terms:
        for path in ("PID-3", "PID-5.1"):
            expected = bool({term, term.strip()} & {*fields.comparable(path)})
            assert finds(PLAIN, record, where=(Condition(path, term),)) == expected, (path, term)
        if term.casefold() in lines.casefold():
            assert finds(PLAIN, record, text=term), term


@given(st.data(), _messages(), _messages())
@settings(max_examples=30, deadline=None)
def test_records_that_look_the_same_when_masked_give_the_same_results(
    data: st.DataObject, message: Message, other: Message
) -> None:
    name = other.segments[1].field(5) if other.delimiters is message.delimiters else "Secret"
    twin = Message.from_text(
        message.to_text().rpartition(message.delimiters.field)[0] + f"{message.delimiters.field}{name}\r"
    )
    records = [stored(json.dumps(to_json(version)).encode()) for version in (message, twin)]
    decoder = showing("PID-3")
    assert decoder.show(records[0]) == decoder.show(records[1])

    shown = [text for _, text in _shown_values(Fields(decoder.show(records[0])))]
    hidden = [text for record in records for _, text in _shown_values(Fields(PLAIN.show(record)))]
    term = data.draw(st.sampled_from([*shown, *hidden]))
    for search in (Search(term), Search(word=term), Search(where=(Condition("PID-5", term),))):
        matchers = [Matcher(search, decoder) for _ in records]
        results = [
            (len(matcher.matching([record])), matcher.notices)
            for matcher, record in zip(matchers, records, strict=True)
        ]
        assert results[0] == results[1]
    assert term not in shown or finds(decoder, records[0], word=term)


@pytest.mark.parametrize("value", [ADMISSION, ADMISSION_JSON], ids=["text", "JSON"])
def test_each_value_in_the_fields_table_can_be_found(value: str) -> None:
    record = stored(value.encode())
    texts = [text for field in all_fields(PLAIN.show(record)) for text, _ in field.values]
    assert {"P-8^^^HOSPITAL", "Pérez & Gil^Ana"} <= set(texts)
    for text in texts:
        assert finds(PLAIN, record, word=text)
        assert finds(PLAIN, record, text=text.lower())
    assert not finds(PLAIN, record, word="P-8^^HOSPITAL")


def test_a_number_with_an_exponent_is_found_as_hl7_shows_it() -> None:
    record = stored(b'{"segments": [{"segment": "MSH"}, {"segment": "OBX", "value": 1e3}]}')
    assert finds(PLAIN, record, where=(Condition("OBX-5", "1000"),))
    assert finds(PLAIN, record, word="|1000")


@pytest.mark.parametrize("term", ["P-9", "P-9^^^HOSPITAL", "4711", "mg/L", "Müller"])
@pytest.mark.parametrize(
    "text",
    [ADMISSION, ADMISSION_JSON, json.dumps(ADMISSION), json.dumps({"name": "Pérez", "note": 'a\n"b"'})],
)
def test_an_ordinary_record_without_the_term_is_ruled_out_without_parsing_it(text: str, term: str) -> None:
    assert not TermCheck(term).may_occur(text)
    assert not TermCheck(term, ignores_case=True).may_occur(text)
