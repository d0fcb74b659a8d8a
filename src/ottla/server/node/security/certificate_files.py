"""Manages a directory that holds a certificate authority, and the keys and certificates it issues."""

import os
from collections.abc import Iterable

from ottla.config.properties_file import escape

AUTHORITY = "authority.pem"
_AUTHORITY_KEY = "authority.key"


def create_certificate(
    directory: str, name: str, hosts: Iterable[str], wall_ms: int, days: int | None = None
) -> str:
    """Create NAME.pem, containing a private key and its certificate, and return the path.

    If the directory doesn't contain a certificate authority yet, one is created first. Raises OSError, or
    ValueError if a name is invalid.
    """
    from ottla.net.tls.issuing import Authority  # takes 20 ms to import

    os.makedirs(directory, exist_ok=True)
    certificate_path = f"{directory}/{AUTHORITY}"
    key_path = f"{directory}/{_AUTHORITY_KEY}"

    if os.path.exists(key_path):
        authority = Authority(_read(key_path), _read(certificate_path))
    else:
        authority = Authority.create(wall_ms)
        write_private(key_path, authority.key)
        with open(certificate_path, "wb") as file:
            file.write(authority.certificate)

    path = f"{directory}/{name}.pem"
    write_private(path, authority.issue(name, hosts, wall_ms, days))
    return path


def create_client_properties(directory: str, name: str) -> str:
    """Create NAME.properties, which configures Kafka's tools to use NAME.pem. Raises OSError."""
    path = f"{directory}/{name}.properties"
    absolute = os.path.abspath(directory)
    properties = {
        "security.protocol": "SSL",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": f"{absolute}/{AUTHORITY}",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": f"{absolute}/{name}.pem",
    }
    properties |= {
        f"schema.registry.{key}": text for key, text in properties.items() if key.startswith("ssl.")
    }

    write_private(path, "".join(f"{key}={escape(value)}\n" for key, value in properties.items()).encode())
    return path


def write_private(path: str, content: bytes) -> None:
    """Write a file that only this user can read. Raises OSError."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(content)


def _read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()
