"""Tests for MllpSource, and for HL7 files in the folder source."""

import select
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ottla.connect import ConfigException
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.schemas.hl7.json_form import from_json
from ottla.schemas.hl7.message import Message
from ottla.testing import SourceDriver, check_source
from tests.connect.connectors.hl7.samples import frame, read_frame
from tests.schemas.hl7_samples import admission
from tests.support.oracle.ports import free_ports


class Feed:
    def __init__(self, source: SourceDriver, port: int) -> None:
        self.source, self.port, self.connections = source, port, list[socket.socket]()

    def send(self, data: bytes) -> socket.socket:
        self.connections.append(socket.create_connection(("127.0.0.1", self.port), timeout=60))
        self.connections[-1].sendall(data)
        return self.connections[-1]


@contextmanager
def feed(**keys: object) -> Iterator[Feed]:
    (port,) = free_ports(1)
    config = {"topic": "adt", "port": port} | {key.replace("_", "."): value for key, value in keys.items()}
    with SourceDriver(MllpSource, config) as source:
        opened = Feed(source, port)
        yield opened
        for each in opened.connections:
            each.close()


def answer(connection: socket.socket) -> str:
    message = Message.parse(read_frame(connection))
    return f"{message.get('MSA-1')} {message.get('MSA-2')}".strip()


def test_a_message_is_acknowledged_only_when_it_is_durable() -> None:
    with feed(hl7_key_authority="NORTH") as adt:
        sender = adt.send(frame(admission()))
        assert answer(adt.send(frame(b"x"))) == "AE"
        assert not select.select([sender], [], [], 0)[0]
        (record,) = adt.source.read(1)
        assert (record.key, record.headers[0].value) == ("p1", "ADT^A01")
        assert from_json(record.value).to_bytes() == admission()
        assert read_frame(sender).startswith(b"MSH|^~\\&|LAB|SOUTH|ADT|NORTH|20")


@pytest.mark.parametrize(
    ("mode", "acks", "codes"),
    [
        ("requested", "AL|AL", ["CA"]),
        ("requested", "NE|AL", ["AA"]),
        ("requested", "ER|NE", []),
        ("both", "AL|SU", ["CA", "AA"]),
        ("both", "AL|NE", ["CA"]),
        ("original", "NE|NE", ["AA"]),
    ],
)
def test_a_sender_receives_the_acknowledgements_it_requests(mode: str, acks: str, codes: list[str]) -> None:
    with feed(ack_mode=mode) as adt:
        sender = adt.send(frame(admission(1, acks=acks)) + frame(admission(2)))
        adt.source.read(2)
        assert [answer(sender) for _ in range(len(codes) + 1)] == [*(f"{each} 1" for each in codes), "AA 2"]


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (frame(b"private"), "AE"),
        (b"\x0b" + admission(name="private"), "AE 1"),
        (frame(admission(charset="private", name="Zoë", acks="AL|NE")), "CE 1"),
        (frame(admission(name="private" * 750_000)), "AE 1"),
    ],
    ids=["garbage", "cut", "charset", "large"],
)
def test_an_invalid_message_affects_only_itself(
    data: bytes, expected: str, caplog: pytest.LogCaptureFixture
) -> None:
    with feed() as adt:
        sender = adt.send(data + frame(admission(2)))
        assert len(adt.source.read(1)) == 1
        assert [answer(sender), answer(sender)] == [expected, "AA 2"]
    assert "rejected a message" in caplog.text
    assert "private" not in caplog.text


@pytest.mark.parametrize("data", [b"POST / HTTP/1.1\r\n\r\n" + frame(admission()), b"\x0bMSH|"])
def test_a_foreign_protocol_or_a_stalled_frame_closes_the_connection(data: bytes) -> None:
    with feed(receive_timeout_ms=10) as adt:
        sender = adt.send(data)
        assert (answer(sender)[:2], read_frame(sender), adt.source.read()) == ("AE", b"", [])


def test_a_converter_failure_is_reported_to_the_sender_as_a_rejection() -> None:
    with feed(value_converter="ByteArrayConverter", errors_tolerance="all") as adt:
        assert answer(adt.send(frame(admission()))) == "AE 1"


def test_only_identical_content_counts_as_a_duplicate_even_after_a_restart() -> None:
    with feed() as adt:
        senders = [adt.send(frame(admission())) for _ in range(2)]
        adt.source.read(1)
        assert [answer(each) for each in senders] == ["AA 1", "AA 1"]
        adt.source.restart()
        adt.send(frame(admission()) + frame(admission(name="Other")))
        assert from_json(adt.source.read(1)[0].value).get("PID-5") == "Other"


