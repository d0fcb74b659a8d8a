"""Encrypts or checksums backup objects.

The seal also covers each object's path, so objects can't be swapped.
"""

import os
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.ciphers.algorithms import AES
from cryptography.hazmat.primitives.ciphers.modes import GCM
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.crc32c import crc32c

_NONCE_BYTES: Final = 12
_TAG_BYTES: Final = 16
_CHECKSUM_BYTES: Final = 8


class Encryption:
    """AES-256-GCM with random nonces (NIST SP 800-38D), using a key derived with scrypt (RFC 7914)."""

    def __init__(self, secret: bytes, salt: bytes) -> None:
        self._key = Scrypt(salt, length=32, n=2**15, r=8, p=1).derive(secret)

    def seal(self, path: str, *parts: Buffer) -> bytearray:
        """Return the nonce, ciphertext and tag. The parts are encrypted without being joined first."""
        nonce = os.urandom(_NONCE_BYTES)
        encryptor = Cipher(AES(self._key), GCM(nonce)).encryptor()
        encryptor.authenticate_additional_data(path.encode())

        sealed = bytearray(_NONCE_BYTES + sum(map(len, parts)) + _TAG_BYTES)
        sealed[:_NONCE_BYTES] = nonce
        end = _NONCE_BYTES
        for part in parts:
            end += encryptor.update_into(part, memoryview(sealed)[end:])
        sealed[end:] = encryptor.finalize() + encryptor.tag
        return sealed

    def unseal(self, path: str, sealed: bytes) -> bytes | None:
        """Return the content, or None if the object is corrupt or the key is wrong."""
        try:
            return AESGCM(self._key).decrypt(
                sealed[:_NONCE_BYTES], memoryview(sealed)[_NONCE_BYTES:], path.encode()
            )
        except (InvalidTag, ValueError):
            return None


class Checksums:
    """Detects accidental corruption in an unencrypted backup."""

    def seal(self, path: str, *parts: Buffer) -> bytearray:
        """Return the concatenated parts, prefixed with their checksum."""
        sealed = bytearray().join([bytes(_CHECKSUM_BYTES), *parts])
        sealed[:_CHECKSUM_BYTES] = _checksum(path, memoryview(sealed)[_CHECKSUM_BYTES:])
        return sealed

    def unseal(self, path: str, sealed: bytes) -> bytes | None:
        """Return the content, or None if the object is corrupt."""
        content = sealed[_CHECKSUM_BYTES:]
        return content if sealed.startswith(_checksum(path, content)) else None


def _checksum(path: str, content: Buffer) -> bytes:
    return (crc32c(path.encode()) << 32 | crc32c(content)).to_bytes(_CHECKSUM_BYTES)
