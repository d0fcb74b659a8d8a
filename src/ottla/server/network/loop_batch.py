"""Batches the reads and writes of all connections within one event-loop iteration.

Writing a response wakes its client, which then competes with us for the CPU. When several connections are
busy, it is cheaper to read everything else that has arrived first, and to write all the responses one
iteration later. With 64 clients, this cuts the cost by a quarter. It also lets batches that different
producers sent to the same partition be appended in a single write.

The batch also has a time budget. Requests that are read after the budget runs out must wait for a turn
(`turns.py`).
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Final, Generic, Protocol, TypeVar

from ottla.server.runtime.loop.clock import Clock

BUDGET_S: Final = 0.010
"""The time budget for newly read requests in each event-loop iteration. Gathered requests get a second budget
of the same size."""


class BatchedConnection(Protocol):
    """What `LoopBatch` needs from a connection."""

    gathered: memoryview | None
    """Requests that may be handled together with other connections' requests."""

    def start_gathered(self) -> None:
        """Start the gathered requests on their own."""

    def flush(self) -> None:
        """Write all responses that are ready."""


Connection = TypeVar("Connection", bound=BatchedConnection)


class LoopBatch(Generic[Connection]):
    """A queue of the connections that have requests to start or responses to write.

    Responses are sent in the order in which they became ready, even across connections, because clients may
    rely on that.
    """

    def __init__(self, clock: Clock, start_together: Callable[[Sequence[Connection]], None]) -> None:
        """Create an empty batch.

        `start_together` is called to handle the gathered requests together. Any requests that it doesn't
        handle are then started one by one.
        """
        self.last_read: object = None
        """The connection that was read from most recently."""
        self._start_together = start_together
        self.members: list[Connection] = []
        self.mono_s = clock.mono_s
        self._budget_ends_s: float | None = None

    def add(self, connection: Connection) -> None:
        """Queue a connection. When the batch ends, its gathered requests start and it is flushed."""
        self.members.append(connection)
        if len(self.members) == 1:
            asyncio.get_running_loop().call_soon(self.end)

    def is_over_budget(self) -> bool:
        """Return whether further requests must wait for a turn. The first call starts the budget."""
        if self._budget_ends_s is None:
            self._budget_ends_s = self.mono_s() + BUDGET_S
            return False
        return self.mono_s() > self._budget_ends_s

    def end(self) -> None:
        """Start the gathered requests, and write all responses."""
        members = self.members
        self.members = []

        gathered = [connection for connection in members if connection.gathered is not None]
        if gathered:
            self._budget_ends_s = None
            self._start_together(gathered)

        for connection in members:
            if connection.gathered is not None:
                connection.start_gathered()
            connection.flush()
        self._budget_ends_s = None
