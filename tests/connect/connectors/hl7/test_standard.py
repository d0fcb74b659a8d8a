"""Tests for rules and tables of HL7 v2's chapter 2 that few senders and receivers exercise."""

import asyncio
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest

from ottla.connect import DataError, SourceRecord
from ottla.connect.connectors.hl7.acknowledgements import read_acknowledgement
from ottla.connect.connectors.hl7.connection import Connection
from ottla.connect.connectors.hl7.extract_fields import ExtractHl7Fields
from ottla.connect.connectors.hl7.frames import FrameDecoder
from ottla.connect.connectors.hl7.session import Outbound, Session
from ottla.connect.connectors.hl7.set_field import SetHl7Field
from ottla.schemas.hl7.batches import split_messages
from ottla.schemas.hl7.editing import with_value
from ottla.schemas.hl7.message import Message
from tests.connect.connectors.hl7.samples import ack, frame, read_frame, receiver
from tests.connect.connectors.hl7.test_sink import deliver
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


def numbered(sequence: str, pointer: str = "", message: bytes = admission()) -> bytes:
    """Return the message with these values in MSH-13 and MSH-14."""
    return message.replace(b"2.5.1||", f"2.5.1|{sequence}|{pointer}".encode())


HEADER = admission().partition(b"\r")[0] + b"\r"


@pytest.mark.parametrize("rest", [b"", b'EVN|\rPID|||""|^\r'])
@pytest.mark.parametrize("sequence", ["0", "-1"])
def test_a_message_that_only_starts_the_link_is_answered_but_not_stored(sequence: str, rest: bytes) -> None:
    with feed() as adt:
        sender = adt.send(frame(numbered(sequence, message=HEADER + rest)) + frame(admission(2)))
        assert [record.key for record in adt.source.read(1)] == ["77"]
        assert read_frame(sender).endswith(b"\rMSA|AA|1||-1\r")
        assert not adt.source.failed_records


@pytest.mark.parametrize(
    ("sequence", "expected"), [("", ""), ("7", "7"), ("3.0", "3.0"), ("0", "-1"), ("-1", "-1"), ("V77", "")]
)
def test_a_message_with_content_is_stored_whatever_its_sequence_number(sequence: str, expected: str) -> None:
    with feed() as adt:
        sender = adt.send(frame(numbered(sequence)))
        assert len(adt.source.read(1)) == 1
        response = Message.parse(read_frame(sender))
    assert (response.get("MSA-1"), response.get("MSA-4")) == ("AA", expected)


def test_a_rejection_keeps_its_reason_beside_the_sequence_number() -> None:
    with feed() as adt:
        response = Message.parse(read_frame(adt.send(frame(numbered("7") + b"not a segment\r"))))
    assert (response.get("MSA-3")[:6], response.get("MSA-4")) == ("Line 5", "7")


@pytest.mark.parametrize(
    ("mode", "acks", "expected"),
    [("both", "AL|AL", ["|", "NE|NE"]), ("requested", "|", ["|"]), ("original", "AL|AL", ["|"])],
)
def test_an_enhanced_application_acknowledgement_asks_for_no_response(
    mode: str, acks: str, expected: list[str]
) -> None:
    with feed(ack_mode=mode) as adt:
        sender = adt.send(frame(admission(acks=acks, charset="8859/1")))
        adt.source.read(1)
        responses = [Message.parse(read_frame(sender)) for _ in expected]
    assert [f"{each.get('MSH-15')}|{each.get('MSH-16')}" for each in responses] == expected
    assert {each.get("MSH-18") for each in responses} == {"8859/1"}


@pytest.mark.parametrize("block", [b"\x06", b"\x15"])
def test_a_commit_acknowledgement_from_a_sender_is_reported_but_never_answered(block: bytes) -> None:
    with feed() as adt:
        sender = adt.send(frame(block) + frame(admission()))
        adt.source.read(1)
        assert answer(sender) == "AA 1"
        assert "MLLP release 2" in str(adt.source.failed_records[0].rejection)


def test_a_message_is_resent_after_a_negative_commit_acknowledgement() -> None:
    responses = iter([frame(b"\x15"), frame(b"\x06") + ack("1")])
    assert deliver([admission()], lambda _: next(responses), ack_timeout_ms=20_000) == ([admission()] * 2, [])


