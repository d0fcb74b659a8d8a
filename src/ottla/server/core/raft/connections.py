"""Tracks requests in flight: at most one per peer, with a timeout and a backoff after failures."""

from dataclasses import dataclass, field

from ottla.server.core.raft.voters import Node


@dataclass(slots=True)
class _InFlight:
    correlation_id: int
    deadline_ms: int


@dataclass(slots=True)
class Connections:
    """Tracks which peers are busy, either with a request in flight or because we are backing off."""

    request_timeout_ms: int
    retry_backoff_ms: int
    _in_flight: dict[int, _InFlight] = field(default_factory=dict)
    _backing_off_until: dict[int, int] = field(default_factory=dict)
    _peers: dict[int, int] = field(default_factory=dict)
    _last_correlation_id: int = 0

    def start_request(self, destination: Node, mono_ms: int) -> int:
        """Record a request to a ready peer, and return its correlation id."""
        assert self.busy_until(destination.node_id, mono_ms) is None, "one request at a time"
        self.reset(destination.node_id)

        self._last_correlation_id += 1
        self._in_flight[destination.node_id] = _InFlight(
            self._last_correlation_id, mono_ms + self.request_timeout_ms
        )
        self._peers[self._last_correlation_id] = destination.node_id
        return self._last_correlation_id

    def peer_of(self, correlation_id: int) -> int | None:
        """Return the peer that a request was sent to, or None if we no longer expect its response."""
        return self._peers.get(correlation_id)

    def finish(self, correlation_id: int, mono_ms: int, *, succeeded: bool) -> None:
        """Record that a request has finished. If it failed, start backing off from its peer."""
        node_id = self._peers.get(correlation_id)
        if node_id is None:
            return

        self.reset(node_id)
        if not succeeded:
            self._backing_off_until[node_id] = mono_ms + self.retry_backoff_ms

    def busy_until(self, node_id: int, mono_ms: int) -> int | None:
        """Return when the peer will be ready again, or None if it is ready now."""
        request = self._in_flight.get(node_id)
        until = request.deadline_ms if request is not None else self._backing_off_until.get(node_id, mono_ms)
        return until if until > mono_ms else None

    def has_timed_out(self, node_id: int, mono_ms: int) -> bool:
        """Return whether the last request to the peer has timed out and hasn't been reset yet."""
        request = self._in_flight.get(node_id)
        return request is not None and request.deadline_ms <= mono_ms

    def is_backing_off(self, node_id: int, mono_ms: int) -> bool:
        return self._backing_off_until.get(node_id, mono_ms) > mono_ms

    def in_flight_until(self, mono_ms: int) -> int | None:
        """Return the earliest deadline among the requests in flight, or None if there are none."""
        deadlines = [
            request.deadline_ms for request in self._in_flight.values() if request.deadline_ms > mono_ms
        ]
        return min(deadlines, default=None)

    def reset(self, node_id: int) -> None:
        """Mark the peer as ready, and ignore any response to its outstanding request."""
        request = self._in_flight.pop(node_id, None)
        if request is not None:
            del self._peers[request.correlation_id]
        self._backing_off_until.pop(node_id, None)

    def abandon_requests(self) -> None:
        """Ignore the responses to all requests in flight."""
        self._in_flight.clear()
        self._peers.clear()

    def reset_all(self) -> None:
        self.abandon_requests()
        self._backing_off_until.clear()


def earliest_deadline(*deadlines: int | None) -> int | None:
    """Return the earliest of the deadlines, ignoring any that are None."""
    return min((deadline for deadline in deadlines if deadline is not None), default=None)
