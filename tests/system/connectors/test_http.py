"""Tests for the HTTP and FHIR connectors with TLS and during outages."""

import json
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPException
from pathlib import Path
from typing import Any

import pytest

from ottla.connect.connectors.fhir.source import FhirSource
from ottla.connect.connectors.http.sink import HttpSink
from ottla.connect.connectors.http.webhook import WebhookSource
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.connectors.fhir.small_server import START_S, SmallServer
from tests.connect.connectors.http.peers import WebServer, keys, posting
from tests.docs.page import blocks
from tests.support.certificates import create_certificates
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.system.connectors.deployment import OUTAGES, Deployment, ExternalSystem, deployed

JSON = {"value_converter": "JsonConverter", "value_converter_schemas_enable": "false"}


def examples(page: str) -> list[dict[str, str]]:
    texts = [each.text for each in blocks(ROOT / "docs" / page) if each.language == "properties"]
    return [dict(line.split("=", 1) for line in text.splitlines()) for text in texts]


def test_the_documented_http_examples_work() -> None:
    (source_keys, sink_keys, _), (port,) = examples("connectors/http.md"), free_ports(1)
    with (
        WebServer() as server,
        SourceDriver(WebhookSource, {**source_keys, "port": port}) as source,
        posting(
            port,
            b'{"bed": 7, "alarm": "SpO2"}',
            {"Authorization": "Bearer change-me-to-a-random-text"},
            "/alarms",
        ),
    ):
        (record,) = source.read(1)
        url = str(sink_keys["http.api.url"]).replace("https://pager.example", server.url)
        with SinkDriver(HttpSink, {**sink_keys, "http.api.url": url}) as sink:
            sink.write(record.value, key=record.key)
    assert [(each.path, json.loads(each.body)) for each in server.calls] == [("/beds/7", record.value)]


def test_the_fhir_source_example_works() -> None:
    source_keys, *_ = examples("connectors/fhir.md")
    with SmallServer() as server:
        server.put(7, 1, identifier=[{"system": "urn:north:mrn", "value": "4711"}])
        with SourceDriver(FhirSource, {**source_keys, "fhir.url": server.url}) as source:
            (record,) = source.read(1)
    assert (record.topic, record.key) == ("fhir.Patient", "Patient/7")


def test_the_sink_calls_a_webhook_with_tls_and_a_certificate(tmp_path: Path) -> None:
    files, (port,) = create_certificates(tmp_path), free_ports(1)
    server = keys(topic="t", port=port, ssl_keystore_location=files.server, ssl_client_auth="required")
    client = keys(http_api_url=f"https://127.0.0.1:{port}", ssl_keystore_location=files.client)
    trust = keys(ssl_truststore_location=files.authority)
    with SourceDriver(WebhookSource, server | trust) as source, SinkDriver(HttpSink, client | trust) as sink:
        writing = threading.Thread(target=sink.write, args=({"bed": 7},))
        writing.start()
        assert source.read(1)[0].value == {"bed": 7}
        writing.join()


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("http")) as running:
        yield running


@contextmanager
def under_load(write: Callable[[int], bool]) -> Iterator[list[int]]:
    """Write the numbers from 0 on, each until it succeeds. Yields those that have succeeded."""
    written, ended = list[int](), threading.Event()

    def work() -> None:
        while not ended.wait(0.01):
            with suppress(OSError, HTTPException):
                written.extend([len(written)] * write(len(written)))

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield written
    finally:
        ended.set()
        thread.join()


def check_outages(
    deployment: Deployment,
    system: ExternalSystem,
    write: Callable[[int], bool],
    received: Callable[[], list[int]],
) -> None:
    def wait_for(number: int) -> None:
        deployment.worker.expect(lambda: number in received())

    def write_unless_far_ahead(number: int) -> bool:
        """Bound the backlog, because a sink that commits each record may be slower than the writer."""
        return number < len(received()) + 60 and write(number)

    with under_load(write_unless_far_ahead) as written:
        for outage in OUTAGES:
            wait_for(len(written) + 30)
            deployment.interrupt(outage, system)
        wait_for(len(written) + 30)
    wait_for(written[-1])
    assert list(dict.fromkeys(received()))[: len(written)] == written


@pytest.mark.slow
def test_no_outage_loses_or_reorders_a_request(deployment: Deployment) -> None:
    (port,), topic, worker = (
        free_ports(1),
        deployment.kafka.topic(max_message_bytes=10_000),
        deployment.worker,
    )
    relayed = deployment.through_network(port)

    def post(value: object) -> int:
        with posting(relayed, json.dumps(value).encode(), timeout_s=2) as status:
            return status()

    with WebServer() as server:
        url = f"http://127.0.0.1:{deployment.through_network(server.port)}"
        worker.put("webhook", "WebhookSource", topic=topic, port=port, **JSON)
        worker.put("calls", "HttpSinkConnector", topics=topic, http_api_url=url, retry_backoff_ms=100, **JSON)
        check_outages(
            deployment, server, lambda n: post(n) == 200, lambda: [int(e.body) for e in server.calls]
        )
        assert [post("private" * 3_000), post("private" * 750_000), post(-1)] == [413, 413, 200]
    assert "private" not in worker.log


@pytest.mark.slow
def test_no_outage_loses_or_reorders_a_resource(deployment: Deployment) -> None:
    topic, worker, began_s = deployment.kafka.topic(), deployment.worker, time.monotonic()
    with SmallServer() as origin, SmallServer() as target:

        class Both:
            def kill(self) -> None:
                origin.kill()
                target.kill()

            def start(self) -> None:
                origin.start()
                target.start()

        def write(number: int) -> bool:
            origin.put(number, time.monotonic() - began_s, number=number)
            return True

        def respond(call: Any) -> Any:
            origin.now_s = START_S + time.monotonic() - began_s
            return origin.respond(call)

        origin.answer = respond
        source_url, sink_url = (
            f"http://127.0.0.1:{deployment.through_network(e.port)}" for e in (origin, target)
        )
        common = {"retry_backoff_ms": 100, **JSON}
        timing = {"timestamp_delay_interval_ms": 500, "poll_interval_ms": 50}
        worker.put(
            "read",
            "FhirSource",
            topic=topic,
            fhir_url=source_url,
            resource_types="Patient",
            **timing,
            **common,
        )
        worker.put(
            "write", "HttpSink", topics=topic, http_api_url=sink_url, request_from_headers=True, **common
        )
        check_outages(
            deployment, Both(), write, lambda: [copy["number"] for copy in list(target.patients.values())]
        )
