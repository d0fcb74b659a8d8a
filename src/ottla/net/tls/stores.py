"""Reads keys and certificates from PEM files, PKCS12 files and Java key stores.

The format is recognized by the content. The settings `ssl.keystore.type` and `ssl.truststore.type` are not
needed.
"""

from pathlib import Path
from secrets import token_hex
from typing import TYPE_CHECKING, NamedTuple

from ottla.net.tls.settings import TlsError, TlsSettings

if TYPE_CHECKING:
    from ottla.net.tls.binary_stores import Store

_PEM = b"-----BEGIN "
_BINARY = (b"\x30", b"\xfe\xed\xfe\xed")
"""First bytes of PKCS12 and JKS files."""


class KeyPair(NamedTuple):
    """A private key and its certificates, the own one first, in PEM format. `repr()` hides it."""

    pem: bytes
    password: str | None
    """Decrypts the key."""
    path: str | None = None
    """The PEM file that contains them, if there is one."""

    def __repr__(self) -> str:
        return "KeyPair([hidden])"


def read_key_pair(settings: TlsSettings) -> KeyPair | None:
    """Return the own key and certificates, or None if the settings have none. Raises TlsError."""
    if settings.keystore_key is not None:
        if settings.keystore_certificate_chain is None:
            raise TlsError("SSL private key is specified, but certificate chain is not specified.")
        pem = f"{settings.keystore_key}\n{settings.keystore_certificate_chain}\n".encode()
        return _checked(KeyPair(pem, settings.key_password))
    if settings.keystore_location is None:
        return None
    data = _read("keystore", settings.keystore_location)
    if _PEM in data:
        if b"PRIVATE KEY-----" not in data:
            raise TlsError(f"The SSL keystore {settings.keystore_location} contains no private key.")
        return _checked(KeyPair(data, settings.key_password, settings.keystore_location))
    if settings.keystore_password is None:
        raise TlsError("SSL key store is specified, but key store password is not specified.")
    passwords = settings.keystore_password, settings.key_password
    store = _open("keystore", settings.keystore_location, data, *passwords)
    if store.key is None:
        raise TlsError(f"The SSL keystore {settings.keystore_location} contains no private key.")
    password = token_hex()  # OpenSSL reads keys from files only, which should never contain them as they are
    return KeyPair(store.key_pair_pem(password), password)


def _checked(key_pair: KeyPair) -> KeyPair:
    if b"ENCRYPTED" in key_pair.pem and not key_pair.password:
        raise TlsError("The private key is encrypted. Set ssl.key.password.")
    return key_pair


def read_authorities(settings: TlsSettings) -> str | None:
    """Return the trusted certificates in PEM format, or None if the settings have none. Raises TlsError."""
    if settings.truststore_certificates is not None:
        return settings.truststore_certificates
    if settings.truststore_location is None:
        return None
    data = _read("truststore", settings.truststore_location)
    if _PEM in data:
        return data.decode(errors="replace")
    password = settings.truststore_password or ""
    return _open("truststore", settings.truststore_location, data, password, None).authorities_pem()


def _open(kind: str, path: str, data: bytes, password: str, key_password: str | None) -> "Store":
    from ottla.net.tls.binary_stores import read_store

    try:
        return read_store(data, password, key_password)
    except ValueError as error:
        raise TlsError(f"Failed to load SSL {kind} {path}: {error}") from None


def _read(kind: str, path: str) -> bytes:
    try:
        data = Path(path).read_bytes()
    except OSError as error:
        raise TlsError(f"Failed to load SSL {kind} {path}: {error.strerror}") from None
    if _PEM not in data and not data.startswith(_BINARY):
        raise TlsError(f"The SSL {kind} {path} is not a PEM, PKCS12 or JKS file.")
    return data
