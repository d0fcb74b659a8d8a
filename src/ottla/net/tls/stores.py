"""Reads keys and certificates from PEM files, PKCS12 files and Java key stores.

The format is detected from the content, so the `ssl.keystore.type` and `ssl.truststore.type` settings aren't
needed.
"""

import re
from codecs import BOM_UTF8
from pathlib import Path
from secrets import token_hex
from stat import S_ISREG
from typing import NamedTuple

from ottla.net.tls.settings import TlsError, TlsSettings, key_store_files

_PEM = b"-----BEGIN "
_BINARY = (b"\x30", b"\xfe\xed\xfe\xed")
"""The leading bytes of PKCS12 and JKS files."""
_PEM_BLOCK = re.compile(r"(-----BEGIN [A-Z0-9 ]+-----)([A-Za-z0-9+/=\s]*)(-----END [A-Z0-9 ]+-----)")


class KeyPair(NamedTuple):
    """A private key and its certificate chain, leaf first, in PEM format. `repr()` hides the key."""

    pem: bytes
    password: str | None
    """The password that decrypts the private key."""
    path: str | None = None
    """The PEM file that contains the key and the chain, if there is one."""

    def __repr__(self) -> str:
        return "KeyPair([hidden])"


def read_key_pair(settings: TlsSettings) -> KeyPair | None:
    """Return the private key and its chain, or None if none is configured. Raises TlsError."""
    if settings.keystore_key is not None:
        if settings.keystore_certificate_chain is None:
            raise TlsError("SSL private key is specified, but certificate chain is not specified.")
        pem = _with_line_breaks(f"{settings.keystore_key}\n{settings.keystore_certificate_chain}\n").encode()
        return _checked(KeyPair(pem, settings.key_password))

    if settings.keystore_location is None:
        return None
    files = key_store_files(settings.keystore_location)
    data = b"\n".join(_read("keystore", file) for file in files)
    if _PEM in data:
        if b"PRIVATE KEY-----" not in data:
            raise TlsError(f"The SSL keystore {settings.keystore_location} contains no private key.")
        return _checked(KeyPair(data, settings.key_password, files[0] if len(files) == 1 else None))

    if settings.keystore_password is None:
        raise TlsError("SSL key store is specified, but key store password is not specified.")
    from ottla.net.tls.binary_stores import read_key_store

    password = token_hex()  # the key reaches OpenSSL through a file, so keep it encrypted
    try:
        converted = read_key_store(data, settings.keystore_password, settings.key_password, password)
    except ValueError as error:
        raise TlsError(f"Failed to load SSL keystore {settings.keystore_location}: {error}") from None
    if converted is None:
        raise TlsError(f"The SSL keystore {settings.keystore_location} contains no private key.")
    return KeyPair(converted, password)


def _checked(key_pair: KeyPair) -> KeyPair:
    if b"ENCRYPTED" in key_pair.pem and not key_pair.password:
        raise TlsError("The private key is encrypted. Set ssl.key.password.")
    return key_pair


def read_authorities(settings: TlsSettings) -> str | None:
    """Return the trusted certificates in PEM format, or None if none are configured. Raises TlsError."""
    if settings.truststore_certificates is not None:
        return _with_line_breaks(settings.truststore_certificates)
    if settings.truststore_location is None:
        return None

    data = _read("truststore", settings.truststore_location)
    if _PEM in data:
        return _with_line_breaks(data.decode("ascii", errors="ignore"))

    from ottla.net.tls.binary_stores import read_trust_store

    try:
        return read_trust_store(data, settings.truststore_password)
    except ValueError as error:
        raise TlsError(f"Failed to load SSL truststore {settings.truststore_location}: {error}") from None


def _with_line_breaks(pem: str) -> str:
    """Restore the line breaks that OpenSSL needs.

    Parsing a properties file removes the line breaks from continued lines.
    """

    def block(found: re.Match[str]) -> str:
        lines = re.findall(".{1,64}", "".join(found[2].split()))
        return "\n".join(["", found[1], *lines, found[3], ""])

    return _PEM_BLOCK.sub(block, pem)


def _read(kind: str, path: str) -> bytes:
    try:
        if not S_ISREG(Path(path).stat().st_mode):  # reading a pipe or device could block forever
            raise TlsError(f"Failed to load SSL {kind} {path}: it is not a regular file")
        data = Path(path).read_bytes().removeprefix(BOM_UTF8)
    except OSError as error:
        raise TlsError(f"Failed to load SSL {kind} {path}: {error.strerror}") from None

    if _PEM not in data and not data.startswith(_BINARY):
        if _PEM in data.replace(b"\0", b""):
            raise TlsError(f"The SSL {kind} {path} is not UTF-8 text. Save it as UTF-8.")
        raise TlsError(f"The SSL {kind} {path} is not a PEM, PKCS12 or JKS file.")
    return data
