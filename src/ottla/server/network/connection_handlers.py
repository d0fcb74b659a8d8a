"""Interfaces for the code that handles a connection's requests: listener pipelines and fast paths."""

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from ottla.server.core.state_machine.deferred import Deferred
    from ottla.server.network.connection import Connection
    from ottla.server.network.waiting_responses import ResponseFrame


class Pipeline(Protocol):
    """Handles the requests that arrive on one listener."""

    def open_session(self, connection: "Connection") -> None:
        """Set the session or require authentication. Called once, before the first request."""

    def has_permission(self, connection: "Connection") -> bool:
        """Return whether the client has authenticated (if required) and may perform some operation."""

    def log_failed_handshake(self, client_host: str, reason: str) -> None:
        """Called when a client fails to complete its TLS handshake."""

    def accept(
        self, frame: memoryview, connection: "Connection"
    ) -> "ResponseFrame | Deferred[ResponseFrame]":
        """Start one request. `frame` excludes the size prefix, and is valid only during this call.

        Raises ProtocolError or UnsupportedVersion, either of which disconnects the peer.
        """

    def log_protocol_error(self, connection: "Connection", reason: str) -> None:
        """Called just before a peer is disconnected for violating the protocol."""

    def log_fault(self, connection: "Connection", fault: Exception) -> None:
        """Called before a peer is disconnected because of a bug in this node."""


class Repeated(Protocol):
    """A connection's last request, remembered so that repeats can be served faster (`fast/`)."""

    gathers: bool
    """Whether it is cheaper to handle these repeats together with other connections' requests."""

    def handle(self, data: memoryview, start: int) -> "tuple[int, ResponseFrame | Deferred[ResponseFrame]]":
        """Handle the repeated requests in `data`, beginning at `start`.

        Return the position of the next request, along with the response. If there is no complete repeat, or
        if the repeat has to take the general path, do nothing and return `start` as the position.
        """
