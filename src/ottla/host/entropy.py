"""Random numbers from the operating system."""

import os

from ottla.protocol.uuid import Uuid, format_uuid, is_reserved


class SystemEntropy:
    """An implementation of the `Entropy` port that uses `os.urandom`."""

    def uuid(self) -> Uuid:
        while True:
            # Set the version 4 UUID bits, as java.util.UUID does.
            raw = bytearray(os.urandom(16))
            raw[6] = raw[6] & 0x0F | 0x40
            raw[8] = raw[8] & 0x3F | 0x80
            uuid = Uuid(bytes(raw))
            if not is_reserved(uuid) and not format_uuid(uuid).startswith("-"):
                return uuid

    def below(self, bound: int) -> int:
        # With 128 random bits, the modulo bias is negligible.
        return int.from_bytes(os.urandom(16), "big") % bound

    def jitter(self) -> float:
        return self.below(2**53) / 2**52 - 1
