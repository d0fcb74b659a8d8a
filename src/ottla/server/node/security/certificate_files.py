"""A directory with a certificate authority, and the keys and certificates that it has issued."""

import os
from collections.abc import Iterable

from ottla.config.properties_file import escape

AUTHORITY = "authority.pem"
_AUTHORITY_KEY = "authority.key"


def create_certificate(
    directory: str, name: str, hosts: Iterable[str], wall_ms: int, days: int | None = None
) -> str:
    """Create NAME.pem, with a private key and a certificate for it, and return its path.

    If the directory has no authority, create one first. Raises OSError, and ValueError for invalid names.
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
    """Create NAME.properties, with which Kafka's tools use the certificate `name`. Raises OSError."""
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