def test_a_new_connection_replaces_the_oldest_idle_one() -> None:
    with feed(max_connections=1) as adt:
        idle = adt.send(frame(b"x"))
        answer(idle)
        assert (answer(adt.send(frame(b"x"))), read_frame(idle)) == ("AE", b"")


def test_connections_that_send_no_message_do_not_evict_a_feed() -> None:
    with feed(max_connections=3) as adt:
        sender = adt.send(frame(admission(1)))
        adt.source.read(1)
        assert answer(sender) == "AA 1"
        assert [answer(adt.send(frame(b"x"))) for _ in range(5)] == ["AE"] * 5
        sender.sendall(frame(admission(1)))
        assert answer(sender) == "AA 1"


@pytest.mark.parametrize("keys", [{"ssl_client_auth": "required"}, {"ssl_truststore_location": "ca.pem"}])
def test_tls_settings_without_a_keystore_are_rejected(keys: dict[str, str]) -> None:
    with pytest.raises(ConfigException, match=r"ssl\.keystore\.location"), feed(**keys):
        pass


@pytest.mark.integration
@pytest.mark.parametrize("end", [b"\r", b"\r\n"])
def test_messages_in_a_batch_file_are_read_exactly_once(tmp_path: Path, end: bytes) -> None:
    messages = [admission(number).replace(b"\r", end) for number in range(5)]
    envelope = b"\xef\xbb\xbfFHS|^~\\&\rBHS|^~\\&\r%bBTS|5\rFTS".replace(b"\r", end)
    (tmp_path / "batch").write_bytes(envelope % b"".join(messages))
    config = {"folder": tmp_path, "topic": "adt", "format": "hl7", "record.max.bytes": 1024}
    with SourceDriver(FolderSource, {**config, "hl7.key.authority": "NORTH"}) as source:
        records = source.read(5)
    assert [from_json(each.value).to_bytes() for each in records] == messages
    assert records[4].key == "p4"
    check_source(FolderSource, lambda: config, [each.value for each in records])


def test_an_invalid_message_in_a_file_affects_only_itself(tmp_path: Path) -> None:
    wrong = [b"junk\r", admission(name="x" * 3000), admission(charset="?x", name="Zoë")]
    (tmp_path / "a").write_bytes(b"".join(each + admission(2) for each in wrong) + frame(admission(3)))
    config = {"folder": tmp_path, "topic": "adt", "format": "hl7", "record.max.bytes": 1024}
    with SourceDriver(FolderSource, {**config, "errors.tolerance": "all", "last.line.wait.ms": 0}) as source:
        assert [from_json(each.value).to_bytes() for each in source.read(4)] == [
            *[admission(2)] * 3,
            admission(3),
        ]
        assert b"".join(each.value for each in source.failed_records) == b"".join(wrong)


def read_file(folder: Path, data: bytes, count: int) -> tuple[list[bytes], list[bytes]]:
    """Return the messages of a file, and its wrong parts."""
    (folder / "a").write_bytes(data)
    config = {"folder": folder, "topic": "adt", "format": "hl7"}
    with SourceDriver(FolderSource, {**config, "errors.tolerance": "all", "last.line.wait.ms": 0}) as source:
        messages = [from_json(each.value).to_bytes() for each in source.read(count)]
        return messages, [each.value for each in source.failed_records]


@pytest.mark.parametrize("line", [b"FHS: 140 bpm", b"BHS-negative", b"FTS: high risk", b"MSH, raised"])
def test_a_report_line_that_looks_like_a_header_does_not_split_the_message(
    tmp_path: Path, line: bytes
) -> None:
    report = admission() + b"OBX|1|TX|||Findings\n%b|||F\r" % line
    assert read_file(tmp_path, report + b"BTS|1\rFTS", 1) == ([report], [])


def test_a_batch_can_use_custom_delimiters(tmp_path: Path) -> None:
    messages = [admission(number).replace(b"|", b"#") for number in (1, 2)]
    assert read_file(tmp_path, b"BHS#^~\\&\r%bBTS#2" % b"".join(messages), 2) == (messages, [])


def test_two_messages_without_a_line_break_between_them_are_not_merged(tmp_path: Path) -> None:
    joined = admission(1).rstrip() + admission(2)
    assert read_file(tmp_path, joined + admission(3), 1) == ([admission(3)], [joined])


def test_a_large_message_is_stored_like_a_small_one() -> None:
    message = admission() + b"NK1|1|%b\r" % (b"a~" * 10_000)
    with feed() as adt:
        sender = adt.send(frame(message))
        assert (from_json(adt.source.read(1)[0].value).to_bytes(), answer(sender)) == (message, "AA 1")


