"""Shares the time of the event loop among clients, however many connections each of them has.

A connection starts its requests as soon as they are read. It must wait for a turn if it has used up its own
slice of time, or if all connections together have used up the budget of this iteration (`loop_batch.py`).
In each iteration, the waiting connections share only two slices:

1. One is for the next client, which is one user from one address. So every request starts eventually, and a
   client gains nothing from more connections.
2. One is for the connections with the least work. So a small request does not wait behind a flood, even if
   both have the same user and address.
"""

import asyncio
from collections.abc import Iterable
from typing import Final, Protocol

from ottla.protocol.authorization import Session
from ottla.server.runtime.loop.clock import Clock

SLICE_S: Final = 0.002
"""Time after which a connection, or a handler that works in steps, lets others run."""
_S_PER_BYTE: Final = 1e-6
"""Estimated processing time per waiting byte. It is only used to sort the connections."""


class WaitingConnection(Protocol):
    """The interface of a connection that `FairScheduler` schedules."""

    session: Session
    last_turn_s: float
    """Duration of the connection's last turn. It is measured because a few bytes can cause much work."""

    def take_turn(self) -> None:
        """Start waiting requests for one slice of time. Does nothing if none can start."""


class FairScheduler:
    """Fair scheduler for the connections of one node that have requests ready to start."""

    def __init__(self, clock: Clock) -> None:
        self._mono_s = clock.mono_s
        self._clients: dict[Session, dict[WaitingConnection, None]] = {}
        """Waiting connections by client. Clients are in serving order, and connections longest wait first."""
        self._sessions: dict[WaitingConnection, Session] = {}
        self._expected_s: dict[WaitingConnection, float] = {}
        self._is_scheduled = False

    def add(self, connection: WaitingConnection, waiting_bytes: int) -> None:
        """Give the connection a turn later. If it is waiting already, it keeps its place."""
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
        """Give turns in this order, until one slice of time has passed."""
        now_s = self._mono_s()
        ends_s = now_s + SLICE_S
        for connection in connections:
            self._remove(connection)
            connection.take_turn()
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
