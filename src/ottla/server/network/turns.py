"""Shares the event loop's time fairly among clients, however many connections each one has.

A connection normally starts its requests as soon as they are read. It has to wait for a turn if it has used
up its own time slice, or if the connections together have used up this iteration's budget (`loop_batch.py`).
In each iteration, the waiting connections share just two slices:

1. One goes to the next client in line, where a client is one user at one address. This ensures that every
   request starts eventually, and that a client gains nothing by opening more connections.
2. The other goes to the connections with the least work, so that a small request doesn't wait behind a flood,
   even one from the same user and address.
"""

import asyncio
from collections.abc import Iterable
from typing import Final, Protocol

from ottla.protocol.authorization import Session
from ottla.server.runtime.loop.clock import Clock

SLICE_S: Final = 0.002
"""How long a connection, or a handler that works in steps, may run before it yields to others."""
_S_PER_BYTE: Final = 1e-6
"""The estimated processing time per waiting byte, used only for sorting connections."""


class WaitingConnection(Protocol):
    """What `FairScheduler` needs from a connection."""

    session: Session
    last_turn_s: float
    """How long the connection's last turn took. We measure this because a few bytes can cause a lot of
    work."""

    def run_time_slice(self) -> None:
        """Spend one time slice starting waiting requests. Do nothing if none can start."""


class FairScheduler:
    """Decides whose turn it is among the connections that have requests ready to start."""

    def __init__(self, clock: Clock) -> None:
        self._mono_s = clock.mono_s
        self._clients: dict[Session, dict[WaitingConnection, None]] = {}
        """The waiting connections, grouped by client. Clients are in the order that they will be served, and
        each client's connections are in the order that they started waiting."""
        self._sessions: dict[WaitingConnection, Session] = {}
        self._expected_s: dict[WaitingConnection, float] = {}
        self._is_scheduled = False

    def add(self, connection: WaitingConnection, waiting_bytes: int) -> None:
        """Queue the connection for a turn. If it is already queued, it keeps its place."""
        self._expected_s[connection] = connection.last_turn_s + waiting_bytes * _S_PER_BYTE
        session = self._sessions.setdefault(connection, connection.session)
        self._clients.setdefault(session, {})[connection] = None
        self._schedule()

    def _schedule(self) -> None:
        if self._clients and not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._serve)

    def _serve(self) -> None:
        session = next(iter(self._clients))
        connections = self._clients[session] = self._clients.pop(session)  # move to the end of the queue
        try:
            self._share_slice(list(connections))
            self._share_slice(sorted(self._expected_s, key=self._expected_s.__getitem__))
        finally:
            self._is_scheduled = False
            self._schedule()

    def _share_slice(self, connections: Iterable[WaitingConnection]) -> None:
        """Give each connection a turn, in order, until one time slice has passed."""
        now_s = self._mono_s()
        ends_s = now_s + SLICE_S
        for connection in connections:
            self._remove(connection)
            connection.run_time_slice()
            started_s = now_s
            now_s = self._mono_s()
            connection.last_turn_s = now_s - started_s
            if now_s > ends_s:
                return

    def _remove(self, connection: WaitingConnection) -> None:
        session = self._sessions.pop(connection)
        del self._expected_s[connection], self._clients[session][connection]
        if not self._clients[session]:
            del self._clients[session]
