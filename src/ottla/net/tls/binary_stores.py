"""Reads PKCS12 files and Java's older key stores (JKS)."""

import hashlib
import hmac
import ssl
from collections.abc import Iterable
from struct import Struct
from typing import Any, NamedTuple

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import Encoding, PrivateFormat, pkcs12

from ottla.net.tls.pkcs12_trust import trusted_certificates

_JKS_HEAD = Struct(">iii")
_JKS_MAGIC = b"\xfe\xed\xfe\xed"
_JKS_KEY = 1
_JKS_ENCRYPTION = bytes.fromhex("060a2b060104012a02110101")
"""The object identifier for JKS key encryption. It is followed by optional parameters, and then the encrypted
key."""
_DER_NULL = b"\x05\x00"
_SHA1_BYTES = 20


class _JksEntry(NamedTuple):
    """Either a key with its certificate chain (leaf first), or a single trusted certificate."""

    encrypted_key: bytes | None
    certificates: list[bytes]


def read_key_store(data: bytes, password: str, key_password: str | None, pem_password: str) -> bytes | None:
    """Return a store's key and certificates in PEM format, or None if it has no key.

    The key is encrypted with `pem_password`. Raises ValueError if a password is wrong or the file is corrupt.
    """
    if data.startswith(_JKS_MAGIC):
        keys = [(key, chain) for key, chain in _read_jks(data, password) if key is not None]
        if not keys:
            return None
        encrypted, chain = keys[-1]
        key: Any = serialization.load_der_private_key(
            _decrypt_jks_key(encrypted, key_password or password), None
        )
    else:
        private_key, leaf, others = pkcs12.load_key_and_certificates(data, password.encode())
        if private_key is None or leaf is None:
            return None
        key = private_key
        chain = [certificate.public_bytes(Encoding.DER) for certificate in (leaf, *others)]

    encryption = serialization.BestAvailableEncryption(pem_password.encode())
    key_pem: bytes = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption)
    return key_pem + _pem(chain).encode()


def read_trust_store(data: bytes, password: str | None) -> str:
    """Return the trusted certificates in PEM format. Raises ValueError.

    As in Java, a key's leaf certificate is trusted, but the authority that signed it is not.
    """
    if data.startswith(_JKS_MAGIC):
        return _pem(leaf for entry in _read_jks(data, password) for leaf in entry.certificates[:1])

    key, leaf, others = pkcs12.load_key_and_certificates(data, (password or "").encode())
    if key is not None and others:
        return _pem(trusted_certificates(data, password or ""))
    return _pem(
        certificate.public_bytes(Encoding.DER) for certificate in (leaf, *others) if certificate is not None
    )


def _pem(certificates: Iterable[bytes]) -> str:
    return "".join(map(ssl.DER_cert_to_PEM_cert, certificates))


def _read_jks(data: bytes, password: str | None) -> list[_JksEntry]:
    """Read a Java key store (`sun.security.provider.JavaKeyStore`).

    The password is only used to check the store's integrity.
    """
    content = data[:-_SHA1_BYTES]
    digest = data[-_SHA1_BYTES:]
    if password is not None:
        salted = password.encode("utf-16-be") + b"Mighty Aphrodite" + content
        if not hmac.compare_digest(_sha1(salted), digest):
            raise ValueError("Keystore was tampered with, or password was incorrect")

    source = _JksReader(content)
    _, version, count = _JKS_HEAD.unpack(source.take(_JKS_HEAD.size))
    entries = []
    for _ in range(count):
        is_key = source.number(4) == _JKS_KEY
        source.take(source.number(2))  # the alias
        source.take(8)  # the creation time
        key = source.take(source.number(4)) if is_key else None
        certificates = [source.certificate(version) for _ in range(source.number(4) if is_key else 1)]
        entries.append(_JksEntry(key, certificates))
    return entries


class _JksReader:
    """Reads a Java key store's fields sequentially."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._position = 0

    def take(self, size: int) -> bytes:
        self._position += size
        if self._position > len(self._data):
            raise ValueError("The file is incomplete")
        return self._data[self._position - size : self._position]

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big")

    def certificate(self, version: int) -> bytes:
        if version == 2:
            self.take(self.number(2))  # the type, which is always X.509
        return self.take(self.number(4))


def _decrypt_jks_key(data: bytes, password: str) -> bytes:
    """Decrypt the private key in an EncryptedPrivateKeyInfo."""
    _, encryption, rest = data.partition(_JKS_ENCRYPTION)
    if not encryption:
        raise ValueError("The private key uses an unknown encryption algorithm")
    rest = rest.removeprefix(_DER_NULL)  # older Java releases write NULL parameters, and newer ones omit them

    # Skip the octet string's type and its length, which takes 1 to 5 bytes.
    start = 2 + (rest[1] & 0x7F if rest[1] & 0x80 else 0)
    block = rest[start : start + _SHA1_BYTES]
    rest = rest[start + _SHA1_BYTES :]
    encrypted = rest[:-_SHA1_BYTES]
    digest = rest[-_SHA1_BYTES:]

    secret = password.encode("utf-16-be")
    stream = bytearray()
    while len(stream) < len(encrypted):
        block = _sha1(secret + block)
        stream += block
    key = bytes(byte ^ mask for byte, mask in zip(encrypted, stream, strict=False))

    if not hmac.compare_digest(_sha1(secret + key), digest):
        raise ValueError("Cannot recover key")
    return key


def _sha1(data: bytes) -> bytes:
    return hashlib.sha1(data, usedforsecurity=False).digest()
