"""Tests for HL7 acknowledgements, message keys, framing and the converter."""

import pytest
from hypothesis import given, settings

from ottla.config.config_exception import ConfigException
from ottla.connect import Record
from ottla.connect.api.errors import DataError
from ottla.connect.connectors.hl7.acknowledgements import (
    acknowledge,
    parse_partial_header,
    read_acknowledgement,
)
from ottla.connect.connectors.hl7.converter import Hl7Converter
from ottla.connect.connectors.hl7.frames import FrameDecoder
from ottla.connect.connectors.hl7.patient_key import PatientKey
from ottla.connect.connectors.hl7.set_field import SetHl7Field
from ottla.connect.converters.string_converter import StringConverter
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import Message
from tests.connect.connectors.hl7.samples import frame
from tests.schemas.hl7_samples import ANY_BYTES, ODD, admission


@given(ANY_BYTES)
@settings(max_examples=50)
def test_any_bytes_can_be_acknowledged(data: bytes) -> None:
    answer = acknowledge(
        parse_partial_header(data), "AR", Hl7Error("No."), mode="both", time="2026", control_id="1"
    )
    assert (read := read_acknowledgement(answer)) is not None
    assert read.code == "AR"


@pytest.mark.parametrize(
    ("authority", "key"), [("NORTH", "p1"), ("1.2.3", "p1"), ("WEST", "77"), (None, "77")]
)
def test_the_key_is_the_id_from_the_configured_authority_or_else_the_first_id(
    authority: str | None, key: str
) -> None:
    assert PatientKey(hl7_key_authority=authority).key_of(Message.parse(admission())) == key


def test_a_message_without_a_patient_is_keyed_by_its_facility() -> None:
    assert PatientKey(hl7_key_authority="NORTH").key_of(parse_partial_header(admission())) == "NORTH"


@pytest.mark.parametrize("size", [1, 2, 3, 7, 1000])
def test_frames_do_not_depend_on_how_the_bytes_arrive(size: int) -> None:
    data = b"\x0b" + frame(b"a\x1cb") + b"\r\n\x0bcut" + frame(b"MSH" + b"x" * 8) + frame(b"y" * 10)
    decoder, found = FrameDecoder(10), []
    for start in range(0, len(data), size):
        decoder.feed(data[start : start + size])
        found += [each.error.code if each.error else each.data for each in iter(decoder.next_frame, None)]
    assert found == [b"a\x1cb", 100, 104, b"y" * 10]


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


@pytest.mark.parametrize("data", ODD)
def test_the_converter_writes_a_message_back_byte_for_byte(data: bytes) -> None:
    converter = Hl7Converter()
    assert converter.serialize("t", *converter.deserialize("t", data)) == data


def test_the_converter_raises_a_data_error_for_an_invalid_message() -> None:
    with pytest.raises(DataError, match="MSH"):
        Hl7Converter().deserialize("t", b"private")


def test_a_wildcard_selects_all_repetitions_and_components_of_a_field() -> None:
    message = Message.parse(b"MSH|^~\\&\rOBX|1|SN|||>^100~a\\F\\b|ng/L\r")
    assert [message.get(path) for path in ("OBX-5", "OBX-5.*", "OBX[2]-5.*")] == [">", ">^100~a|b", ""]


def test_the_string_converter_stores_the_text_with_an_accurate_character_set() -> None:
    data = admission(name="Zoë^\\XFC\\", charset="8859/1").decode().encode("latin-1")
    stored = StringConverter().serialize("t", *Hl7Converter().deserialize("t", data))
    assert stored == admission(name="Zoë^ü", charset="UNICODE UTF-8")


@pytest.mark.parametrize(
    ("field", "value", "expected"),
    [
        ("PID-5", "", admission(name="")),
        ("PID-5[2].2.2", "x", admission(name="Zoë^Jo~^&x")),
        ("PID-5.2", "ü", admission(name="Zoë^ü", charset="UNICODE UTF-8")),
        ("MSH-18", "8859/1", admission(name="Zoë^Jo", charset="8859/1").decode().encode("latin-1")),
    ],
)
def test_setting_a_field_replaces_the_part_that_its_path_names(
    field: str, value: str, expected: bytes
) -> None:
    record = Record(topic="t", value=admission(name="Zoë^Jo"))
    assert SetHl7Field.from_properties({"field": field, "value": value}).apply(record).value == expected


def edited(segments: str, properties: dict[str, str]) -> str:
    record = Record(topic="t", value=f"MSH|^~\\&\r{segments}")
    return str(SetHl7Field.from_properties(properties).apply(record).value).partition("\r")[2]


@pytest.mark.parametrize(
    ("source", "target", "expected"),
    [
        ("ZPI-1", "ZPI-2", r"a\S\b&c^d~e"),
        ("ZPI-1.*", "ZPI-2", r"a\S\b&c^d~e"),
        ("ZPI-1[1]", "ZPI-2", r"a\S\b&c^d"),
        ("ZPI-1.2", "ZPI-2", "d"),
        ("ZPI-1", "ZPI-2.2", r"x^a\S\b&c"),
        ("PID-1", "ZPI-2", ""),
        ("MSH-1", "ZPI-2", "\\F\\"),
    ],
)
def test_a_copy_keeps_all_parts_that_its_target_can_hold(source: str, target: str, expected: str) -> None:
    start = r"ZPI|a\S\b&c^d~e|"
    assert edited(f"{start}x", {"field": target, "value.from": source}) == start + expected


@pytest.mark.parametrize(
    ("field", "expected"),
    [
        ("NK1[*]-2", "NK1|1|x\rNK1|2|x"),
        ("NK1[*]-2[*].1", "NK1|1|x^Al~x^Al\rNK1|2|x"),
        ("NK1[2]-2", "NK1|1|Doe^Al~Roe^Al\rNK1|2|x"),
        ("GT1[*]-3", "NK1|1|Doe^Al~Roe^Al\rNK1|2|Poe"),
    ],
)
def test_a_wildcard_sets_every_segment_or_repetition(field: str, expected: str) -> None:
    assert edited("NK1|1|Doe^Al~Roe^Al\rNK1|2|Poe", {"field": field, "value": "x"}) == expected


def test_a_single_value_path_rejects_a_wildcard() -> None:
    with pytest.raises(ConfigException, match="only allowed in a path that is being set"):
        SetHl7Field.from_properties({"field": "OBX-5", "value.from": "OBX[*]-3"})
