"""An encrypted tier that avoids RSA, which would need files and take milliseconds per segment."""

from contextlib import AbstractContextManager
from types import SimpleNamespace
from typing import Final
from unittest.mock import patch

from ottla.server.runtime.tiering import encryption

ENCRYPTED: Final = {
    "rsm.config.encryption.enabled": "true",
    "rsm.config.encryption.key.pair.id": "new",
    "rsm.config.encryption.key.pairs": "new",
    "rsm.config.encryption.key.pairs.new.public.key.file": "/new.pub",
    "rsm.config.encryption.key.pairs.new.private.key.file": "/new.key",
}


def without_rsa() -> AbstractContextManager[object]:
    """Let each key pair leave the key of a segment as it is."""
    return patch.object(encryption, "_read_pair", lambda _: SimpleNamespace(encrypt=bytes, decrypt=bytes))
