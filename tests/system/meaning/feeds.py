"""Runs each source against its real system, and notes what its record must say."""

import json
import socket
import time
from collections.abc import Callable
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, date, timedelta
from decimal import Decimal
from http.client import HTTPConnection
from random import Random
from uuid import UUID, uuid4

from ottla.connect import Source, SourceRecord
from ottla.connect.config.plugins import Plugins
from ottla.testing import SourceDriver
from tests.connect.connectors.fhir.small_server import SmallServer
from tests.connect.connectors.hl7.samples import frame
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.connectors.mosquitto import Device
from tests.system.connectors.test_postgres import drop_slots
from tests.system.meaning.facts import PATIENT, STAY, Facts, Hl7, Payload

MESSAGE = (
    "MSH|^~\\&|LAB|NORTH|EHR|NORTH|20260711213015||ADT^A01|1|P|2.5.1\r"
    f"PID|1||{PATIENT}^^^^MR||Doe^Jane||19800517\rPV1{'|' * 44}20260711213015\r"
)
_JSON = b'{"patient":"007","bed":7,"weight":61.50,"born":"1980-05-17"}'
_FROM_JSON = {"patient": PATIENT, "bed": 7, "weight": Decimal("61.50"), "born": "1980-05-17"}
_TABLE = """create table stays (
    patient text, bed int primary key, weight numeric(5, 2), dose numeric(5, 3), balance numeric(19, 2),
    born date, due time, seen timestamp, admitted timestamptz, fever float8, urgent boolean, scan bytea,
    ward text, total numeric, lasted interval, visits date[], stay uuid, note text
)"""
_CAPTURED = STAY | {
    "total": Decimal(1234),
    "lasted": timedelta(minutes=-90),
    "visits": [date(2026, 7, 11)],
    "stay": UUID(int=7),
}
_OUTBOX = "create table outbox (id int primary key, aggregatetype text, aggregateid text, payload json)"
_UNWRAP = {"transforms": "row", "transforms.row.type": "ExtractNewRecordState"}
_ROUTE = {
    "transforms": "outbox",
    "transforms.outbox.type": "EventRouter",
    "transforms.outbox.table.expand.json.payload": "true",
}


@dataclass(frozen=True)
class Fed:
    """One record as its source has emitted it."""

    source: Source
    record: SourceRecord
    facts: Facts
    settings: dict = field(default_factory=dict)
    """The transformations that this source normally has."""


@dataclass(frozen=True)
class Feed:
    source: str
    run: Callable


FEEDS: dict[str, Feed] = {}


def source_class(name):
    return Plugins().find(Source, name)


def _feed(name, source):
    def register(function):
        FEEDS[name] = Feed(source, lambda world: function(world, lambda **keys: _driver(source, keys)))
        return function

    return register


def _driver(source, keys):
    config = {key.replace("_", "."): value for key, value in keys.items()}
    return SourceDriver(source_class(source), config, timeout_ms=60_000)


def _fed(driver, facts, settings=None):
    (record,) = driver.read(1)
    return Fed(driver._source, record, facts, settings or {})


def _now_ms():
    return time.time_ns() // 1_000_000


# --- databases -----------------------------------------------------------------------------------


def _insert(database, row):
    database.execute(
        f"insert into stays ({', '.join(row)}) values ({', '.join(['%s'] * len(row))})", *row.values()
    )


@contextmanager
def _capture_after_downtime(world, start, table):
    """Yield a database, and a function that changes it before capture has seen the change."""
    database = world.postgres.database()
    database.execute(table)
    with start(topic_prefix="db", slot_name=database.name, **database.capture_keys()) as driver:
        assert driver.read() == []

        def commit(change):
            before_ms = _now_ms()
            change()
            written_ms = range(before_ms, _now_ms() + 1)
            wait_until(lambda: _now_ms() > written_ms.stop, interval_s=0.001)
            return written_ms

        yield database, driver, commit
    drop_slots(database)


@_feed("change event", "PostgresConnector")
def _event(world, start):
    with _capture_after_downtime(world, start, _TABLE) as (database, driver, commit):
        written_ms = commit(lambda: _insert(database, _CAPTURED))
        return _fed(driver, Facts({"bed": 7}, {"op": "c", "after": _CAPTURED}, written_ms))


@_feed("captured row", "PostgresConnector")
def _row(world, start):
    with _capture_after_downtime(world, start, _TABLE) as (database, driver, commit):
        written_ms = commit(lambda: _insert(database, _CAPTURED))
        return _fed(driver, Facts({"bed": 7}, _CAPTURED, written_ms), _UNWRAP)


@_feed("captured update", "PostgresConnector")
def _update(world, start):
    note = Random(1).randbytes(10_000).hex()  # PostgreSQL stores it out of line, and omits it from updates
    with _capture_after_downtime(world, start, _TABLE) as (database, driver, commit):
        _insert(database, {"bed": 7, "note": note})
        driver.read(1)
        written_ms = commit(lambda: database.execute("update stays set weight = 61.5"))
        row = {"bed": 7, "weight": STAY["weight"], "note": note}
        return _fed(driver, Facts({"bed": 7}, row, written_ms), _UNWRAP)


