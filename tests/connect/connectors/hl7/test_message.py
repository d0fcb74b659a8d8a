"""The parser and the JSON of messages."""

import json
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.connect.connectors.hl7.acknowledgements import acknowledge, header_of, read_acknowledgement
from ottla.connect.connectors.hl7.converter import Hl7Converter
from ottla.connect.connectors.hl7.errors import Hl7Error
from ottla.connect.connectors.hl7.frames import FrameDecoder
from ottla.connect.connectors.hl7.json_form import from_json, to_json
from ottla.connect.connectors.hl7.message import Message
from ottla.connect.connectors.hl7.patient_key import PatientKey
from tests.connect.connectors.hl7.samples import ODD, admission, frame

PIECES = [bytes([each]) for each in b"|^~\\&#a \r\n\xfc\x0b\x1c"]
PIECES += [
    b"\rPID|",
    b"\nOBX|",
    b"\\F\\",
    b"\\X0d\\",
    b"\\.br\\",
    b"\\H\\",
    b"\xc3\xbc",
    b"|" * 15,
    b"8859/1",
]
HEADERS = [b"MSH|^~\\&", b"MSH|^~\\&#|", b"\xef\xbb\xbf\nMSH|^~\\&|", b"MSH|^~|", b"MSH|^~\\|", admission()]
ANY_BYTES = st.builds(
    lambda header, rest: header + b"".join(rest), st.sampled_from(HEADERS), st.lists(st.sampled_from(PIECES))
)


def through_json(data: bytes) -> bytes:
    return from_json(json.loads(json.dumps(to_json(Message.parse(data))))).to_bytes()


@pytest.mark.parametrize("data", ODD)
def test_a_message_is_written_back_byte_for_byte(data: bytes) -> None:
    converter = Hl7Converter()
    assert Message.parse(data).to_bytes() == through_json(data) == data
    assert converter.serialize("t", *converter.deserialize("t", data)) == data


@given(ANY_BYTES)
@settings(max_examples=150)
def test_any_bytes_are_refused_or_written_back_and_can_be_answered(data: bytes) -> None:
    answer = acknowledge(header_of(data), "AR", Hl7Error("No."), time="2026", control_id="1")
    assert (read := read_acknowledgement(answer)) is not None
    assert read.code == "AR"
    try:
        message = Message.parse(data)
    except Hl7Error:
        return
    assert message.to_bytes() == through_json(data) == data


def test_the_json_has_names_and_a_list_for_each_field_that_may_repeat() -> None:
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


def test_a_changed_value_replaces_its_old_spelling_and_can_not_add_a_segment() -> None:
    value = to_json(Message.parse(admission(name=r"\X41\nn")))
    value["segments"][2]["names"][0]["family"] = "a|b\rZZZ|c"
    message = Message.parse(from_json(value).to_bytes())
    assert (message.get("PID-5"), len(message.segments)) == ("a|b\rZZZ|c", 4)


@pytest.mark.parametrize(("charset", "encoding"), [("", "utf-8"), ("", "latin-1"), ("8859/2", "iso8859-2")])
def test_the_character_set_is_that_of_msh_18_or_is_recognized(charset: str, encoding: str) -> None:
    data = admission(name="Müller", charset=charset).decode().encode(encoding)
    assert Message.parse(data).get("PID-5") == "Müller"


@pytest.mark.parametrize(
    "data",
    [
        b"private",
        b"MSH|private",
        admission(charset="private"),
        admission(charset="UNICODE UTF-8") + b"NTE|private\xff",
        admission(name="a\rprivate"),
        admission() * 2,
    ],
)
def test_the_error_for_a_wrong_message_does_not_quote_it(data: bytes) -> None:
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
def test_wrong_json_is_refused(segment: Any) -> None:
    with pytest.raises(Hl7Error):
        from_json({"segments": [{"segment": "MSH"}, segment]})


@pytest.mark.parametrize(
    ("authority", "key"), [("NORTH", "p1"), ("1.2.3", "p1"), ("WEST", "77"), (None, "77")]
)
def test_the_key_is_the_id_of_the_authority_or_the_first_id(authority: str | None, key: str) -> None:
    assert PatientKey(hl7_key_authority=authority).key_of(Message.parse(admission())) == key


def test_the_key_of_a_message_without_a_patient_is_its_facility() -> None:
    assert PatientKey(hl7_key_authority="NORTH").key_of(header_of(admission())) == "NORTH"


@pytest.mark.parametrize("size", [1, 2, 3, 7, 1000])
def test_frames_do_not_depend_on_how_the_bytes_arrive(size: int) -> None:
    data = b"\x0b" + frame(b"a\x1cb") + b"\r\n\x0bcut" + frame(b"MSH" + b"x" * 8) + frame(b"y" * 10)
    decoder, found = FrameDecoder(10), []
    for start in range(0, len(data), size):
        decoder.feed(data[start : start + size])
        found += [each.error.code if each.error else each.data for each in iter(decoder.next_frame, None)]
    assert found == [b"a\x1cb", 100, 104, b"y" * 10]


@pytest.mark.parametrize(
    ("end", "text"), [("\r", "Result:\nNEG"), ("\r\n", "a\nMRI\nb"), ("\n", "a\nMRI\nb")]
)
def test_a_line_of_a_text_that_looks_like_a_name_begins_no_segment(end: str, text: str) -> None:
    message = Message.from_text(f"MSH|^~\\&{end}OBX|1|TX|||{text}|mg{end}ROL|1{end}")
    assert [message.get(each) for each in ("OBX-5", "OBX-6", "ROL-1")] == [text, "mg", "1"]


@pytest.mark.parametrize("step", [1, 2, 3, 100])
def test_a_message_is_one_frame_despite_a_byte_order_mark_and_a_vertical_tab(step: int) -> None:
    data, decoder, frames = (
        b"\xef\xbb\xbf" + frame(b"a\x0bMSb") + b"\x0bc" + frame(b"MSH"),
        FrameDecoder(99),
        [],
    )
    for start in range(0, len(data), step):
        decoder.feed(data[start : start + step])
        frames += [(each.data, each.error is None) for each in iter(decoder.next_frame, None)]
    assert frames == [(b"a\x0bMSb", False), (b"c", False), (b"MSH", True)]
