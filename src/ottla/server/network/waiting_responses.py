"""A connection's pending responses, and the ready responses that are queued behind them.

Responses are sent in request order. A request starts only once all earlier requests have been answered (Kafka
achieves this by muting the channel), except that produce requests may overlap.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from mypy_extensions import mypyc_attr

from ottla.protocol.wire.primitives import Bytes
from ottla.server.core.state_machine.deferred import Deferred

ResponseFrame = Bytes | None
"""A response frame including its size prefix, or None if the request has no response."""
_OVERLAPPING_MAX: Final = 1_000
"""The maximum number of pending produce responses. Repeated requests that are appended together count as
one."""


class WaitingResponse:
    """An entry in the response queue."""

    __slots__ = ("deferred", "frame", "is_for_produce")

    def __init__(
        self, deferred: Deferred[ResponseFrame] | None, is_for_produce: bool, frame: ResponseFrame = None
    ) -> None:
        self.deferred = deferred
        """The pending response, or None once `frame` is ready."""
        self.is_for_produce = is_for_produce
        self.frame = frame


@mypyc_attr(native_class=False)  # a native class can't inherit from deque
class WaitingResponses(deque[WaitingResponse]):
    """Responses in request order.

    This subclasses deque so that the emptiness check, which runs for every request, is fast.
    """

    __slots__ = ("abandon_callbacks",)

    def __init__(self) -> None:
        super().__init__()
        self.abandon_callbacks: list[Callable[[], None]] = []
        """Callbacks to run if the peer disconnects before the current request has been answered."""

    @property
    def allow_produce_request(self) -> bool:
        """Whether a produce request may start before these responses are ready."""
        return self[-1].is_for_produce and len(self) < _OVERLAPPING_MAX

    def move_ready(self, unsent: list[Bytes]) -> None:
        """Move the ready responses at the head of the queue to `unsent`."""
        while self and self[0].deferred is None:
            frame = self.popleft().frame
            if frame is not None:
                unsent.append(frame)
        if not self:
            self.abandon_callbacks.clear()

    def abandon(self) -> None:
        """Drop all responses, because the peer has disconnected."""
        for response in self:
            if response.deferred is not None:
                response.deferred.abandon()
        self.clear()

        callbacks = self.abandon_callbacks
        self.abandon_callbacks = []
        for callback in callbacks:
            callback()
