"""The interface that every SASL mechanism implements."""

from typing import Final, NamedTuple, Protocol

SASL_NAME: Final = r"(?:[\x01-\x2b\x2d-\x3c\x3e-\x7f]++|=2C|=3D)++"
"""A regular expression for SASL names, in which commas and equals signs are escaped (RFC 5801 §4)."""


class AuthenticationError(Exception):
    """Raised when a client fails to prove its identity.

    The message is sent to the client. The default is a generic message that doesn't reveal whether the user
    exists. `detail` is written only to this node's log.
    """

    def __init__(self, text: str = "", detail: str = "") -> None:
        super().__init__(text)
        self.detail = detail


class AuthenticationRefused(AuthenticationError):
    """A failure that is reported in a SASL token, and takes effect once the client acknowledges it."""


class Identity(NamedTuple):
    """The user that a client has authenticated as."""

    user: str
    expires_ms: int | None = None
    """When the credentials expire, in wall-clock milliseconds, or None if they never do."""
    is_by_token: bool = False
    """Whether the client used a delegation token."""


class SaslServer(Protocol):
    """The server side of one SASL exchange."""

    identity: Identity | None
    """The authenticated user, or None until the client has proved its identity."""
    claimed_user: str | None
    """The user name that the client sent, whether or not the password was correct."""

    def respond(self, message: bytes) -> bytes:
        """Process a client message and return the response. Raises AuthenticationError on failure."""
