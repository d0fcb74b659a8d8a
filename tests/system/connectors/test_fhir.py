"""Tests for the FHIR sources and the recipe that forwards their records, checked against HAPI's server and
client."""

import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.connect.connectors.fhir.webhook import FhirWebhookSource
from ottla.testing import SourceDriver
from tests.connect.connectors.fhir.small_server import transaction
from tests.connect.connectors.http.peers import keys
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.connectors.deployment import Deployment, deployed
from tests.system.connectors.hapi_fhir import FhirClient, hapi_server, java
from tests.system.connectors.test_fhir_forwarding import JSON, RETRIES, forwarding, send

# Beside other tests, HAPI's server can take more than ten minutes to start.
pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.needs("peer-hapi-fhir")]
MARKER = "Zzyzx"


@pytest.fixture(scope="module")
def hapi(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FhirClient]:
    with hapi_server(tmp_path_factory.mktemp("hapi")) as server:
        yield server


@pytest.fixture
def server(hapi: FhirClient) -> FhirClient:
    hapi.clear()
    return hapi


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("fhir")) as running:
        yield running


def patient(number: str, **fields: object) -> dict[str, Any]:
    return {"resourceType": "Patient", "identifier": [{"system": "urn:mrn", "value": number}], **fields}


def result(text: str, subject: str) -> dict[str, Any]:
    return {"resourceType": "Observation", "code": {"text": text}, "subject": {"reference": subject}}


def charts(server: FhirClient) -> list[tuple[str, list[str]]]:
    """Return the record number and the results of each patient."""
    results = server.resources("Observation").values()
    return sorted(
        (
            resource["identifier"][0]["value"],
            sorted(found["code"]["text"] for found in results if found["subject"]["reference"] == reference),
        )
        for reference, resource in server.resources("Patient").items()
    )


def test_the_recipe_attaches_each_result_to_the_right_patient(
    deployment: Deployment, server: FhirClient
) -> None:
    bundle = transaction(2)
    bundle["entry"][2]["resource"] = patient("doe")
    bundle["entry"][2]["request"]["ifNoneExist"] = "identifier=urn:mrn|doe"
    with forwarding(deployment, server.url, **RETRIES) as (port, failed):
        send(port, "POST", "/Observation", result("early", "Patient?identifier=urn:mrn|doe"))
        for _ in range(2):
            send(port, "POST", "/Patient", patient("doe"), {"If-None-Exist": "identifier=urn:mrn|doe"})
        send(port, "POST", "/", bundle)
        send(port, "PUT", "/Patient/s", patient("smith", id="s"))
        send(port, "POST", "/Observation", result("sodium", "Patient/s"))
        send(port, "PUT", "/Patient?identifier=urn:mrn%7Cgone", patient("gone"))
        send(port, "DELETE", "/Patient?identifier=urn:mrn%7Cgone")
        send(port, "POST", "/Patient", patient("bad", birthDate=MARKER))  # HAPI quotes it in its refusal
        send(port, "POST", "/Observation", result("lost", "Patient/unknown"))
        letters = deployment.kafka.read(failed, 2, timeout_ms=180_000)
        expected = [("doe", ["early", "pulse", "pulse"]), ("smith", ["sodium"])]
        wait_until(lambda: charts(server), equals=expected, timeout_s=120, interval_s=0.5)
    assert [b"400" in dict(letter.headers).values() for letter in letters] == [True, True]
    assert MARKER not in deployment.worker.log


def test_the_source_reads_changes_and_deletions(deployment: Deployment, server: FhirClient) -> None:
    references = [server.create(patient(str(number))) for number in range(5)]
    topic = deployment.kafka.topic(1)
    reading = keys(
        resource_types="Patient", page_size=2, poll_interval_ms=300, timestamp_delay_interval_ms=1_500
    )
    deployment.worker.put("read", "FhirSource", topic=topic, fhir_url=server.url, **reading, **JSON)

    def copy() -> set[str]:
        latest = {(record.key or b"").decode(): record.value for record in deployment.kafka.read(topic)}
        return {
            reference
            for reference in references
            for key, value in latest.items()
            if value and reference in key
        }

    wait_until(copy, equals=set(references), timeout_s=120, interval_s=0.5)
    server.call("DELETE", references[0])
    wait_until(copy, equals=set(references[1:]), timeout_s=120, interval_s=0.5)
    deployment.worker.request("DELETE", "/connectors/read")


def test_the_hapi_client_writes_to_the_webhook() -> None:
    (port,) = free_ports(1)
    with (
        SourceDriver(FhirWebhookSource, keys(topic="t", port=port), timeout_ms=300_000) as source,
        subprocess.Popen(java("HapiFhirClient.java", f"http://127.0.0.1:{port}")) as client,
    ):
        records = [source.read(1)[0] for _ in range(4)]
        assert client.wait(60) == 0
    assert [[header.value for header in record.headers[:2]] for record in records] == [
        ["POST"],
        ["POST", "Patient"],
        ["PUT", "Patient/7"],
        ["DELETE", "Patient/7"],
    ]
    assert records[1].key == "Patient?identifier=mrn%7C7"


def test_a_batch_with_a_failed_entry_becomes_a_dead_letter(
    deployment: Deployment, server: FhirClient
) -> None:
    def batch(*resources: dict[str, Any]) -> dict[str, Any]:
        entries = [
            {"request": {"method": "POST", "url": resource["resourceType"]}, "resource": resource}
            for resource in resources
        ]
        return {"resourceType": "Bundle", "type": "batch", "entry": entries}

    with forwarding(deployment, server.url) as (port, failed):
        send(port, "POST", "/", batch(patient("doe")))
        send(port, "POST", "/", batch(patient("smith"), result("lost", "Patient/unknown")))
        [letter] = deployment.kafka.read(failed, 1, timeout_ms=180_000)
    assert b"smith" in (letter.value or b"")
    assert charts(server) == [("doe", []), ("smith", [])]