@_feed("outbox", "PostgresConnector")
def _outbox(world, start):
    with _capture_after_downtime(world, start, _OUTBOX) as (database, driver, commit):
        insert = "insert into outbox values (1, 'order', %s, %s)"
        written_ms = commit(lambda: database.execute(insert, PATIENT, _JSON.decode()))
        return _fed(driver, Facts(PATIENT, _FROM_JSON, written_ms), _ROUTE)


@_feed("polled row", "JdbcSourceConnector")
def _polled(world, start):
    database = world.postgres.database()
    database.execute(_TABLE)
    _insert(database, STAY)
    keys = {"mode": "incrementing", "incrementing.column.name": "bed", "db.timezone": "Europe/Madrid"}
    keys["incrementing.ids.ascend"] = True
    with start(topic_prefix="db.", **keys, **database.jdbc_keys()) as driver:
        # This source has no type for a local time, so it turns one into an instant in `db.timezone`.
        seen = (STAY["seen"] - timedelta(hours=2)).replace(tzinfo=UTC)
        return _fed(driver, Facts(None, STAY | {"seen": seen}))


# --- messages ------------------------------------------------------------------------------------


@_feed("HL7 message", "MllpSource")
def _mllp(_, start):
    (port,) = free_ports(1)
    with start(topic="adt", port=port) as driver, socket.create_connection(("127.0.0.1", port)) as sender:
        sender.sendall(frame(MESSAGE.encode()))
        return _fed(driver, Facts(PATIENT, Hl7(MESSAGE)))


def _mqtt(world, start, payload, value):
    name = f"bed-{uuid4().hex}"
    with start(mqtt_server_uri=world.mosquitto.uri, mqtt_topics=name, mqtt_client_id=name) as driver:
        wait_until(lambda: driver.poll() == [] and f" 1 {name}" in world.mosquitto.log)
        with Device(world.mosquitto.port) as device:
            device.publish(name, [payload])
        return _fed(driver, Facts(name, value))


@_feed("MQTT digits", "MqttSourceConnector")
def _mqtt_digits(world, start):
    return _mqtt(world, start, b"007", Payload(b"007"))


@_feed("MQTT number", "MqttSourceConnector")
def _mqtt_number(world, start):
    return _mqtt(world, start, b"1e3", Payload(b"1e3"))


def _posted(start, method, path, body, facts, **keys):
    (port,) = free_ports(1)
    with (
        start(topic="posts", port=port, **keys) as driver,
        closing(HTTPConnection("127.0.0.1", port)) as http,
    ):
        http.request(method, path, body, {"Content-Type": "application/json"})
        return _fed(driver, facts)


@_feed("webhook", "WebhookSource")
def _webhook(_, start):
    return _posted(start, "POST", "/", _JSON, Facts(PATIENT, _FROM_JSON), key_field="patient")


_PATIENT_RESOURCE = {"resourceType": "Patient", "id": PATIENT, "birthDate": "1980-05-17"}


@_feed("FHIR request", "FhirWebhookSource")
def _fhir_request(_, start):
    facts = Facts(f"Patient/{PATIENT}", _PATIENT_RESOURCE)
    return _posted(start, "PUT", f"/Patient/{PATIENT}", json.dumps(_PATIENT_RESOURCE), facts)


@_feed("FHIR search", "FhirSource")
def _fhir_search(_, start):
    with SmallServer() as server:
        server.put(PATIENT, 1, birthDate="1980-05-17")
        with start(fhir_url=server.url, topic="fhir", resource_types="Patient") as driver:
            return _fed(driver, Facts(f"Patient/{PATIENT}", _PATIENT_RESOURCE))


# --- files and test data -------------------------------------------------------------------------


def _folder(world, start, format_, content, facts):
    folder = world.new_directory()
    (folder / "export").write_bytes(content)
    with start(folder=folder, format=format_, topic="files") as driver:
        return _fed(driver, facts)


@_feed("CSV file", "FolderSource")
def _csv(world, start):
    facts = Facts(None, {"patient": PATIENT, "weight": "61.50"})
    return _folder(world, start, "csv", b"patient,weight\n007,61.50\n", facts)


@_feed("JSON file", "FolderSource")
def _json_file(world, start):
    return _folder(world, start, "json", _JSON + b"\n", Facts(None, _FROM_JSON))


@_feed("line", "FileStreamSource")
def _line(world, start):
    (file := world.new_directory() / "lines").write_text(f"{PATIENT}\n")
    with start(file=file, topic="lines") as driver:
        return _fed(driver, Facts(None, PATIENT))


@_feed("generated", "GeneratorSource")
def _generated(_, start):
    with start(topic="beds", template='{"bed": "{7..7}", "patient": "007"}', key_field="bed") as driver:
        return _fed(driver, Facts(7, {"bed": 7, "patient": PATIENT}))
