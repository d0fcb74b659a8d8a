"""Reads PKCS12 files and Java's older key stores (JKS)."""

import hashlib
import hmac
from collections.abc import Iterable
from struct import Struct
from typing import Any, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import Encoding, PrivateFormat, pkcs12

_JKS_HEAD = Struct(">iii")
_JKS_MAGIC, _JKS_KEY = b"\xfe\xed\xfe\xed", 1
_JKS_ENCRYPTION = bytes.fromhex("300e060a2b060104012a021101010500")
"""Names Java's own encryption of keys. It is followed by the encrypted key, an octet string."""
_SHA1_BYTES = 20


class Store(NamedTuple):
    """The contents of a key store."""

    key: Any
    """The private key, or None."""
    chain: list[x509.Certificate]
    """The certificates of the key, the own one first."""
    authorities: list[x509.Certificate]
    """The trusted certificates."""

    def key_pair_pem(self, password: str) -> bytes:
        """Return the key, encrypted with `password`, and its certificates."""
        encryption = serialization.BestAvailableEncryption(password.encode())
        key: bytes = self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption)
        return key + _pem(self.chain)

    def authorities_pem(self) -> str:
        return _pem(self.authorities).decode()


def read_store(data: bytes, password: str, key_password: str | None) -> Store:
    """Return the contents of a file. Raises ValueError if the password is wrong or the file is damaged."""
    if data.startswith(_JKS_MAGIC):
        return _read_jks(data, password, key_password or password)
    found = pkcs12.load_pkcs12(data, password.encode())
    others = [each.certificate for each in found.additional_certs]
    return Store(found.key, [found.cert.certificate, *others] if found.cert else [], others)


def _pem(certificates: Iterable[x509.Certificate]) -> bytes:
    return b"".join([each.public_bytes(Encoding.PEM) for each in certificates])


def _read_jks(data: bytes, password: str, key_password: str) -> Store:
    """Read a Java key store. Its format is that of `sun.security.provider.JavaKeyStore`."""
    content, digest = data[:-_SHA1_BYTES], data[-_SHA1_BYTES:]
    salted = password.encode("utf-16-be") + b"Mighty Aphrodite" + content
    if not hmac.compare_digest(_sha1(salted), digest):
        raise ValueError("Keystore was tampered with, or password was incorrect")
    source = _JksReader(content)
    _, version, entries = _JKS_HEAD.unpack(source.take(_JKS_HEAD.size))
    store = Store(None, [], [])
    for _ in range(entries):
        is_key = source.number(4) == _JKS_KEY
        source.take(source.number(2))  # the alias
        source.take(8)  # when the entry was created
        if is_key:
            encrypted = source.take(source.number(4))
            store.chain[:] = [source.certificate(version) for _ in range(source.number(4))]
            key = serialization.load_der_private_key(_decrypt_jks_key(encrypted, key_password), None)
            store = store._replace(key=key)
        else:
            store.authorities.append(source.certificate(version))
    return store


class _JksReader:
    """Reads the parts of a Java key store in order."""

    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, 0

    def take(self, size: int) -> bytes:
        self._at += size
        return self._data[self._at - size : self._at]

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big")

    def certificate(self, version: int) -> x509.Certificate:
        if version == 2:
            self.take(self.number(2))  # the type, which is always X.509
        return x509.load_der_x509_certificate(self.take(self.number(4)))


def _decrypt_jks_key(data: bytes, password: str) -> bytes:
    """Return the private key in an EncryptedPrivateKeyInfo."""
    _, encryption, rest = data.partition(_JKS_ENCRYPTION)
    if not encryption:
        raise ValueError("The private key has an unknown encryption")
    # The octet string begins with its type and its length, which has 1 to 5 bytes.
    at = 2 + (rest[1] & 0x7F if rest[1] & 0x80 else 0)
    block, rest = rest[at : at + _SHA1_BYTES], rest[at + _SHA1_BYTES :]
    encrypted, digest = rest[:-_SHA1_BYTES], rest[-_SHA1_BYTES:]
    secret, stream = password.encode("utf-16-be"), bytearray()
    while len(stream) < len(encrypted):
        block = _sha1(secret + block)
        stream += block
    key = bytes(byte ^ mask for byte, mask in zip(encrypted, stream, strict=False))
    if not hmac.compare_digest(_sha1(secret + key), digest):
        raise ValueError("Cannot recover key")
    return key


def _sha1(data: bytes) -> bytes:
    return hashlib.sha1(data, usedforsecurity=False).digest()
