"""Holds acks=all produce requests until their records are committed (Kafka's produce purgatory).

`step` takes an event and the current time, and returns the responses to send, in order. The runtime calls it
again at `next_deadline`. A request whose records are already committed never waits here.
"""

from dataclasses import dataclass, field
from heapq import heapify, heappop, heappush
from typing import NamedTuple, assert_never

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset, Ticket
from ottla.server.core.state_machine.now import Now


class Wait(NamedTuple):
    """Respond to `ticket` when all records below `offset` are committed, or at `deadline_ms`."""

    ticket: Ticket
    offset: Offset
    deadline_ms: int


class Committed(NamedTuple):
    """The high watermark advanced to `offset`."""

    offset: Offset


class Deposed(NamedTuple):
    """This broker is no longer the partition's leader."""


class Ticked(NamedTuple):
    """A deadline has passed."""


class Respond(NamedTuple):
    """Effect: respond to the request with this ticket."""

    ticket: Ticket
    error: ErrorCode


@dataclass(slots=True)
class AckWaiters:
    """The produce requests that are waiting on one partition."""

    high_watermark: Offset
    _by_offset: list[tuple[int, Ticket]] = field(default_factory=list)
    _by_deadline: list[tuple[int, Ticket]] = field(default_factory=list)
    _waiting: set[Ticket] = field(default_factory=set)

    def step(self, event: Wait | Committed | Deposed | Ticked, now: Now) -> list[Respond]:
        match event:
            case Wait(ticket, offset, deadline_ms):
                assert offset > self.high_watermark, "a request waits only for records that are not committed"
                assert ticket not in self._waiting, "each request has its own ticket"
                self._waiting.add(ticket)
                heappush(self._by_offset, (offset, ticket))
                heappush(self._by_deadline, (deadline_ms, ticket))
                return []
            case Committed(offset):
                assert offset >= self.high_watermark, "the high watermark never decreases"
                self.high_watermark = offset
                committed = _pop_through(self._by_offset, offset)
                return self._respond(committed, ErrorCode.NONE)
            case Deposed():
                return self._respond(sorted(self._waiting), ErrorCode.NOT_LEADER_OR_FOLLOWER)
            case Ticked():
                expired = _pop_through(self._by_deadline, now.mono_ms)
                return self._respond(expired, ErrorCode.REQUEST_TIMED_OUT)
            case _:
                assert_never(event)

    def next_deadline(self) -> int | None:
        """Return the monotonic time of the next timeout. It may be early, but is never late."""
        return self._by_deadline[0][0] if self._by_deadline else None

    def _respond(self, tickets: list[Ticket], error: ErrorCode) -> list[Respond]:
        replies = [Respond(t, error) for t in tickets if t in self._waiting]
        self._waiting.difference_update(tickets)
        self._remove_completed()
        return replies

    def _remove_completed(self) -> None:
        """Purge completed tickets from a heap once they make up more than half of its entries."""
        for heap in (self._by_offset, self._by_deadline):
            if len(heap) > 2 * len(self._waiting):
                heap[:] = [entry for entry in heap if entry[1] in self._waiting]
                heapify(heap)


def _pop_through(heap: list[tuple[int, Ticket]], limit: int) -> list[Ticket]:
    """Remove and return all tickets at or below `limit`, in order."""
    taken: list[Ticket] = []
    while heap and heap[0][0] <= limit:
        taken.append(heappop(heap)[1])
    assert not heap or heap[0] <= heap[-1], "the first entry of a heap is its smallest"
    return taken
