"""Tests for reading the key pairs that encrypt remote segments."""

from pathlib import Path

import pytest
from Crypto.PublicKey import RSA
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from ottla.config.config_exception import ConfigException
from ottla.server.config.tiering import KeyFiles
from ottla.server.runtime.tiering.encryption import KeyRing

pytestmark = pytest.mark.integration


def key_ring(path: Path, content: bytes) -> KeyRing:
    path.write_bytes(content)
    return KeyRing({"k": KeyFiles(str(path), str(path))}, "k")


@pytest.fixture(scope="module")
def pem() -> str:
    key = rsa.generate_private_key(65537, 2048)
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


def test_a_key_may_have_a_byte_order_mark_or_be_binary(pem: str, tmp_path: Path) -> None:
    cipher = key_ring(tmp_path / "a", pem.encode("utf-8-sig")).new_cipher()
    binary = key_ring(tmp_path / "b", RSA.import_key(pem).export_key("DER"))
    assert binary.cipher_of(cipher.wrapped_key).decrypt(cipher.encrypt(b"1")) == b"1"


def test_a_key_in_utf_16_names_the_encoding(pem: str, tmp_path: Path) -> None:
    with pytest.raises(ConfigException, match="Save it as UTF-8"):
        key_ring(tmp_path / "a", pem.encode("utf-16"))
