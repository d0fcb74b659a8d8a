"""The OAUTHBEARER mechanism, in which the client sends an access token (RFC 7628, KIP-255)."""

import re
from collections.abc import Callable

from ottla.server.core.security.sasl.mechanism import (
    SASL_NAME,
    AuthenticationError,
    AuthenticationRefused,
    Identity,
)

_PAIR = "[A-Za-z]+=[\x21-\x7e \t\r\n]+\x01"
_MESSAGE = re.compile(rf"n,(?:a=(?P<authorization_id>{SASL_NAME}))?,\x01(?P<pairs>(?:{_PAIR})*)\x01")
_AUTH = re.compile(r"auth=(?i:bearer) +(?P<token>[-_~+/.a-zA-Z0-9]+=*)")
_ACKNOWLEDGEMENT = b"\x01"
_REFUSAL = '{"status":"invalid_token"}'


class InvalidToken(Exception):
    """Raised when an access token is rejected. The message is logged, but not sent to the client."""


class OauthBearerServer:
    """Authenticates a client by its access token (`OAuthBearerSaslServer`)."""

    def __init__(self, validate: Callable[[str], Identity]) -> None:
        """Create the server. `validate` returns a token's identity, or raises InvalidToken."""
        self._validate = validate
        self._refusal: InvalidToken | None = None
        self.identity: Identity | None = None
        self.claimed_user: str | None = None

    def respond(self, message: bytes) -> bytes:
        if self._refusal is not None and message == _ACKNOWLEDGEMENT:
            raise AuthenticationError(_REFUSAL, detail=str(self._refusal))

        match = _MESSAGE.fullmatch(message.decode(errors="replace"))
        auth = [pair for pair in match["pairs"].split("\x01") if pair.startswith("auth=")] if match else []
        token = _AUTH.fullmatch(auth[0]) if len(auth) == 1 else None
        if match is None or token is None:
            raise AuthenticationError

        try:
            identity = self._validate(token["token"])
        except InvalidToken as refusal:
            self._refusal = refusal
            raise AuthenticationRefused(_REFUSAL, detail=str(refusal)) from None

        authorization_id = match["authorization_id"] or ""
        if authorization_id not in ("", identity.user):
            raise AuthenticationError(
                f"Authentication failed: Client requested an authorization id ({authorization_id}) that is "
                f"different from the token's principal name ({identity.user})"
            )

        self.identity = identity
        return b""
