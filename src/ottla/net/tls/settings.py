"""Kafka's TLS settings."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final, NamedTuple, Self

CLIENT_KEYS: Final = {
    f"ssl.{name}": name.replace(".", "_")
    for name in (
        "truststore.location",
        "truststore.password",
        "truststore.certificates",
        "keystore.location",
        "keystore.password",
        "keystore.key",
        "keystore.certificate.chain",
        "key.password",
        "endpoint.identification.algorithm",
    )
}
"""Maps each string-valued client property to its `TlsSettings` field."""


class TlsSettings(NamedTuple):
    """The `ssl.*` settings. For example, `keystore_location` holds `ssl.keystore.location`."""

    keystore_location: str | None = None
    keystore_password: str | None = None
    key_password: str | None = None
    keystore_key: str | None = None
    keystore_certificate_chain: str | None = None
    truststore_location: str | None = None
    truststore_password: str | None = None
    truststore_certificates: str | None = None
    enabled_protocols: tuple[str, ...] = ("TLSv1.2", "TLSv1.3")
    cipher_suites: tuple[str, ...] = ()
    client_auth: str = "none"
    endpoint_identification_algorithm: str | None = "https"
    allow_dn_changes: bool = True
    allow_san_changes: bool = True

    @classmethod
    def read(cls, value: Callable[[str], Any]) -> Self:
        """Build the settings by calling `value` to look up each key."""
        return cls(*[value("ssl." + field.replace("_", ".")) for field in cls._fields])

    @property
    def files(self) -> list[str]:
        """The paths of the key store and trust store files."""
        own = [] if self.keystore_location is None else key_store_files(self.keystore_location)
        return own if self.truststore_location is None else [*own, self.truststore_location]

    def __repr__(self) -> str:
        return f"TlsSettings({self.keystore_location}, {self.truststore_location}, [hidden])"


class TlsError(ValueError):
    """A certificate or key can't be used. The message says which one and why."""


def key_store_files(location: str) -> list[str]:
    """Return a key store's files. It can be a single file, or a mounted Kubernetes TLS Secret."""
    for names in (("tls.key", "tls.crt"), ("tls-combined.pem",)):
        if os.path.exists(Path(location, names[0])):  # noqa: PTH110 - `Path.exists` can raise before Python 3.14
            return [str(Path(location, name)) for name in names]
    return [location]
