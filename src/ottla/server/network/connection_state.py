"""Connection states, and the transitions between them.

A connection is OPEN for almost all of its life. Three events can move it towards closing:

    state          this node closes    the peer sends EOF    the socket is lost
    OPEN           CLOSING             PEER_CLOSED           FINISHING
    PEER_CLOSED    CLOSING             -                     DRAINING
    CLOSING        -                   -                     DISCARDING
    DRAINING       DISCARDING          -                     -
    FINISHING      DISCARDING          -                     -

The states in the last column no longer have a socket. They change to CLOSED as soon as there is no produce
request left to wait for, which is usually immediately. A pause (`pause_reasons.py`) is temporary, and doesn't
change the state.
"""

from enum import Enum
from typing import Final


class ConnectionState(Enum):
    """A connection's lifecycle state. Each `after_` method returns the state that follows an event."""

    OPEN = "requests start, and responses are written"
    PEER_CLOSED = "the peer has closed its side, but its requests still start"
    CLOSING = "no request starts, and the socket closes after the last response"
    DRAINING = "the complete produce requests are still served"
    FINISHING = "only the produce request in progress is still served"
    DISCARDING = "all remaining requests are dropped"
    CLOSED = "all resources are released"

    def after_close(self) -> "ConnectionState":
        if self in (OPEN, ConnectionState.PEER_CLOSED):
            return ConnectionState.CLOSING
        return ConnectionState.DISCARDING if self in WITHOUT_SOCKET else self

    def after_eof(self) -> "ConnectionState":
        return ConnectionState.PEER_CLOSED if self is OPEN else self

    def after_socket_lost(self) -> "ConnectionState":
        return _AFTER_SOCKET_LOST.get(self, self)


OPEN: Final = ConnectionState.OPEN
"""An alias for use on the hot path: on Python 3.11, looking up an enum member costs as much as a function
call."""
SERVING_AFTER_EOF: Final = (ConnectionState.PEER_CLOSED, ConnectionState.DRAINING)
SERVING: Final = (OPEN, *SERVING_AFTER_EOF)
"""The states in which requests can start. This is a tuple rather than a set, because hashing an enum member
is slow."""
_AFTER_SOCKET_LOST: Final = {
    OPEN: ConnectionState.FINISHING,
    ConnectionState.PEER_CLOSED: ConnectionState.DRAINING,
    ConnectionState.CLOSING: ConnectionState.DISCARDING,
}
WITHOUT_SOCKET: Final = tuple(_AFTER_SOCKET_LOST.values())
"""The states that a connection can be in after losing its socket, but before it is CLOSED."""
