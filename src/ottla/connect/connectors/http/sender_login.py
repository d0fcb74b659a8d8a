"""Authenticates the callers of a webhook."""

import hmac
from base64 import b64encode
from http import HTTPStatus

from ottla.web.errors import HttpError
from ottla.web.users import ANYONE, Credentials, User, unauthenticated_error


class SenderLogin:
    """Checks senders against a single user name and password, or a single token.

    If neither is configured, senders authenticate with a signature or a client certificate.
    """

    def __init__(self, expected: Credentials) -> None:
        self._expected = expected.authorization

    async def verify(self, credentials: Credentials) -> User:
        if self._expected is None or _is_equal(credentials.authorization or "", self._expected):
            return ANYONE
        raise unauthenticated_error("Send this webhook's credentials in the Authorization header.")


def check_signature(secret: str, body: bytes, signature: str) -> None:
    """Raise HttpError unless `signature` is the HMAC-SHA256 of the body, in hexadecimal or in Base64."""
    digest = hmac.digest(secret.encode(), body, "sha256")
    received = signature.strip().removeprefix("sha256=")
    if not (_is_equal(received.lower(), digest.hex()) or _is_equal(received, b64encode(digest).decode())):
        raise HttpError(HTTPStatus.UNAUTHORIZED, "The signature of the body is missing or invalid.")


def _is_equal(given: str, expected: str) -> bool:
    return hmac.compare_digest(given.encode(errors="replace"), expected.encode())
