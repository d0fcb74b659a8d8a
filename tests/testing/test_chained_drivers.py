"""Tests that the drivers pass on the bytes, headers and timestamps that Kafka would hold."""

from dataclasses import dataclass
from datetime import date
from decimal import Decimal

import pytest

from ottla.connect import DATE_SCHEMA, Header, Schema, Sink, Source, SourceRecord, Type, decimal_schema
from ottla.streams import App, Topic, TopologyTestDriver
from ottla.testing import SinkDriver, SourceDriver

ROW = Schema(Type.STRUCT, fields={"born": DATE_SCHEMA, "weight": decimal_schema(2)})


@dataclass
class Patient:
    born: date
    weight: Decimal


class Admissions(Source):
    def poll(self):
        row = {"born": date(1980, 5, 17), "weight": Decimal("61.50")}
        headers = (Header("site", "north"),)
        yield SourceRecord(
            topic="in", key="007", value=row, value_schema=ROW, timestamp_ms=5, headers=headers
        )
        yield SourceRecord(topic="in", key="8", value=row, value_schema=ROW)


class Kept(Sink):
    def write(self, records):
        KEPT.extend(records)


KEPT = []
patients, heavier = Topic("in", key=str, value=Patient), Topic("out", key=str, value=Patient)


def new_driver():
    app = App("feeding")
    app.stream(patients).map_values(lambda patient: Patient(patient.born, patient.weight + 1)).to(heavier)
    return TopologyTestDriver(app)


def test_a_record_passes_from_a_source_through_streams_into_a_sink():
    KEPT.clear()
    driver = new_driver()
    with SourceDriver(Admissions, {}) as source, SinkDriver(Kept, {"topics": "out"}) as sink:
        written = source.read_records(2)
        driver.send_records(written)
        sink.write_records(driver.read_records(Topic("out")))

    assert [(record.offset, record.key) for record in written] == [(0, b"007"), (1, b"8")]
    first, second = KEPT
    assert (first.key, first.value, first.timestamp_ms) == (
        "007",
        {"born": "1980-05-17", "weight": "62.50"},
        5,
    )
    assert first.headers[0][:2] == ("site", "north")
    assert second.timestamp_ms == written[1].timestamp > 1_700_000_000_000


def test_a_driver_rejects_records_that_are_deserialized_or_from_another_topic():
    driver = new_driver()
    with SourceDriver(Admissions, {}) as source, SinkDriver(Kept, {"topics": "out"}) as sink:
        with pytest.raises(TypeError, match="read_records"):
            driver.send_records(source.read(1))

        (record,) = source.read_records(1)
        with pytest.raises(ValueError, match="has no topic other"):
            driver.send_records([record._replace(topic="other")])
        with pytest.raises(ValueError, match='Set "topics" to in'):
            sink.write_records([record])

        driver.send_records([record])
        with pytest.raises(TypeError, match="read_records"):
            sink.write_records(driver.read_records(heavier))


def test_a_key_that_a_test_writes_reaches_the_sink_with_its_type():
    KEPT.clear()
    with SinkDriver(Kept, {}) as sink:
        for key in (7, "7", {"id": 7}):
            sink.write("value", key=key)
    assert [record.key for record in KEPT] == [7, "7", {"id": 7}]


def test_a_built_in_connector_can_be_named():
    with SourceDriver("GeneratorSource", {"topic": "beds", "template": '"{number}"'}) as source:
        assert source.read_records(1)[0].value == b"0"
