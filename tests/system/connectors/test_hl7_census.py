"""Tests for the bed census recipe on the HL7 page, and for the page's examples and warnings about times."""

import re
import socket
from collections.abc import Iterator
from datetime import UTC, date, datetime

import pytest

from ottla.config.properties_file import parse_properties
from ottla.connect import Record
from ottla.connect.connectors.hl7.extract_fields import ExtractHl7Fields
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.connectors.hl7.samples import frame
from tests.docs.page import blocks
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import Database

PAGE = ROOT / "docs/connectors/hl7.md"
TEXTS = [block.text for block in blocks(PAGE)]
START = next(index for index, text in enumerate(TEXTS) if "CREATE VIEW bed_census" in text)
TABLES, SOURCE, SINK, MESSAGES = TEXTS[START : START + 4]
[TIME_SETTINGS] = (block.text for block in blocks(PAGE) if "transforms.row.dates" in block.text)
ADMITTED = datetime(2026, 2, 11, 20, 30, 15, tzinfo=UTC)


def settings(text: str) -> dict[str, str]:
    return parse_properties(text.encode())


def adt(event: str, location: str | None = None, admitted: str = "") -> bytes:
    """Return a message about Jane Doe. Without a location, it has no PV1 segment."""
    visit = "" if location is None else f"PV1|1|I|{location}{'|' * 41}{admitted}\r"
    return f"MSH|^~\\&|ADT|NORTH|||20260214||ADT^{event}|1|P|2.5.1\rPID|1||4711||Doe^Jane\r{visit}".encode()


@pytest.fixture
def sink(database: Database) -> Iterator[SinkDriver]:
    database.execute(TABLES)
    with SinkDriver(SqlSink, settings(SINK) | database.jdbc_keys(), timeout_ms=30_000) as driver:
        yield driver


@pytest.mark.needs("postgres")
def test_the_documented_messages_produce_the_documented_row(database: Database, sink: SinkDriver) -> None:
    messages = [text.strip().replace("\n", "\r").encode() for text in MESSAGES.split("\n\n")]
    (port,) = free_ports(1)
    with (
        SourceDriver(MllpSource, {**settings(SOURCE), "port": port}, timeout_ms=30_000) as source,
        socket.create_connection(("127.0.0.1", port)) as sender,
    ):
        sender.sendall(b"".join(map(frame, messages)))
        records = source.read(len(messages))

    sink.write(*(record.value for record in records))
    assert sink.failed_offsets == []
    assert database.execute("SELECT * FROM bed_census") == [("CARD", "12", "1", "4711", "Doe", ADMITTED)]
    assert f"| CARD | 12 | 1 | 4711 | Doe | {ADMITTED:%F %T}+00 |" in PAGE.read_text(encoding="utf-8")


@pytest.mark.needs("postgres")
def test_the_census_follows_a_patient_through_several_stays(database: Database, sink: SinkDriver) -> None:
    readmitted = datetime(2026, 7, 2, 2, 30, tzinfo=UTC)
    for message, expected in [
        (adt("A01", "ICU^2^7", "20260211213015"), [("ICU", "7", ADMITTED)]),
        (adt("A31"), [("ICU", "7", ADMITTED)]),
        (adt("A08", '""'), [("ICU", "7", ADMITTED)]),
        (adt("A02", "CARD^12^1"), [("CARD", "1", ADMITTED)]),
        (adt("A12", "ICU^2^7"), [("ICU", "7", ADMITTED)]),
        (adt("A03", ""), []),
        (adt("A08", "ICU^2^7"), []),
        (adt("A13", "ICU^2^7"), [("ICU", "7", ADMITTED)]),
        (adt("A07", "CLINIC"), []),
        (adt("A06", "ICU^2^8", "202607012130-0500"), [("ICU", "8", readmitted)]),
        (adt("A11"), []),
        (adt("A01", "ICU^2^9"), [("ICU", "9", None)]),
    ]:
        sink.write(message)
        assert database.execute("SELECT ward, bed, admitted FROM bed_census") == expected, message
    assert sink.failed_offsets == []


@pytest.mark.needs("postgres")
def test_an_invalid_movement_is_rejected_and_leaves_the_bed_unchanged(
    database: Database, sink: SinkDriver
) -> None:
    sink.write(adt("A01", "ICU^2^7", "20260211213015"), adt("A02"), adt("A01", "CARD^12^1", "2026"))
    assert sink.failed_offsets == [1, 2]
    assert database.execute("SELECT ward, bed, admitted FROM bed_census") == [("ICU", "7", ADMITTED)]


def test_the_documented_table_of_times_is_accurate() -> None:
    config = {key.removeprefix("transforms.row."): value for key, value in settings(TIME_SETTINGS).items()}
    transform = ExtractHl7Fields.from_properties(config)
    rows = re.findall(r"^\| `(2026.*)` \| (.*) \| (.*) \|$", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    assert rows
    for text, timestamp, day in rows:
        message = f"MSH|^~\\&|ADT\rPID|||||||{text}\rPV1{'|' * 44}{text}\r"
        row = transform.apply(Record(topic="adt", value=message)).value
        assert row["admitted"] == datetime.fromisoformat(f"{timestamp}Z")
        assert row["born"] == date.fromisoformat(day)


@pytest.mark.needs("postgres")
def test_a_merged_id_keeps_its_bed_until_the_view_excludes_it(database: Database, sink: SinkDriver) -> None:
    page = PAGE.read_text(encoding="utf-8")
    [fields] = re.findall(r"`(old_id:.*?)`", page)
    [condition] = re.findall(r"`(AND patient NOT IN .*?)`", page)
    merge = adt("A40").replace(b"4711", b"4800") + b"MRG|4711\r"
    sink.write(adt("A01", "ICU^2^7"), merge, adt("A03", "").replace(b"4711", b"4800"))
    assert database.execute("SELECT patient FROM bed_census") == [("4711",)]

    second_sink = settings(SINK) | database.jdbc_keys()
    removed = ("transforms.row.t", "transforms.mark.", "transforms.trim.")
    second_sink = {name: value for name, value in second_sink.items() if not name.startswith(removed)}
    second_sink |= {
        "table.name.format": "patient_merges",
        "auto.create": "true",
        "pk.fields": "old_id",
        "predicates.movement.pattern": "A40",
        "transforms": "keep,row",
        "transforms.row.type": "ExtractHl7Fields",
        "transforms.row.fields": fields,
    }
    with SinkDriver(SqlSink, second_sink, timeout_ms=30_000) as merges:
        merges.write(adt("A01", "ICU^2^7"), merge)
    assert database.execute(f"SELECT patient FROM bed_census WHERE true {condition}") == []
