"""Manages a directory that holds a certificate authority, and the keys and certificates it issues."""

import os
from collections.abc import Iterable

from ottla.config.properties_file import escape
from ottla.host.system_calls import full_sync
from ottla.host.windows import IS_WINDOWS
from ottla.server.runtime.disk.replacements import sync_dir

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
        _write(certificate_path, authority.certificate, 0o666)
        write_private(key_path, authority.key)  # last, because its presence means that both exist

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
    _write(path, content, 0o600)


def _write(path: str, content: bytes, mode: int) -> None:
    """Write a file durably. It may be the only copy of a key or a password."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
        file.write(content)
        file.flush()
        full_sync(file.fileno())
    if not IS_WINDOWS:  # where Python can't open a directory
        sync_dir(os.path.dirname(os.path.abspath(path)))


def _read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()