@pytest.mark.parametrize(
    ("name", "codec"),
    [("~ISO IR87~ISO IR159", "iso2022_jp_1"), ("ISO IR159", "iso2022_jp_1"), ("ISO IR192", "utf-8")],
)
def test_a_name_is_decoded_using_all_character_sets_that_the_message_declares(name: str, codec: str) -> None:
    data = f"MSH|^~\\&{'|' * 16}{name}\rPID|||||鷗外\r".encode(codec)
    assert Message.parse(data).get("PID-5") == "鷗外"


@pytest.mark.parametrize("part", [b"~", b"^", b"&", b"|", b"\rNTE", b"\nNTE|"])
def test_a_message_with_too_many_parts_is_rejected_before_conversion(part: bytes) -> None:
    with feed(message_max_parts=500) as adt:
        reply = read_frame(adt.send(frame(admission() + b"NTE|" + part * 500)))
    assert b"MSA|AE|1" in reply
    assert b"message.max.parts" in reply


def test_a_newer_file_waits_for_the_last_message_of_an_older_one(tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(admission(1) + admission(2))
    (tmp_path / "b").write_bytes(admission(3) + admission(4))
    config = {"folder": tmp_path, "topic": "adt", "format": "hl7", "last.line.wait.ms": 100}
    with SourceDriver(FolderSource, config) as source:
        assert [from_json(record.value).get("MSH-10") for record in source.read(4)] == list("1234")


def test_all_messages_are_stored_if_the_sender_closes_without_reading() -> None:
    with feed() as adt:
        adt.send(b"".join(frame(admission(number)) for number in range(50))).close()
        assert len(adt.source.read(50)) == 50


def test_batched_messages_are_stored_and_acknowledged_in_one_frame() -> None:
    with feed() as adt:
        sender = adt.send(frame(b"BHS|^~\\&\r%bBTS|2" % (admission(1) + admission(2))))
        assert [from_json(record.value).to_bytes() for record in adt.source.read(2)] == [
            admission(1),
            admission(2),
        ]
        assert read_frame(sender).count(b"MSA|AA") == 2


@pytest.mark.parametrize(("charset", "overrides"), [("ANSI", False), ("UNICODE UTF-8", True), ("odd", True)])
def test_a_windows_encoded_message_is_stored_with_an_accurate_msh_18(charset: str, overrides: bool) -> None:
    with feed(encoding="cp1252", encoding_override=overrides) as adt:
        adt.send(frame(admission(name="Zoë€", charset=charset).decode().encode("cp1252")))
        assert Message.parse(from_json(adt.source.read(1)[0].value).to_bytes()).get("PID-5") == "Zoë€"


def test_dead_letters_cannot_be_disabled() -> None:
    with pytest.raises(ConfigException, match="needs dead letters"), feed(errors_tolerance="none"):
        pass


def test_senders_beyond_the_limit_wait_until_kafka_has_the_earlier_messages() -> None:
    messages = [admission(number, acks="NE|NE") for number in range(30)]
    with feed(max_connections=5) as adt:
        for message in messages:
            adt.send(frame(message)).close()
        assert {from_json(record.value).to_bytes() for record in adt.source.read(30)} == set(messages)


def test_shutdown_reports_each_sender_with_unstored_messages(caplog: pytest.LogCaptureFixture) -> None:
    with feed() as adt:
        adt.send(frame(admission(acks="NE|NE")))
        assert answer(adt.send(frame(b"x"))) == "AE"
    assert caplog.text.count("before Kafka had stored all messages from 127.0.0.1") == 1


@pytest.mark.parametrize(
    ("mode", "acks", "is_shown"),
    [
        ("requested", "NE|NE", True),
        ("requested", "ER|NE", True),
        ("requested", "|", False),
        ("original", "NE|NE", False),
    ],
)
def test_a_task_that_was_not_drained_shows_whose_messages_may_be_lost(
    mode: str, acks: str, is_shown: bool
) -> None:
    with feed(ack_mode=mode) as adt:
        adt.send(frame(admission(0, acks=acks)) + frame(admission(1)))
        adt.source.read(2)
        assert adt.source.warning is None

        for number in (2, 3):  # neither a new connection nor another restart clears the warning
            adt.source.restart()
            adt.send(frame(admission(number)))
            adt.source.read(1)
            assert ("messages from 127.0.0.1" in (adt.source.warning or "")) is is_shown

        for partition, offset in adt.source.offsets():
            MllpSource(topic="adt").check_offset(partition, offset)
