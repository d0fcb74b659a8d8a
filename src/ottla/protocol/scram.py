"""SCRAM key derivation (RFC 5802 §3), shared by clients, nodes and tools."""

import hashlib
import hmac
from typing import Final

ITERATIONS_MIN: Final = 4_096
ITERATIONS_MAX: Final = 16_384
"""The range of iteration counts that stored credentials may have."""
_SALT_BITS: Final = 130
_SALT_DIGITS: Final = "0123456789abcdefghijklmnopqrstuvwxyz"


def scram_salt(random: bytes) -> bytes:
    """Make a salt from 17 or more random bytes. As in Kafka's tools, it is a base-36 number.

    This way all salts look alike, including the ones that nodes invent for unknown users.
    """
    number = int.from_bytes(random, "big") % (1 << _SALT_BITS)
    salt = ""
    while number:
        number, digit = divmod(number, len(_SALT_DIGITS))
        salt = _SALT_DIGITS[digit] + salt
    return salt.encode()


class ScramHash:
    """The SCRAM key derivations for one hash function: `sha256` or `sha512`."""

    def __init__(self, name: str) -> None:
        self.name = name

    def salted_password(self, password: str, salt: bytes, iterations: int) -> bytes:
        """Derive a key from the password. This takes about 1 ms per 4,096 iterations."""
        return hashlib.pbkdf2_hmac(self.name, password.encode(), salt, iterations)

    def client_key(self, salted_password: bytes) -> bytes:
        return self.hmac(salted_password, b"Client Key")

    def server_key(self, salted_password: bytes) -> bytes:
        return self.hmac(salted_password, b"Server Key")

    def stored_key(self, client_key: bytes) -> bytes:
        return hashlib.new(self.name, client_key).digest()

    def hmac(self, key: bytes, message: bytes) -> bytes:
        return hmac.digest(key, message, self.name)


SCRAM_HASHES = {"SCRAM-SHA-256": ScramHash("sha256"), "SCRAM-SHA-512": ScramHash("sha512")}
"""The key derivation functions for each SCRAM mechanism, by SASL mechanism name."""
