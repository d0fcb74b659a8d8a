"""The GSSAPI mechanism, in which the client presents a Kerberos ticket (RFC 4752)."""

from collections.abc import Callable
from typing import Protocol

from ottla.protocol.security_protocol import GSSAPI_NO_PROTECTION
from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity


class TicketCheck(Protocol):
    """The interface for verifying one client's Kerberos ticket."""

    client: str | None
    """The client's principal, such as `ana@HOSPITAL.ORG`, or None until the ticket has been verified."""

    def accept(self, message: bytes) -> bytes:
        """Process a client message and return the response. Raises ValueError for an invalid message."""

    def sign(self, message: bytes) -> bytes: ...

    def verify(self, message: bytes) -> bytes:
        """Verify a signed message and return its payload. Raises ValueError for an invalid message."""


class GssapiServer:
    """Verifies the client's ticket, then agrees with the client not to use a SASL security layer."""

    def __init__(self, ticket: TicketCheck, user_of: Callable[[str], str]) -> None:
        """Create the server. `user_of` maps a principal to a user name, or raises AuthenticationError."""
        self._ticket = ticket
        self._user_of = user_of
        self._has_offered = False
        self.identity: Identity | None = None
        self.claimed_user: str | None = None

    def respond(self, message: bytes) -> bytes:
        try:
            return self._respond(message)
        except ValueError as error:
            raise AuthenticationError(f"Authentication failed: {error}") from error

    def _respond(self, message: bytes) -> bytes:
        if self._ticket.client is None:
            response = self._ticket.accept(message)
            if response or self._ticket.client is None:
                return response

        self.claimed_user = self._ticket.client
        if not self._has_offered:
            self._has_offered = True
            return self._ticket.sign(GSSAPI_NO_PROTECTION)

        if self._ticket.verify(message)[:1] != GSSAPI_NO_PROTECTION[:1]:
            raise ValueError("the client requires Kerberos message protection. Use TLS instead.")
        self.identity = Identity(self._user_of(self._ticket.client))
        return b""
