"""Tests that `ottla start --secure` keeps its client file up to date and preserves the user's edits."""

import stat
from pathlib import Path

import pytest

from ottla.client import Producer
from ottla.config.properties_file import parse_properties
from ottla.server.node.first_start.client_file import update_client_file

OLD = "# My notes\nsasl.password=secret\nlinger.ms = 5"


def start(file: Path, port: int, registry_url: str = "none") -> dict[str, str]:
    update_client_file(str(file), bootstrap=f"localhost:{port}", registry_url=registry_url)
    return parse_properties(file.read_bytes())


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (path := tmp_path / "client.properties").write_text(OLD)
    return path


def test_an_old_file_is_updated_with_new_settings_and_ports(file: Path) -> None:
    start(file, 9092)
    assert start(file, 9192, "https://localhost:8181") == {
        "sasl.password": "secret",
        "linger.ms": "5",
        "bootstrap.servers": "localhost:9192",
        "schema.registry.url": "https://localhost:8181",
        "basic.auth.credentials.source": "SASL_INHERIT",
        "schema.registry.ssl.truststore.type": "PEM",
        "schema.registry.ssl.truststore.location": f"{file.parent}/authority.pem",
    }
    assert file.read_text().startswith(OLD)
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


def test_edited_addresses_and_settings_are_preserved(file: Path) -> None:
    start(file, 9092)
    edited = file.read_text().replace("=none", "=https://localhost:1").replace("SASL_INHERIT", "URL")
    file.write_text(f"{edited}connect.url=http://localhost:8084\n")

    for port in (9192, 9292):
        properties = start(file, port, "https://localhost:8081")
        assert properties["bootstrap.servers"] == f"localhost:{port}"
        assert properties["schema.registry.url"] == "https://localhost:1"
        assert properties["connect.url"] == "http://localhost:8084"
        assert properties["basic.auth.credentials.source"] == "URL"


@pytest.mark.parametrize("key", ["basic.auth.credentials.source", "schema.registry.url"])
def test_a_setting_that_the_user_has_commented_out_is_not_added_again(file: Path, key: str) -> None:
    start(file, 9092, "https://localhost:8081")
    file.write_text(file.read_text().replace(f"\n{key}=", f"\n# {key}="))

    assert key not in start(file, 9092, "https://localhost:8081")


def test_no_password_is_added_for_a_registry_that_the_user_configured(file: Path) -> None:
    file.write_text("schema.registry.url=https://registry.example\nclient.id=a\\")
    assert start(file, 9092, "https://localhost:8081") == {
        "schema.registry.url": "https://registry.example",
        "client.id": "a",
        "bootstrap.servers": "localhost:9092",
    }


def test_the_library_accepts_the_file_without_warnings(file: Path, caplog: pytest.LogCaptureFixture) -> None:
    file.write_text("bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT\n")
    start(file, 9092)
    Producer(properties=file)
    assert not caplog.records
