"""A fast path for heartbeats that are identical to the previous one on their connection.

Most of a group member's heartbeats report nothing new, so their bytes differ only in the correlation id. The
connection remembers those bytes and the last response. If the next request matches, it is passed to the
coordinator again without being decoded, and if the result is also the same, the encoded response is reused.
After a group changes, all its consumers send a new epoch, and those heartbeats take this path too.
"""

from collections.abc import Callable
from functools import partial
from struct import Struct
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

from ottla.protocol.member_epochs import JOINING
from ottla.protocol.wire.primitives import Bytes, Reader
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.receive_buffers import SIZE_BYTES
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.context import RequestContext
from ottla.server.requests.fast.template import AFTER_CORRELATION, CORRELATION_AT
from ottla.server.requests.request_metrics import REQUESTS_PER_TIMING

if TYPE_CHECKING:
    from ottla.server.core.groups.consumer.heartbeat import ConsumerHeartbeat

_EPOCH: Final = Struct(">i")
REPEATED_BYTES_MAX: Final = 1024
"""The largest heartbeat that is cached. Larger ones report changes, so they aren't repeated."""
Result = TypeVar("Result")


class RepeatedHeartbeat(Generic[Result]):
    """A connection's last heartbeat, which stays valid until the ACLs or cluster features change."""

    __slots__ = (
        "_after",
        "_before",
        "_context",
        "_counts",
        "_encoded",
        "_parts",
        "_respond",
        "_result",
        "_submit",
        "_versions",
    )
    gathers = False

    def __init__(
        self,
        frame: memoryview,
        context: RequestContext,
        submit: Callable[[], Deferred[Result]],
        respond: Callable[[Result], Any],
    ) -> None:
        """`submit` returns the coordinator's result, and `respond` turns that into a response."""
        self._context = context
        self._submit = submit
        self._respond = respond
        self._counts = context.request_metrics[context.title, context.version]
        self._versions = self._current_versions()

        self._before = len(frame).to_bytes(SIZE_BYTES, "big") + bytes(frame[:CORRELATION_AT])
        """The request bytes that come before the correlation id, including the size prefix."""
        self._after = bytes(frame[AFTER_CORRELATION:])
        self._parts = Struct(f"{len(self._before)}s4s{len(self._after)}s")
        self._result: Result | None = None
        """The coordinator's last successful result."""
        self._encoded = b"", b""
        """The encoded response for that result, split into the parts before and after the correlation id."""

    def handle(self, data: memoryview, start: int) -> tuple[int, ResponseFrame | Deferred[ResponseFrame]]:
        """Handle the request at `start` if it equals the cached heartbeat. See `Repeated.handle`."""
        end = start + self._parts.size
        if end > len(data):
            return start, None
        before, correlation, after = self._parts.unpack_from(data, start)
        if before != self._before or self._current_versions() != self._versions:
            return start, None
        if after != self._after and not self._change_to(after):
            return start, None

        counts = self._counts
        clock = self._context.clock
        started_s = 0.0 if counts.requests % REQUESTS_PER_TIMING else clock.mono_s()
        result = self._submit()
        if result.available is None:
            frame: Deferred[ResponseFrame] = result.then(partial(self._encode, correlation))
            return end, counts.record_pending(frame, end - start - SIZE_BYTES, clock.mono_s())

        response = self._encode(correlation, result.available)
        counts.record_repeat(response, end - start - SIZE_BYTES, started_s)
        return end, response

    def _change_to(self, after: bytes) -> bool:
        """Try to replace the cached heartbeat with a new request, and return whether that succeeded.

        `after` is the part of the new request that follows the correlation id.
        """
        del after
        return False

    def _current_versions(self) -> tuple[object, ...]:
        """Return the current ACL version and cluster features, which the response depends on."""
        authorizer = self._context.authorizer
        return None if authorizer is None else authorizer.version, self._context.image.features

    def _encode(self, correlation: bytes, result: Result) -> Bytes:
        if result == self._result:
            before, after = self._encoded
            return before + correlation + after

        response = self._respond(result)
        frame = self._context.for_repeat(int.from_bytes(correlation, "big", signed=True)).encode(response)
        if not response.error_code:
            self._result = result
            self._encoded = bytes(frame[:CORRELATION_AT]), bytes(frame[AFTER_CORRELATION:])
        return frame


class RepeatedConsumerHeartbeat(RepeatedHeartbeat[Result]):
    """A connection's last ConsumerGroupHeartbeat. A repeat may have a different member epoch."""

    __slots__ = ("_command",)

    def __init__(
        self,
        frame: memoryview,
        context: RequestContext,
        command: "ConsumerHeartbeat",
        respond: Callable[[Result], Any],
    ) -> None:
        super().__init__(frame, context, self._submission(command, context), respond)
        self._command = command

    def _change_to(self, after: bytes) -> bool:
        source = Reader(self._after, self._context.header.body_at - AFTER_CORRELATION)
        for _ in ("group id", "member id"):
            source.compact_string()

        epoch_start = source.at
        epoch_end = source.at + _EPOCH.size
        (epoch,) = _EPOCH.unpack_from(after, epoch_start)
        if (
            epoch <= JOINING
            or after[:epoch_start] != self._after[:epoch_start]
            or after[epoch_end:] != self._after[epoch_end:]
        ):
            return False

        self._after = after
        self._submit = self._submission(self._command._replace(member_epoch=epoch), self._context)
        return True

    @staticmethod
    def _submission(command: "ConsumerHeartbeat", context: RequestContext) -> Callable[[], Deferred[Any]]:
        return partial(context.broker.groups.submit, command.group_id, command)
