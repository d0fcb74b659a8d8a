"""Tests for loading container certificates and passwords from the files that Kafka's image uses."""

from pathlib import Path

import pytest

from ottla.cli.container.errors import CannotSetUp
from ottla.cli.container.secrets import use_secrets

LISTENER = {"KAFKA_ADVERTISED_LISTENERS": "SSL://broker-1:9092"}
KEYS = {
    "KAFKA_SSL_KEYSTORE_FILENAME": "keys",
    "KAFKA_SSL_KEYSTORE_CREDENTIALS": "store-password",
    "KAFKA_SSL_KEY_CREDENTIALS": "key-password",
}


@pytest.fixture
def secrets(tmp_path: Path) -> Path:
    for name in KEYS.values():
        (tmp_path / name).write_text(f"{name}!\n")
    return tmp_path


def test_passwords_are_read_from_files(secrets: Path) -> None:
    environment = LISTENER | KEYS
    use_secrets(environment, secrets)
    assert environment == LISTENER | {
        "KAFKA_SSL_KEYSTORE_LOCATION": str(secrets / "keys"),
        "KAFKA_SSL_KEYSTORE_PASSWORD": "store-password!",
        "KAFKA_SSL_KEY_PASSWORD": "key-password!",
    }


def test_client_certificates_need_a_truststore(secrets: Path) -> None:
    environment = LISTENER | KEYS | {"KAFKA_SSL_CLIENT_AUTH": "required"}
    with pytest.raises(CannotSetUp, match="KAFKA_SSL_TRUSTSTORE_FILENAME environment variable not set"):
        use_secrets(environment, secrets)


def test_a_missing_file_is_reported(tmp_path: Path) -> None:
    with pytest.raises(CannotSetUp, match="keys file does not exist"):
        use_secrets(LISTENER | KEYS, tmp_path)


def test_a_container_without_tls_needs_no_secrets(tmp_path: Path) -> None:
    environment = {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker-1:9092"}
    use_secrets(environment, tmp_path)
    assert len(environment) == 1


def test_other_variables_can_set_the_keystore_location(tmp_path: Path) -> None:
    environment = LISTENER | {"KAFKA_SSL_KEYSTORE_LOCATION": "/keys.pem"}
    use_secrets(environment, tmp_path)
    assert environment["KAFKA_SSL_KEYSTORE_LOCATION"] == "/keys.pem"
