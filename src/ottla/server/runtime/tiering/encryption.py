"""Encrypts remote segments in the same way as Aiven's plug-in.

Each segment is encrypted with AES-256-GCM, using its own key, which is wrapped with RSA-OAEP.
"""

import os
from base64 import b64decode, b64encode
from collections.abc import Mapping
from typing import Any, Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ottla.config.config_exception import ConfigException
from ottla.config.text_files import read_pem_file
from ottla.extras import install_advice
from ottla.protocol.records.buffer import Buffer
from ottla.server.config.tiering import KeyFiles
from ottla.server.core.tiering.layout import WrappedKey

_NONCE_BYTES: Final = 12
_TAG_BYTES: Final = 16
_KEY_BYTES: Final = 32
_RSA_BITS_MIN: Final = 2048


class MissingKeyPair(ValueError):
    """None of the key ring's pairs can decrypt a remote segment's data key."""


class Cipher:
    """The cipher for unencrypted segments. With any cipher, an empty part is stored unchanged."""

    overhead = 0
    wrapped_key: WrappedKey | None = None

    def encrypt(self, part: bytes) -> bytes:
        return part

    def decrypt(self, stored: Buffer) -> bytes:
        """Return the plaintext. Raises ValueError if the bytes are corrupt."""
        return bytes(stored)


class _Gcm(Cipher):
    overhead = _NONCE_BYTES + _TAG_BYTES

    def __init__(self, key: bytes, wrapped_key: WrappedKey) -> None:
        self.wrapped_key = wrapped_key
        self._aes = AESGCM(key)
        self._aad = wrapped_key.aad

    def encrypt(self, part: bytes) -> bytes:
        nonce = os.urandom(_NONCE_BYTES)
        return part and nonce + self._aes.encrypt(nonce, part, self._aad)

    def decrypt(self, stored: Buffer) -> bytes:
        view = memoryview(stored)
        try:
            return self._aes.decrypt(view[:_NONCE_BYTES], view[_NONCE_BYTES:], self._aad) if view else b""
        except InvalidTag:
            raise ValueError("it can't be decrypted") from None


class KeyRing:
    """A broker's RSA key pairs. Old pairs must be kept for as long as remote segments use them."""

    def __init__(self, files: Mapping[str, KeyFiles], current_id: str | None) -> None:
        """Read the key files. New segments use the pair `current_id`, if set. Raises ConfigException."""
        self._pairs = {key_id: _read_pair(pair) for key_id, pair in files.items()}
        self._current_id = current_id

    def new_cipher(self) -> Cipher:
        if self._current_id is None:
            return Cipher()
        key = os.urandom(_KEY_BYTES)
        wrapped = b64encode(self._pairs[self._current_id].encrypt(key)).decode()
        return _Gcm(key, WrappedKey(f"{self._current_id}:{wrapped}", os.urandom(_KEY_BYTES)))

    def cipher_of(self, wrapped_key: WrappedKey | None) -> Cipher:
        """Return an existing segment's cipher. This call takes milliseconds. Raises MissingKeyPair."""
        if wrapped_key is None:
            return Cipher()

        key_id, _, wrapped = wrapped_key.data_key.rpartition(":")
        if key_id not in self._pairs:
            raise MissingKeyPair(f"its key pair {key_id!r} is missing from rsm.config.encryption.key.pairs")
        try:
            return _Gcm(self._pairs[key_id].decrypt(b64decode(wrapped)), wrapped_key)
        except ValueError:
            raise MissingKeyPair(f"the key pair {key_id!r} can't decrypt it") from None


def _read_pair(files: KeyFiles) -> Any:
    """Return the pair's OAEP cipher. This uses pycryptodome, as `cryptography` lacks OAEP with SHA3-512."""
    try:
        from Crypto.Cipher import PKCS1_OAEP  # provided by pycryptodome
        from Crypto.Hash import SHA3_512
        from Crypto.PublicKey import RSA
    except ModuleNotFoundError:
        raise ConfigException(f"Encrypted tiers need pycryptodome. {install_advice('tiering')}") from None

    try:
        contents = [read_pem_file(path) for path in files]
    except OSError as error:
        raise ConfigException(f"Can't read the key {error.filename}: {error.strerror}.") from None

    try:
        public, private = map(RSA.import_key, contents)
    except (ValueError, IndexError, TypeError):
        raise ConfigException(
            f"{' and '.join(files)} must be RSA keys in PEM format, without a password."
        ) from None

    if not private.has_private() or public.public_key() != private.public_key():
        raise ConfigException(f"{files.private} is not the private key for {files.public}.")
    if private.size_in_bits() < _RSA_BITS_MIN:
        raise ConfigException(f"{files.private} must have at least {_RSA_BITS_MIN} bits.")

    return PKCS1_OAEP.new(private, hashAlgo=SHA3_512)
