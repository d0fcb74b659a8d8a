"""Tests for the HL7 parser and the JSON representation of messages."""

import json
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.json_form import from_json, to_json
from ottla.schemas.hl7.message import Message
from tests.schemas.hl7_samples import ANY_BYTES, ODD, admission


def through_json(data: bytes) -> bytes:
    return from_json(json.loads(json.dumps(to_json(Message.parse(data))))).to_bytes()


@pytest.mark.parametrize("data", ODD)
def test_a_message_is_written_back_byte_for_byte(data: bytes) -> None:
    assert Message.parse(data).to_bytes() == through_json(data) == data


def test_json_uses_field_names_and_lists_for_repeatable_fields() -> None:
    pid = to_json(Message.parse(admission()))["segments"][2]
    assert pid["names"] == [{"family": "Doe", "given": "Jane"}]
    assert pid["ids"][0] == {"id": "77", "authority": "STATE", "type": "SS"}
    assert pid["born"] == "19800203"


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        (r"a\F\\S\\T\\R\\E\b", "a|^&~\\b"),
        (r"a\.br\b", "a\nb"),
        (r"\XC3BC\ \H\a", r"ü \H\a"),
        ("C:\\x", "C:\\x"),
    ],
)
def test_escapes_are_resolved(written: str, meant: str) -> None:
    assert Message.parse(admission(name=written)).get("PID-5") == meant


def test_a_changed_value_replaces_the_old_spelling_and_cannot_inject_a_segment() -> None:
    value = to_json(Message.parse(admission(name=r"\X41\nn")))
    value["segments"][2]["names"][0]["family"] = "a|b\rZZZ|c"
    message = Message.parse(from_json(value).to_bytes())
    assert (message.get("PID-5"), len(message.segments)) == ("a|b\rZZZ|c", 4)


@pytest.mark.parametrize(("charset", "encoding"), [("", "utf-8"), ("", "latin-1"), ("8859/2", "iso8859-2")])
def test_the_character_set_is_read_from_msh_18_or_detected(charset: str, encoding: str) -> None:
    data = admission(name="Müller", charset=charset).decode().encode(encoding)
    assert Message.parse(data).get("PID-5") == "Müller"


@pytest.mark.parametrize(
    "data",
    [
        b"private",
        b"MSH|private",
        admission(charset="private", name="Zoë"),
        admission(charset="UNICODE UTF-8") + b"NTE|private\xff",
        admission(name="a\rprivate"),
        admission() * 2,
    ],
)
def test_the_error_for_an_invalid_message_does_not_quote_it(data: bytes) -> None:
    with pytest.raises(Hl7Error) as caught:
        Message.parse(data)
    assert "private" not in str(caught.value)


@pytest.mark.parametrize(
    "segment",
    [
        7,
        {},
        {"segment": "a\r"},
        {"segment": "MSH"},
        {"segment": "PID", "x": ""},
        {"segment": "PID", "9" * 12: ""},
    ],
)
def test_invalid_json_is_rejected(segment: Any) -> None:
    with pytest.raises(Hl7Error):
        from_json({"segments": [{"segment": "MSH"}, segment]})


@pytest.mark.parametrize(
    ("end", "text"), [("\r", "Result:\nNEG"), ("\r\n", "a\nMRI\nb"), ("\n", "a\nMRI\nb")]
)
def test_a_text_line_that_looks_like_a_segment_name_does_not_start_a_segment(end: str, text: str) -> None:
    message = Message.from_text(f"MSH|^~\\&{end}OBX|1|TX|||{text}|mg{end}ROL|1{end}")
    assert [message.get(each) for each in ("OBX-5", "OBX-6", "ROL-1")] == [text, "mg", "1"]


@given(ANY_BYTES)
@settings(max_examples=100)
def test_arbitrary_bytes_are_either_rejected_or_round_trip_unchanged(data: bytes) -> None:
    try:
        message = Message.parse(data)
    except Hl7Error:
        return
    assert message.to_bytes() == through_json(data) == data


def test_a_name_has_a_consistent_json_shape_regardless_of_its_subcomponents() -> None:
    data = admission(name="de Mar&de&Mar").replace(b"|F|", b"|F^female~U|")
    pid = to_json(Message.parse(data))["segments"][2]
    assert (pid["names"][0]["family"], pid["sex"], through_json(data)) == ("de Mar", "F", data)


def test_formatting_is_preserved_in_edited_text() -> None:
    value = to_json(Message.parse(admission(name="\\H\\high\\N\\")))
    value["segments"][2]["names"][0]["family"] += " a\\b"
    assert from_json(value).to_bytes() == admission(name=r"\H\high\N\ a\E\b")


def test_editing_the_character_set_changes_the_encoding() -> None:
    value = to_json(Message.parse(admission(name="Zoë").decode().encode("latin-1")))
    value["segments"][0]["character_set"] = "UNICODE UTF-8"
    assert from_json(value).to_bytes() == admission(name="Zoë", charset="UNICODE UTF-8")


def test_a_message_stops_declaring_ascii_when_an_edit_adds_a_non_ascii_character() -> None:
    value = to_json(Message.parse(admission(name="Zoe", charset="ASCII")))
    value["segments"][2]["names"][0]["family"] = "Zoë"
    assert from_json(value).to_bytes() == admission(name="Zoë", charset="UNICODE UTF-8")


@given(st.text("a^&~", max_size=8))
@example("&a^a&a~a^a~a")
def test_a_field_of_unknown_type_has_a_consistent_shape(field: str) -> None:
    data = f"MSH|^~\\&\rOBX|||||{field}\rZPI|{field}\rPID|||||{field}\rNTE|||{field}\r".encode()
    _, result, custom, *_ = to_json(Message.parse(data))["segments"]
    texts = [Message.parse(data).value(repetition) for repetition in field.split("~")]
    assert [result["value"], *result.get("value_repetitions", [])] == texts
    assert [custom["1"], *custom.get("1_repetitions", [])] == texts
    assert isinstance(result.get("value_parts", {}).get("2", ""), str)
    assert through_json(data) == data
