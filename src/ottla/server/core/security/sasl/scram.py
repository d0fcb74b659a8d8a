"""The SCRAM mechanisms, which verify a password without transmitting it (RFC 5802, RFC 7677)."""

import hmac
import re
from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import NamedTuple

from ottla.protocol.scram import SCRAM_HASHES
from ottla.server.core.metadata.scram import ScramCredential
from ottla.server.core.security.sasl.mechanism import SASL_NAME, AuthenticationError, Identity

_VALUE = r"[\x01-\x2b\x2d-\x7f]+"
_PRINTABLE = r"[\x21-\x2b\x2d-\x7e]+"
_BASE64 = r"(?:[a-zA-Z0-9/+]{4})*(?:[a-zA-Z0-9/+]{3}=|[a-zA-Z0-9/+]{2}==)?"
_EXTENSIONS = rf"(?:,[A-Za-z]+={_VALUE}){{0,100}}"
_FIRST = re.compile(
    rf"n,(?:a=(?P<authorization_id>{SASL_NAME}))?,"
    rf"(?P<bare>(?:m={_VALUE},)?n=(?P<user>{SASL_NAME}),r=(?P<nonce>{_PRINTABLE})(?P<extensions>{_EXTENSIONS}))"
)
_FINAL = re.compile(
    rf"(?P<unproved>c={_BASE64},r=(?P<nonce>{_PRINTABLE}){_EXTENSIONS}),p=(?P<proof>{_BASE64})"
)
_REPEATED_NONCE = (
    "The client sent its nonce twice, as librdkafka before 2.6.1 does, so its password was not checked. "
    "Upgrade the client's librdkafka"
)


class ScramUser(NamedTuple):
    """A user's identity, and the credential that verifies their password."""

    credential: ScramCredential
    identity: Identity


class _Exchange(NamedTuple):
    """The state from the first round of the exchange, which is needed to verify the client's proof."""

    user: ScramUser
    client_first: re.Match[str]
    server_first: str
    nonce: str


class ScramServer:
    """Verifies a client's password proof against the stored credential (`ScramSaslServer`)."""

    def __init__(self, mechanism: str, find: Callable[[str, bool], ScramUser], nonce: str) -> None:
        """Create the server for one SASL exchange.

        Args:
            mechanism: The SASL mechanism name, such as `SCRAM-SHA-256`.
            find: Looks up a user name or, if its second argument is true, a delegation token id. It must
                return a dummy credential for unknown names, so that an attacker can't discover which users
                exist.
            nonce: A random string that contains no commas.
        """
        self._hash = SCRAM_HASHES[mechanism]
        self._find = find
        self._nonce = nonce
        self._exchange: _Exchange | None = None
        self.identity: Identity | None = None
        self.claimed_user: str | None = None

    def respond(self, message: bytes) -> bytes:
        text = message.decode(errors="replace")
        return (self._challenge(text) if self._exchange is None else self._verify(text)).encode()

    def _challenge(self, message: str) -> str:
        first = _FIRST.fullmatch(message)
        if first is None:
            raise AuthenticationError

        name = self.claimed_user = first["user"].replace("=2C", ",").replace("=3D", "=")
        is_by_token = ",tokenauth=true" in first["extensions"].lower()
        user = self._find(name, is_by_token)
        if (first["authorization_id"] or first["user"]) != first["user"]:
            raise AuthenticationError(
                "Authentication failed: Client requested an authorization id that is different from username"
            )

        salt = b64encode(user.credential.salt).decode()
        nonce = first["nonce"] + self._nonce
        response = f"r={nonce},s={salt},i={user.credential.iterations}"
        self._exchange = _Exchange(user, first, response, nonce)
        return response

    def _verify(self, message: str) -> str:
        assert self._exchange is not None, "the challenge comes first"
        final = _FINAL.fullmatch(message)
        (user, first, server_first, nonce) = self._exchange
        if final is not None and final["nonce"] == first["nonce"] + nonce:
            raise AuthenticationError(detail=_REPEATED_NONCE)
        if final is None or final["nonce"] != nonce:
            raise AuthenticationError

        credential = user.credential
        signed = f"{first['bare']},{server_first},{final['unproved']}".encode()
        proof = b64decode(final["proof"])
        signature = self._hash.hmac(credential.stored_key, signed)
        if len(proof) != len(signature):
            raise AuthenticationError
        client_key = bytes(byte ^ mask for byte, mask in zip(proof, signature, strict=True))
        if not hmac.compare_digest(self._hash.stored_key(client_key), credential.stored_key):
            raise AuthenticationError

        self.identity = user.identity
        return f"v={b64encode(self._hash.hmac(credential.server_key, signed)).decode()}"
