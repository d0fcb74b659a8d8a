"""Fast path for heartbeats that are equal to the previous one on their connection.

Most heartbeats of a group member report nothing new, so they are the same bytes, except for the correlation
id. The connection keeps these bytes and the last response. If the next request is equal, it is not decoded:
the coordinator only processes the heartbeat again. If its result is equal too, no response is encoded. After
a change in a group, all its consumers send a new epoch, which takes this path too.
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
"""Largest heartbeat that is cached. Larger heartbeats report changes, so they do not repeat."""
Result = TypeVar("Result")


class RepeatedHeartbeat(Generic[Result]):
    """The last heartbeat of one connection. Valid until permissions or the features of the cluster change."""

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
        """`submit` returns the result of the coordinator, from which `respond` creates the response."""
        self._context = context
        self._submit = submit
        self._respond = respond
        self._counts = context.request_metrics[context.title, context.version]
        self._versions = self._current_versions()
        self._before = len(frame).to_bytes(SIZE_BYTES, "big") + bytes(frame[:CORRELATION_AT])
        """The request before the correlation id, including its size."""
        self._after = bytes(frame[AFTER_CORRELATION:])
        self._parts = Struct(f"{len(self._before)}s4s{len(self._after)}s")
        self._result: Result | None = None
        """The coordinator's last result without an error."""
        self._encoded = b"", b""
        """The response frame for that result, before and after the correlation id."""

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
        """Try to adopt a request whose bytes after the correlation id differ. Return whether it worked."""
        del after
        return False

    def _current_versions(self) -> tuple[object, ...]:
        """Return the versions of the permissions and of the features, on which the response depends."""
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
    """The last ConsumerGroupHeartbeat of one connection. A repeat may differ in its member epoch."""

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
        at = source.at
        end = source.at + _EPOCH.size
        (epoch,) = _EPOCH.unpack_from(after, at)
        if epoch <= JOINING or after[:at] != self._after[:at] or after[end:] != self._after[end:]:
            return False
        self._after = after
        self._submit = self._submission(self._command._replace(member_epoch=epoch), self._context)
        return True

    @staticmethod
    def _submission(command: "ConsumerHeartbeat", context: RequestContext) -> Callable[[], Deferred[Any]]:
        return partial(context.broker.groups.submit, command.group_id, command)
