"""Tests that TLS listener connectors report rejected clients and the expiry time of their own
certificates."""

import json
import socket
import ssl
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import pytest
from cryptography.x509 import load_pem_x509_certificate

from ottla.connect import Source
from ottla.connect.connectors.fhir.webhook import FhirWebhookSource
from ottla.connect.connectors.hl7.source import MllpSource
from ottla.testing import Kafka, SourceDriver
from tests.support.certificates import create_certificates
from tests.support.oracle.ports import free_ports
from tests.support.scraping import Scrape
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess

pytestmark = pytest.mark.parametrize("source", [MllpSource, FhirWebhookSource])


def connect(port: int, authority: Path, certificate: Path | None) -> None:
    context = ssl.create_default_context(cafile=authority)
    if certificate is not None:
        context.load_cert_chain(certificate)
    with suppress(OSError), context.wrap_socket(socket.socket(), server_hostname="127.0.0.1") as client:
        client.connect(("127.0.0.1", port))
        client.recv(1)


def test_a_rejected_certificate_is_logged_but_a_port_check_is_not(
    source: type[Source], tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    files = create_certificates(tmp_path)
    (tmp_path / "other").mkdir()
    untrusted = create_certificates(tmp_path / "other").client
    [port] = free_ports(1)
    stores = {"ssl.keystore.location": files.server, "ssl.truststore.location": files.authority}
    with SourceDriver(source, {"topic": "adt", "port": port, "ssl.client.auth": "required", **stores}):
        socket.create_connection(("127.0.0.1", port)).close()
        for certificate in (untrusted, untrusted, None):
            connect(port, files.authority, certificate)
        wait_until(lambda: "127.0.0.1: peer did not return a certificate" in caplog.text)
    assert "127.0.0.1: certificate verify failed (unable to get local issuer certificate)" in caplog.text
    assert caplog.text.count("TLS handshake") == 2


@pytest.mark.slow
def test_the_worker_exports_the_expiry_time_and_follows_a_renewal(
    source: type[Source], tmp_path: Path, kafka: Kafka
) -> None:
    files = create_certificates(tmp_path)
    [port] = free_ports(1)

    def exported_s() -> float | None:
        name = "ottla_certificate_expiry_timestamp_seconds"
        return Scrape(worker.url)(name, connector="feed", task=0, subject="CN=server")

    def expiry_s() -> float:
        return load_pem_x509_certificate(files.server.read_bytes()).not_valid_after_utc.timestamp()

    with WorkerProcess(tmp_path, kafka.bootstrap, {"offset.storage.file.filename": "o"}).start() as worker:
        worker.put(
            "feed", source.__name__, topic=kafka.topic(), port=port, ssl_keystore_location=files.server
        )
        first_s = expiry_s()
        worker.expect(exported_s, equals=first_s)
        while expiry_s() == first_s:  # a certificate's times are whole seconds
            create_certificates(tmp_path)
        worker.expect(exported_s, equals=expiry_s())


def test_a_certificate_that_only_openssl_can_parse_does_not_fail_the_task(
    source: type[Source], tmp_path: Path, kafka: Kafka
) -> None:
    files = create_certificates(tmp_path)
    [port] = free_ports(1)
    version_3 = ssl.PEM_cert_to_DER_cert(files.authority.read_text())
    version_2 = version_3.replace(b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x01", 1)
    files.server.write_text(files.server.read_text() + ssl.DER_cert_to_PEM_cert(version_2))

    def task() -> Any:
        with urlopen(f"{worker.url}/ottla/overview") as response:
            return next(iter(json.load(response)["connectors"][0]["tasks"]), {})

    with WorkerProcess(tmp_path, kafka.bootstrap, {"offset.storage.file.filename": "o"}).start() as worker:
        worker.put(
            "feed", source.__name__, topic=kafka.topic(), port=port, ssl_keystore_location=files.server
        )
        worker.expect(lambda: task().get("last_error"))
        assert "expiry time is not exported" in task()["last_error"]
        worker.expect(lambda: task()["state"], equals="RUNNING")
