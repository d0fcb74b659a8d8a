"""Credentials, users, and the interface that authentication methods implement."""

import binascii
from base64 import b64decode, b64encode
from collections.abc import Collection
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final, Protocol

from ottla.client.core.settings import ClientSettings
from ottla.protocol.authorization import Operation
from ottla.web.errors import HttpError


@dataclass(frozen=True, repr=False)
class Credentials:
    """The password, token or client certificate that came with a request."""

    name: str = ""
    password: str = ""
    token: str = ""
    subject: str = ""
    """The subject of the client certificate, which TLS has already verified."""

    @property
    def authorization(self) -> str | None:
        """The value for an `Authorization` header that carries these credentials."""
        if self.token:
            return f"Bearer {self.token}"
        return f"Basic {b64encode(f'{self.name}:{self.password}'.encode()).decode()}" if self.name else None


def read_credentials(authorization: str, subject: str) -> Credentials:
    """Parse a request's credentials, ignoring a malformed header."""
    scheme, _, text = authorization.strip().partition(" ")
    if scheme.lower() == "bearer" and text.isascii() and text.isprintable():
        return Credentials(token=text.strip(), subject=subject)

    try:
        pair = b64decode(text.strip(), validate=True).decode() if scheme.lower() == "basic" else ""
    except (binascii.Error, ValueError):
        pair = ""
    name, _, password = pair.partition(":")
    return password_credentials(name, password, subject)


def password_credentials(name: str, password: str, subject: str = "") -> Credentials:
    """Return credentials for a name and password, ignoring a pair that is incomplete or invalid."""
    if not name or not password or "\0" in name + password:  # SASL/PLAIN uses NUL as its separator
        return Credentials(subject=subject)
    return Credentials(name, password, subject=subject)


class User:
    """A user with full access, for services that can't ask the cluster about permissions."""

    settings: ClientSettings | None = None
    """The settings for a Kafka client that authenticates as this user."""

    def __init__(self, name: str = "ANONYMOUS") -> None:
        """`name` is the identity that the authenticator has verified."""
        self.name = name

    async def require(self, operation: Operation, topic: str | None) -> None:
        """Raise HttpError unless Kafka authorizes this user for `operation` on `topic`.

        If `topic` is None, the operation is checked on the cluster resource.
        """

    async def permitted(self, operation: Operation, topics: Collection[str]) -> Collection[str]:
        """Return the subset of `topics` on which Kafka allows the operation. Raises HttpError."""
        del operation
        return topics


ANYONE: Final = User()


class Authenticator(Protocol):
    """An authentication method."""

    async def verify(self, credentials: Credentials) -> User:
        """Return the authenticated user. Raises HttpError."""


def unauthenticated_error(advice: str) -> HttpError:
    challenge = {"WWW-Authenticate": 'Basic realm="Ottla", charset="UTF-8"'}
    return HttpError(HTTPStatus.UNAUTHORIZED, f"User cannot access the resource. {advice}", challenge)
