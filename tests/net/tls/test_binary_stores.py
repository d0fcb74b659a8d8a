"""JKS files are readable whichever Java release wrote them. The other tests only see the installed one."""

import struct
from hashlib import sha1

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)

from ottla.net.tls.binary_stores import read_key_store

KEY = Ed25519PrivateKey.from_private_bytes(bytes(range(32)))
PASSWORD = "secret".encode("utf-16-be")
SEQUENCE = 0x30
OCTET_STRING = 0x04
KEY_PROTECTOR = bytes.fromhex("060a2b060104012a02110101")
NULL = b"\x05\x00"


def der(tag: int, content: bytes) -> bytes:
    assert len(content) < 128
    return bytes([tag, len(content)]) + content


def encrypted_key() -> bytes:
    plain = KEY.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    salt = bytes(20)
    stream = sha1(PASSWORD + salt).digest()
    while len(stream) < len(plain):
        stream += sha1(PASSWORD + stream[-20:]).digest()
    encrypted = bytes(byte ^ mask for byte, mask in zip(plain, stream, strict=False))
    return salt + encrypted + sha1(PASSWORD + plain).digest()


def key_store(algorithm: bytes) -> bytes:
    """Return a JKS file with one key, which has an empty alias and no certificates."""
    key = der(SEQUENCE, der(SEQUENCE, algorithm) + der(OCTET_STRING, encrypted_key()))
    header = struct.pack(">III", 0xFEEDFEED, 2, 1)
    entry = struct.pack(f">IHQI{len(key)}sI", 1, 0, 0, len(key), key, 0)
    return header + entry + sha1(PASSWORD + b"Mighty Aphrodite" + header + entry).digest()


@pytest.mark.parametrize("parameters", [NULL, b""], ids=["java-17.0.15", "java-17.0.21"])
def test_a_jks_key_is_read_with_or_without_algorithm_parameters(parameters: bytes) -> None:
    pem = read_key_store(key_store(KEY_PROTECTOR + parameters), "secret", None, pem_password="other")
    assert pem is not None
    assert load_pem_private_key(pem, b"other").public_key() == KEY.public_key()


def test_a_jks_key_with_another_algorithm_is_rejected() -> None:
    with pytest.raises(ValueError, match="unknown encryption"):
        read_key_store(key_store(KEY_PROTECTOR[:-1] + b"\x02"), "secret", None, pem_password="other")
