"""Reads a container's key stores and their passwords from the files that its variables name."""

from collections.abc import MutableMapping
from pathlib import Path

from ottla.cli.container.errors import CannotSetUp
from ottla.config.text_files import read_text_file

_SECRETS = Path("/etc/kafka/secrets")
"""The directory containing the files named by KAFKA_SSL_* variables, as in Kafka's image."""


def use_secrets(environment: MutableMapping[str, str], directory: Path = _SECRETS) -> None:
    """Set the keystore and password variables from files in `directory`, if a listener uses TLS.

    Without KAFKA_SSL_KEYSTORE_FILENAME, the other `KAFKA_SSL_*` variables are used unchanged. Raises
    CannotSetUp, ConfigException or OSError.
    """
    if "SSL://" not in environment.get("KAFKA_ADVERTISED_LISTENERS", ""):
        return
    has_keys = "KAFKA_SSL_KEYSTORE_LOCATION" in environment or "KAFKA_SSL_KEYSTORE_KEY" in environment
    if has_keys and not environment.get("KAFKA_SSL_KEYSTORE_FILENAME"):
        return

    _use_store("KEYSTORE", environment, directory)
    environment["KAFKA_SSL_KEY_PASSWORD"] = _read_password(
        "KAFKA_SSL_KEY_CREDENTIALS", environment, directory
    )
    if environment.get("KAFKA_SSL_CLIENT_AUTH", "none") != "none":
        _use_store("TRUSTSTORE", environment, directory)


def _use_store(store: str, environment: MutableMapping[str, str], directory: Path) -> None:
    name = f"KAFKA_SSL_{store}"
    environment[f"{name}_LOCATION"] = str(_pop_secret_path(f"{name}_FILENAME", environment, directory))
    environment[f"{name}_PASSWORD"] = _read_password(f"{name}_CREDENTIALS", environment, directory)


def _read_password(variable: str, environment: MutableMapping[str, str], directory: Path) -> str:
    return read_text_file(_pop_secret_path(variable, environment, directory)).rstrip("\n")


def _pop_secret_path(variable: str, environment: MutableMapping[str, str], directory: Path) -> Path:
    if not environment.get(variable):
        raise CannotSetUp(f"{variable} environment variable not set\nSet it to a file name in {directory}.")
    path = directory / environment.pop(variable)
    if not path.exists():
        raise CannotSetUp(f"{path} file does not exist\nMount it, or correct {variable}.")
    return path
