"""Tests for rules and tables of HL7 v2's chapter 2 that few senders and receivers exercise."""

from pathlib import Path

import pytest

from ottla.connect import DataError, SourceRecord
from ottla.connect.connectors.hl7.acknowledgements import read_acknowledgement
from ottla.connect.connectors.hl7.extract_fields import ExtractHl7Fields
from ottla.connect.connectors.hl7.set_field import SetHl7Field
from ottla.schemas.hl7.editing import with_value
from ottla.schemas.hl7.message import Message
from tests.connect.connectors.hl7.samples import frame, read_frame
from tests.connect.connectors.hl7.test_source import answer, feed, read_file
from tests.schemas.hl7_samples import admission


@pytest.mark.parametrize(
    ("rest", "fault"),
    [
        *((f"\rERR|||{code}|E", str(code)) for code in (*range(100, 105), 198, 199, *range(200, 206))),
        *((f"\rERR|||{code}|E", None) for code in (0, 206, 207)),
        ("\rERR|||102|W\rERR|||207|E", None),
        ("\rERR|||102|I", None),
        ("\rERR|||0|I\rERR|||101|E", "101"),
        ("\rERR|||207|E\rERR|||101|F", "101"),
        ("\rERR|^^^207~PID^1^3^101&Missing", "101"),
        ("||||203^Version", "203"),
        ("||||207", None),
    ],
)
def test_a_message_is_invalid_if_any_error_says_so_but_not_if_a_warning_does(
    rest: str, fault: str | None
) -> None:
    assert read_acknowledgement(f"MSH|^~\\&\rMSA|AR|1{rest}\r".encode()).fault == fault


@pytest.mark.parametrize(("acks", "code"), [("|", "AE"), ("NE|AL", "AE"), ("AL|NE", "CE"), ("ER|AL", "CE")])
def test_invalid_content_is_an_error_and_not_a_rejection(acks: str, code: str) -> None:
    with feed() as adt:
        assert answer(adt.send(frame(admission(acks=acks) + b"not a segment\r"))) == f"{code} 1"


@pytest.mark.parametrize("separator", [b"|", b"#"])
@pytest.mark.parametrize("start", [b"", b"FHS|^~\\&|||||||||file\r"])
def test_the_response_to_a_batch_refers_to_that_batch(start: bytes, separator: bytes) -> None:
    batch = start + b"BHS|^~\\&|ADT|NORTH|LAB|SOUTH|2026||||b7\r%bBTS|1\r" % admission()
    with feed() as adt:
        sender = adt.send(frame(batch.replace(b"|", separator)))
        adt.source.read(1)
        header, *_, trailer = read_frame(sender).splitlines()
    assert header == b"BHS|^~\\&|LAB|SOUTH|ADT|NORTH||||||b7".replace(b"|", separator)
    assert trailer == b"BTS%b1" % separator


@pytest.mark.parametrize("name", ["JAS2020", "JIS X 0202"])
def test_the_older_names_of_the_japanese_character_set_are_known(name: str) -> None:
    data = f"MSH|^~\\&{'|' * 16}{name}\rPID|||||日本\r".encode("iso2022_jp")
    assert Message.parse(data).get("PID-5") == "日本"


@pytest.mark.parametrize(
    ("encoding", "name"), [("big5", "BIG-5"), ("gb18030", "GB 18030-2000"), ("iso8859-15", "8859/15")]
)
def test_a_corrected_msh_18_has_the_name_from_table_0211(encoding: str, name: str) -> None:
    assert Message.parse(admission(), encoding, overrides=True).get("MSH-18") == name


@pytest.mark.parametrize(
    ("characters", "value", "written"),
    [("^~\\&#", "bed #", "bed \\P\\"), ("^~\\&#", "#7", "#7"), ("^~\\&", "bed #", "bed #")],
)
def test_a_new_value_does_not_look_truncated(characters: str, value: str, written: str) -> None:
    edited = with_value(Message.from_text(f"MSH|{characters}\rNTE|1\r"), "NTE-3", value)
    assert (edited.all("NTE")[0].field(3), edited.get("NTE-3")) == (written, value)


CONTINUATIONS = [b"ADD|0|mg\r", b"ADD\rDSC|next\r", b"DSC|next\r", b"DSC|next|F\r"]
DOSE = admission() + b"OBX|1|NM|||12\r"


@pytest.mark.parametrize("rest", CONTINUATIONS)
def test_the_sources_reject_a_continued_message(rest: bytes, tmp_path: Path) -> None:
    assert read_file(tmp_path, DOSE + rest + admission(2), 1) == ([admission(2)], [DOSE + rest])
    with feed() as adt:
        assert answer(adt.send(frame(DOSE + rest))) == "AE 1"


@pytest.mark.parametrize("rest", [b"DSC\r", b'DSC|""\r', b"DSC|next|I\r", b"NTE|||ADD|DSC\r"])
def test_a_message_that_is_whole_despite_a_dsc_segment_is_accepted(rest: bytes, tmp_path: Path) -> None:
    assert read_file(tmp_path, DOSE + rest, 1) == ([DOSE + rest], [])


@pytest.mark.parametrize("rest", CONTINUATIONS)
@pytest.mark.parametrize(
    ("kind", "keys"),
    [(ExtractHl7Fields, {"fields": "dose:OBX-5"}), (SetHl7Field, {"field": "OBX-5", "value": "0"})],
)
def test_a_transformation_does_not_work_on_part_of_a_continued_value(
    kind: type, keys: dict[str, str], rest: bytes
) -> None:
    with pytest.raises(DataError, match="ADD or DSC"):
        kind.from_properties(keys).apply(SourceRecord(topic="adt", value=DOSE + rest))


@pytest.mark.parametrize("start", [b"", b"BHS|^~\\&\r", b"\xef\xbb\xbfFHS|^~\\&\rBHS|^~\\&\r"])
@pytest.mark.parametrize(("count", "is_short"), [(b"", False), (b"39", False), (b"40", False), (b"41", True)])
def test_a_trailer_that_counts_missing_messages_is_an_invalid_record(
    start: bytes, count: bytes, is_short: bool, tmp_path: Path
) -> None:
    messages = [admission(number) for number in range(40)]
    trailer = b"BTS|%b\r" % count
    data = (start + b"".join(messages) + trailer) * 2 + admission(40)
    assert read_file(tmp_path, data, 81) == ([*messages * 2, admission(40)], [trailer] * 2 * is_short)


def test_a_sender_is_told_that_its_batch_lacks_messages() -> None:
    with feed() as adt:
        sender = adt.send(frame(b"BHS|^~\\&\r%bBTS|2\r" % admission()))
        adt.source.read(1)
        response = read_frame(sender)
    assert b"MSA|AA|1\r" in response
    assert b"MSA|AE||BTS-1 counts 2 messages, but the batch has 1." in response
