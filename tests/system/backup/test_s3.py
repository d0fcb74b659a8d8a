"""Tests for backups in object storage."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.testing import broker
from tests.support.certificates import create_certificates
from tests.support.waiting import wait_until
from tests.system.backup.commands import ottla
from tests.system.connectors.s3_server import BUCKET, SECRET, USER, S3Server

URL = f"s3://{BUCKET}/backups/ward"


@pytest.fixture
def server(tmp_path: Path) -> Iterator[S3Server]:
    with S3Server(tmp_path) as server:
        yield server


def variables_of(server: S3Server) -> dict[str, str]:
    return {"AWS_ENDPOINT_URL": server.url, "AWS_ACCESS_KEY_ID": USER, "AWS_SECRET_ACCESS_KEY": SECRET}


def test_a_topic_is_restored_from_a_bucket_whose_first_series_has_expired(server: S3Server) -> None:
    variables = variables_of(server)
    with broker() as kafka:
        topic = kafka.topic()
        kafka.produce(topic, b"a", b"b")

        def series_after_backup() -> set[str]:
            ottla("backup", "run", URL, kafka.bootstrap, "--keep", "1s", variables=variables)
            return {path.split("/")[2] for path in server.paths("backups/ward")}

        wait_until(lambda: "000001" not in series_after_backup())
        ottla("backup", "verify", URL, variables=variables)
        ottla(
            "restore", "topics", URL, kafka.bootstrap, "--topic", topic, "--as", "copy", variables=variables
        )
        assert [record.value for record in kafka.read("copy")] == [b"a", b"b"]


def test_a_missing_bucket_is_reported(server: S3Server) -> None:
    with broker() as kafka:
        error = ottla(
            "backup", "run", "s3://missing", kafka.bootstrap, code=1, variables=variables_of(server)
        )
    assert "NoSuchBucket" in error


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("minio"), reason="minio is not installed")
def test_a_private_ca_error_names_the_variable_to_set(tmp_path: Path) -> None:
    certificates = create_certificates(tmp_path)
    with S3Server(tmp_path, certificates) as server:
        variables = variables_of(server)
        assert "SSL_CERT_FILE" in ottla("backup", "list", URL, code=1, variables=variables)
        variables["SSL_CERT_FILE"] = str(certificates.authority)
        assert "No backup found" in ottla("backup", "list", URL, code=1, variables=variables)