@pytest.mark.parametrize(("block", "failed"), [(b"\x06", []), (b"\x15", [0])])
def test_a_sink_that_expects_no_response_heeds_a_negative_commit(block: bytes, failed: list[int]) -> None:
    assert deliver([admission()], lambda _: frame(block), ack_mode="none")[1] == failed


def test_the_sink_names_release_2_if_a_receiver_only_sends_commit_acknowledgements() -> None:
    async def exchange(port: int) -> str:
        connection = Connection(*await asyncio.open_connection("127.0.0.1", port), FrameDecoder(1024))
        with closing(Session(connection, matches_ids=True)) as session:
            assert await session.exchange(Outbound(frame(admission()), "1", print)) is None
            return session.problem

    with receiver(lambda _: frame(b"\x06"), closes=True) as port:
        assert "MLLP release 2" in asyncio.run(exchange(port))


@pytest.mark.parametrize("start", [b"NTE|1||note\rPID|1||7\r", b"ORC|NW\r", b"OBR|1\r", b"EQU|1\r"])
def test_a_whole_order_with_another_value_in_msh_14_is_no_fragment(start: bytes) -> None:
    order = numbered("", "other", HEADER + start + b"OBX|1|NM|||12\r")
    row = ExtractHl7Fields(fields=["dose:OBX-5"]).apply(SourceRecord(topic="adt", value=order))
    assert row.value == {"dose": "12"}


def test_the_last_fragment_of_a_message_is_invalid(tmp_path: Path) -> None:
    fragment = numbered("", "next", HEADER + b"OBX|9|NM|||12\r")
    assert read_file(tmp_path, fragment + admission(2), 1) == ([admission(2)], [fragment])
    with pytest.raises(DataError, match="MSH-14"):
        ExtractHl7Fields(fields=["dose:OBX-5"]).apply(SourceRecord(topic="adt", value=fragment))


@pytest.mark.parametrize(
    "message",
    [
        numbered("", "AL"),
        numbered("", "visit-7", HEADER + b"SFT|Lab\rZHD|1\rPID|||7\rOBX|1\r"),
        numbered("", '""', HEADER + b"OBX|1\r"),
    ],
)
def test_a_whole_message_may_misuse_the_continuation_pointer(message: bytes, tmp_path: Path) -> None:
    assert read_file(tmp_path, message, 1) == ([message], [])


@pytest.mark.parametrize("is_short", [False, True])
@pytest.mark.parametrize(
    ("layout", "count"),
    [("HmmT", 1), ("HmTHTHmT", 3), ("HmmHm", 2), ("mmTmT", 2), ("HmTm", 2), ("mmm", 3), ("", 1)],
)
def test_a_file_trailer_that_counts_missing_batches_is_an_invalid_record(
    layout: str, count: int, is_short: bool, tmp_path: Path
) -> None:
    parts = {"H": b"BHS|^~\\&\r", "m": admission(), "T": b"BTS\r"}
    trailer = b"FTS|%d\r" % (count + is_short)
    file = b"FHS|^~\\&\r" + b"".join(parts[letter] for letter in layout) + trailer

    assert (
        read_file(tmp_path, file * 2 + admission(2), 2 * layout.count("m") + 1)[1] == [trailer] * 2 * is_short
    )
    assert [piece for piece, error in split_messages(file) if error] == [trailer] * is_short


@pytest.mark.parametrize(
    ("sent", "hour"),
    [
        ("202610250235+0100", 1),
        ("202610250235+0200", 0),
        ("202610250235", 0),
        ("202610250135+0000", 1),
        ("202610250210+0100", 0),
        ("202610250900+0100", 0),
        ("x", 0),
    ],
)
def test_the_offset_in_msh_7_decides_which_of_the_repeated_hours_is_meant(sent: str, hour: int) -> None:
    fields = {"seen": "EVN-2", "admitted": "EVN-3"}
    transform = ExtractHl7Fields(
        fields=[f"{name}:{path}" for name, path in fields.items()],
        timestamps=[*fields],
        timezone="Europe/Madrid",
    )
    message = f"MSH|^~\\&|||||{sent}\rEVN||202610250230|202610241200\r"
    assert transform.apply(SourceRecord(topic="adt", value=message)).value == {
        "seen": datetime(2026, 10, 25, hour, 30, tzinfo=UTC),
        "admitted": datetime(2026, 10, 24, 10, tzinfo=UTC),
    }
