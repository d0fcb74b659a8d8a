"""Tests for the FHIR forwarding recipe in a worker. `test_fhir.py` runs the recipe against HAPI's server."""

import json
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from typing import Any

import pytest

from tests.connect.connectors.fhir.small_server import SmallServer, transaction
from tests.connect.connectors.http.peers import Call, Reply, WebServer
from tests.docs.page import blocks
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.system.connectors.deployment import Deployment, deployed

JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
PATIENT = {"resourceType": "Patient", "id": "7"}
RESULT = {"resourceType": "Observation", "subject": {"reference": "Patient?identifier=mrn|7"}}
RETRIES = {"record.retry.status.codes": "404", "errors.retry.timeout": "3600000"}


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("forwarding")) as running:
        yield running


def send(port: int, method: str, path: str, resource: Any = None, headers: Any = None) -> tuple[int, str]:
    with closing(HTTPConnection("127.0.0.1", port)) as connection:
        connection.request(method, path, resource and json.dumps(resource), headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


@contextmanager
def forwarding(deployment: Deployment, url: str, **more: str) -> Iterator[tuple[int, str]]:
    """Run the webhook and the sink of the page. Provide the webhook's port and the dead-letter topic."""

    def is_ready() -> bool:
        with suppress(OSError):
            return send(port, "GET", "/metadata")[0] == 200
        return False

    _, webhook, sink = (
        dict(line.split("=", 1) for line in block.text.splitlines()) | JSON
        for block in blocks(ROOT / "docs/connectors/fhir.md")
    )
    worker = deployment.worker
    topic = deployment.kafka.topic(2)
    (port,) = free_ports(1)
    sink |= {"topics": topic, "http.api.url": url, "errors.deadletterqueue.topic.name": f"{topic}.failed"}
    sink["errors.deadletterqueue.topic.replication.factor"] = "1"
    worker.put(f"{topic}-in", webhook.pop("connector.class"), **webhook | {"topic": topic, "port": str(port)})
    worker.put(topic, sink.pop("connector.class"), **sink | more)
    worker.expect(is_ready)
    yield port, f"{topic}.failed"
    for name in (topic, f"{topic}-in"):
        worker.request("DELETE", f"/connectors/{name}")


def test_requests_arrive_unchanged_and_in_order_despite_an_outage(deployment: Deployment) -> None:
    requests: list[tuple[str, str, Any, dict[str, str]]] = [
        ("POST", "", transaction(1), {}),
        ("POST", "/Patient", PATIENT, {"if-none-exist": "identifier=mrn|7"}),
        ("PUT", "/Patient/7", PATIENT, {"if-match": 'W/"2"'}),
        ("PUT", "/Patient?identifier=mrn%7C7", PATIENT, {}),
        ("DELETE", "/Patient?identifier=mrn%7C7", None, {}),
    ]
    accepted: list[Call] = []
    is_sent = False

    def respond(call: Call) -> Reply:
        if not is_sent or (call.path == "/r4" and len(server.calls) < 3):
            return Reply(503)
        accepted.append(call)
        return Reply()

    with (
        WebServer(respond) as server,
        forwarding(deployment, f"{server.url}/r4", retry_backoff_ms="1") as (port, _),
    ):
        assert [send(port, method, path or "/", *rest)[0] for method, path, *rest in requests] == [
            200,
            202,
            200,
            200,
            200,
        ]
        is_sent = True
        deployment.worker.expect(lambda: len(accepted), equals=len(requests))
    assert [
        (
            call.method,
            call.path.removeprefix("/r4"),
            json.loads(call.body or b"null"),
            {name.lower(): text for name, text in call.headers.items() if name.lower().startswith("if-")},
        )
        for call in accepted
    ] == requests


def test_a_result_waits_for_its_patient_and_an_invalid_result_becomes_a_dead_letter(
    deployment: Deployment,
) -> None:
    stored: list[str] = []

    def respond(call: Call) -> Reply:
        if call.path == "/Flag":
            return Reply(500, b"no flags")
        if call.path == "/Observation" and not stored:
            return Reply(404)
        stored.append(call.path)
        return Reply(201)

    with (
        WebServer(respond) as server,
        forwarding(deployment, server.url, record_invalid_status_codes="500", **RETRIES) as (port, failed),
    ):
        for resource in (RESULT, {"resourceType": "Flag"}, PATIENT):
            send(port, "POST", f"/{resource['resourceType']}", resource)
        deployment.worker.expect(lambda: stored, equals=["/Patient", "/Observation"])
        [letter] = deployment.kafka.read(failed, 1)
    assert b"no flags" in dict(letter.headers).values()


@pytest.mark.parametrize(
    ("settings", "corrected_ids", "expected"),
    [({}, "12", ["corrected"]), (RETRIES, "1", ["preliminary", "corrected"])],
)
def test_a_result_that_precedes_its_patient_does_not_overwrite_its_correction(
    deployment: Deployment, settings: dict[str, str], corrected_ids: str, expected: list[str]
) -> None:
    stored: list[str] = []

    def results(status: str, ids: str) -> dict[str, Any]:
        requests = [{"method": "PUT", "url": f"Observation/{id_}"} for id_ in ids]
        entries = [{"request": request, "resource": RESULT} for request in requests]
        return {"resourceType": "Bundle", "id": status, "type": "transaction", "entry": entries}

    def respond(call: Call) -> Reply:
        if call.path != "/Patient/7" and not stored:
            return Reply(404)
        stored.append(json.loads(call.body)["id"])
        return Reply()

    with WebServer(respond) as server, forwarding(deployment, server.url, **settings) as (port, failed):
        send(port, "POST", "/", results("preliminary", "1"))
        send(port, "PUT", "/Patient/7", PATIENT)
        send(port, "POST", "/", results("corrected", corrected_ids))
        deployment.worker.expect(lambda: len(stored) > len(expected))
        if "preliminary" not in expected:
            assert b"preliminary" in (deployment.kafka.read(failed, 1)[0].value or b"")
    assert stored == ["7", *expected]


@pytest.mark.parametrize("size", [1_200_000, 9_000_000])
def test_an_oversized_bundle_gets_a_413_response_that_lists_each_limit(
    deployment: Deployment, size: int
) -> None:
    with WebServer() as server, forwarding(deployment, server.url) as (port, _):
        status, text = send(port, "POST", "/Bundle", transaction(1, "x" * size) | {"type": "document"})
    assert status == 413
    assert all(limit in text for limit in ("body.max.bytes", "max.request.size", "max.message.bytes"))


def test_the_source_treats_an_oversized_bundle_as_an_invalid_record(deployment: Deployment) -> None:
    topic = deployment.kafka.topic(1)
    with SmallServer() as server:
        server.put(1, 1, text="x" * 1_200_000)
        server.put(2, 2)
        keys = {
            "topic": topic,
            "fhir.url": server.url,
            "resource.types": "Patient",
            "errors.tolerance": "all",
        }
        deployment.worker.put("large", "FhirSource", **keys, **JSON)
        assert json.loads(deployment.kafka.read(topic, 1)[0].value or b"")["id"] == "2"
        deployment.worker.request("DELETE", "/connectors/large")


def test_a_fhir_sink_class_name_points_the_user_to_the_recipe(deployment: Deployment) -> None:
    config = {"connector.class": "FhirSink", "topics": "fhir"}
    assert "Forward requests to a server" in str(
        deployment.worker.request("PUT", "/connectors/s/config", config)
    )
