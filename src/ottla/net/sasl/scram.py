"""SCRAM: proves that both sides know the password, without sending it (RFC 5802, RFC 7677)."""

import hmac
from base64 import b64decode, b64encode

from ottla.protocol.scram import SCRAM_HASHES

_ITERATIONS_MIN = 4_096
_ITERATIONS_MAX = 1_000_000
"""The accepted range of iteration counts. Too few make the password easy to guess, and too many tie up the
client."""
_NO_CHANNEL_BINDING = b"n,,"


class Scram:
    """Authenticates with a password."""

    def __init__(
        self, name: str, username: str, password: str, nonce: str, is_by_token: bool = False
    ) -> None:
        """Start a SASL exchange.

        `name` is the mechanism, such as `SCRAM-SHA-256`, and `nonce` is a random string without commas. If
        `is_by_token` is true, the user name and password are a delegation token's id and secret (KIP-48).
        """
        self.name = name
        self._hash = SCRAM_HASHES[self.name]
        self._password = password
        self._nonce = nonce
        escaped = username.replace("=", "=3D").replace(",", "=2C")
        self._first = f"n={escaped},r={nonce}" + (",tokenauth=true" if is_by_token else "")
        self._signature: bytes | None = None
        """The signature that the node must send to prove that it knows the password."""

    def first(self) -> bytes:
        return _NO_CHANNEL_BINDING + self._first.encode()

    def respond(self, challenge: bytes) -> bytes | None:
        """Return the next message. Raises ValueError if the node's message or signature is invalid."""
        try:
            parts = (attribute.partition("=") for attribute in challenge.decode().split(","))
            fields = {name: value for name, _, value in parts}
            if self._signature is None:
                return self._prove(challenge.decode(), fields)
            self._check(fields)
        except (KeyError, UnicodeDecodeError) as error:
            raise ValueError(f"the node sent an invalid SCRAM message: {error!r}") from error
        return None

    def _prove(self, challenge: str, fields: dict[str, str]) -> bytes:
        nonce = fields["r"]
        salt = b64decode(fields["s"])
        iterations = int(fields["i"])

        if not nonce.startswith(self._nonce) or len(nonce) == len(self._nonce):
            raise ValueError("the node sent a nonce from a different authentication exchange")
        if not _ITERATIONS_MIN <= iterations <= _ITERATIONS_MAX:
            raise ValueError(
                f"the node requested {iterations} iterations, but only {_ITERATIONS_MIN} to "
                f"{_ITERATIONS_MAX} are allowed"
            )

        salted = self._hash.salted_password(self._password, salt, iterations)
        final = f"c={b64encode(_NO_CHANNEL_BINDING).decode()},r={nonce}"
        message = f"{self._first},{challenge},{final}".encode()
        client_key = self._hash.client_key(salted)
        signature = self._hash.hmac(self._hash.stored_key(client_key), message)
        proof = bytes(key ^ byte for key, byte in zip(client_key, signature, strict=True))

        self._signature = self._hash.hmac(self._hash.server_key(salted), message)
        return f"{final},p={b64encode(proof).decode()}".encode()

    def _check(self, fields: dict[str, str]) -> None:
        if "e" in fields:
            raise ValueError(f"the node rejected the authentication: {fields['e']}")
        if not hmac.compare_digest(b64decode(fields["v"]), self._signature or b""):
            raise ValueError("the node does not know the password")
