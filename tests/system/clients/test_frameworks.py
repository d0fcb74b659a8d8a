"""Tests for using the client and Streams with real Django, gevent and fhir.resources."""

import subprocess
import sys
from typing import Any

import pytest
from django.core.exceptions import SynchronousOnlyOperation
from django.utils.asyncio import async_unsafe
from fhir.resources.observation import Observation
from fhir.resources.patient import Patient

from ottla.client.serdes.serde import exact_serializer, serde_for
from ottla.streams import App, Topic, TopologyTestDriver
from ottla.testing import broker

_PATCH = """
from gevent import monkey
monkey.patch_all()
"""
_CLIENTS = """
import sys
from ottla.client.blocking import Consumer, Producer

servers = sys.argv[1].replace("127.0.0.1", "localhost")
producer = Producer(bootstrap_servers=servers)
consumer = Consumer("orders", bootstrap_servers=servers, auto_offset_reset="earliest")
"""
_REQUESTS = """
import gevent
from django.conf import settings
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
from django.db import connection

delivered = []

def view():
    producer.start()
    for _ in range(5):
        producer.send("orders", b"glucose")
        connection.cursor().execute("select 1")
    producer.enqueue("orders", b"sodium", on_delivery=delivered.append)

gevent.joinall([gevent.spawn(view) for _ in range(20)], raise_error=True)
producer.flush()
assert len(delivered) == 20
with consumer:
    assert next(consumer).value == b"glucose"
"""
_BACKLOG = """
import gevent

def handle(record):
    if record.offset == 0:
        gevent.spawn(consumer.stop)
    assert record.offset < 99, "the other greenlet has had no turn"

with producer:
    for _ in range(100):
        producer.enqueue("orders", b"sodium")
with consumer:
    consumer.process(handle, retry_delays_ms=[])
"""


def test_other_greenlets_keep_running_while_a_backlog_is_processed() -> None:
    with broker() as running:
        program = _PATCH + _CLIENTS + _BACKLOG
        subprocess.run([sys.executable, "-c", program, running.bootstrap], check=True, timeout=60)


@pytest.mark.parametrize("start", [_PATCH + _CLIENTS, _CLIENTS + _PATCH], ids=["patched first", "preloaded"])
def test_django_can_use_its_database_after_a_blocking_send_under_gevent(start: str) -> None:
    with broker() as running:
        subprocess.run([sys.executable, "-c", start + _REQUESTS, running.bootstrap], check=True, timeout=60)


def test_the_test_driver_rejects_orm_calls_in_a_plain_step_and_suggests_a_fix() -> None:
    names = Topic("names", key=str, value=str)
    app = App("ward", dead_letter_topic="failed", retry_delays_ms=[])
    app.stream(names).map_values(async_unsafe(lambda name: name))
    with pytest.raises(SynchronousOnlyOperation, match="map_values_async"):
        TopologyTestDriver(app).send(names, "ana", key="a")


def test_a_fhir_resource_is_written_without_nulls() -> None:
    fields: Any = {"status": "final", "code": {"text": "potassium"}, "valueQuantity": {"value": 4.1}}
    observation = Observation(**fields)
    expected = observation.model_dump_json().encode()
    assert b"null" not in expected
    assert exact_serializer(serde_for(Observation))(observation) == expected
    assert serde_for(list[Observation]).serialize([observation]) == b"[%s]" % expected


def test_a_fhir_patient_with_an_empty_list_can_be_grouped_and_counted() -> None:
    patients = Topic("patients", key=str, value=Patient)
    app = App("census")
    grouped = app.stream(patients).group_by(lambda patient: str(patient.gender), key=str)
    counts = grouped.count("counts")
    driver = TopologyTestDriver(app)

    sent = {"resourceType": "Patient", "gender": "female", "name": [{"family": "Ruiz", "prefix": []}]}
    driver.send(Topic("patients", key=str, value=dict), sent, key="ana")

    assert dict(driver.query(counts)) == {"female": 1}
