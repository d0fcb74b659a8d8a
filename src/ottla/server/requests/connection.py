"""One accepted connection: parses request frames, and writes responses in request order.

There are no tasks. All complete frames of one read are handled in place in the receive buffer, and their
responses leave with one write. A request starts when all earlier ones have responses (Kafka mutes the channel
for this), except that produce requests may overlap. While a response is pending the connection reads up to
one more small frame, so that it notices when the peer disconnects. Requests that do not fit into its
slice of time wait for the next iteration of the event loop.

A producer with acks=0 may disconnect at once. So a connection outlives its socket until its complete produce
requests are served (Kafka's `closingChannels`), and counts for all limits until then.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from enum import Enum
from functools import partial
from struct import Struct
from typing import cast

from ottla.protocol.authorization import ANONYMOUS, Session
from ottla.protocol.ip_addresses import java_text
from ottla.protocol.wire.primitives import Bytes, ProtocolError, UnsupportedVersion
from ottla.server.core.security.sasl.login import SaslLogin
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.connection_handlers import Pipeline, Repeated
from ottla.server.requests.loop_batch import LoopBatch
from ottla.server.requests.receive_buffers import SIZE_BYTES, ReceiveBuffers
from ottla.server.requests.request_memory import SMALL_BYTES_MAX, RequestMemory
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline
from ottla.server.runtime.response_memory import ResponseMemory

_SIZE = Struct(">i").unpack_from
_API_KEY = Struct(">h").unpack_from
_PRODUCE = 0
_GATHERED_BYTES_MAX = 4 * 1024
"""Requests that are gathered are copied. Larger ones gain little from that."""
_UNSENT_BYTES_MAX = 64 * 1024
"""Larger responses are written before the next request starts, so that a slow reader is noticed."""
SLICE_S = 0.002
"""Time in one event-loop iteration after which a connection starts no more requests."""
_PENDING_MAX = 1_000
"""Pending responses to produce requests. Repeats that are appended together share one."""

ResponseFrame = Bytes | None
"""A response frame that begins with its size, or None if the request has no response."""


class PauseReason(Enum):
    """Why a connection starts no new requests."""

    CONNECTION_LIMIT = "max.connections is reached"
    CONNECTION_RATE = "clients open too many connections per second (KIP-612)"
    SLOW_READER = "the peer does not read its responses"
    QUOTA = "the client has used up its quota (KIP-219)"
    WORKER = "a worker thread reads the records of the current request"
    TIME_SLICE = "the connection has used up its time in this iteration of the event loop"
    LARGE_REQUEST = "a large request is not handled yet"
    ENDING = "the connection closes after its last response"


_WORKING = frozenset({PauseReason.WORKER, PauseReason.LARGE_REQUEST})
_ENDING_WITHOUT_PEER = _WORKING | {PauseReason.TIME_SLICE, PauseReason.QUOTA}
"""Pauses that end although the socket is closed."""


class Connection(asyncio.BufferedProtocol):
    """Kafka's framing on one accepted socket."""

    __slots__ = (
        "_abandon_callbacks",
        "_batch",
        "_buffers",
        "_disconnect_callbacks",
        "_has_peer_ended",
        "_holds_response",
        "_is_draining",
        "_is_starting",
        "_kept",
        "_kept_bytes",
        "_mono_s",
        "_on_close",
        "_on_open",
        "_paused_reading",
        "_pending",
        "_pipeline",
        "_request_memory",
        "_response_memory",
        "_session_end",
        "_unsent",
        "_unsent_bytes",
        "_was_active",
        "client_host",
        "client_port",
        "frame_bytes_max",
        "gathered",
        "has_ended",
        "identity",
        "last_active_ms",
        "login",
        "pause_reasons",
        "repeated",
        "session",
        "transport",
    )
    transport: asyncio.Transport

    def __init__(
        self,
        pipeline: Pipeline,
        buffers: ReceiveBuffers,
        batch: "LoopBatch[Connection]",
        *,
        clock: Clock,
        request_memory: RequestMemory,
        response_memory: ResponseMemory,
        identity: int,
        frame_bytes_max: int,
        on_close: "Callable[[Connection], None]",
        on_open: "Callable[[Connection], None] | None" = None,
    ) -> None:
        self._pipeline = pipeline
        self._buffers, self._batch = buffers, batch
        self._mono_s = clock.mono_s
        self._request_memory, self._response_memory = request_memory, response_memory
        self._holds_response = False
        """Whether `_response_memory` counts a large response of this connection."""
        self.frame_bytes_max = frame_bytes_max
        self._on_close, self._on_open = on_close, on_open
        self._pending: deque[_PendingResponse] = deque()
        """Responses that are not ready, and those that wait for them, in request order."""
        self._unsent: list[Bytes] = []
        """Responses that are written by the next `flush`."""
        self._unsent_bytes = 0
        self._kept: memoryview | None = None
        """A buffer with an incomplete frame, or with requests that may not start yet."""
        self._kept_bytes = 0
        self._is_starting = False
        """Whether requests are being started, so that their responses are written afterwards."""
        self._paused_reading = False
        self._has_peer_ended = False
        self._is_draining = False
        """Whether the socket is closed, but produce requests are still served."""
        self.has_ended = False
        """Whether the socket is closed, and work for the remaining requests may be dropped."""
        self.pause_reasons: set[PauseReason] = set()
        self._abandon_callbacks: list[Callable[[], None]] = []
        self._disconnect_callbacks: tuple[Callable[[Connection], None], ...] = ()
        self._was_active = True
        self.identity = identity
        self.repeated: Repeated | None = None
        self.gathered: memoryview | None = None
        """Requests that are started when the `LoopBatch` ends."""
        self.client_host, self.client_port = "", 0
        self.session = Session(ANONYMOUS, "")
        self.login: SaslLogin | None = None
        """The login by SASL. None on listeners without."""
        self._session_end: Deadline | None = None
        self.last_active_ms = 0

    # --- callbacks of asyncio -------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast("asyncio.Transport", transport)  # uvloop's transport does not inherit it
        peer = transport.get_extra_info("peername")
        if peer:
            self.client_host, self.client_port = java_text(peer[0]), peer[1]
        try:
            self._pipeline.open_session(self)
        except Exception as fault:  # noqa: BLE001  an odd certificate costs one connection, not the node
            self.fail(fault)
        if self._on_open is not None:
            self._on_open(self)

    def get_buffer(self, sizehint: int) -> memoryview:
        if self.gathered is not None:
            self._batch.end()  # the request of an earlier read must start first
        kept = self._kept
        if kept is None:
            return self._buffers.shared
        if self._kept_bytes == len(kept):
            kept = self._kept = self._buffers.hold(kept, SIZE_BYTES + _SIZE(kept)[0])
        return kept[self._kept_bytes :]

    def buffer_updated(self, nbytes: int) -> None:
        is_alone = self._batch.last_read is self and not self._batch.members
        self._batch.last_read = self
        if not is_alone and nbytes <= _GATHERED_BYTES_MAX and self._may_gather():
            self.gathered = memoryview(bytearray(self._buffers.shared[:nbytes]))
            return self._batch.add(self)
        self._is_starting = True
        if self._kept is None:
            self._start_requests(self._buffers.shared[:nbytes])
        else:
            self._kept_bytes += nbytes
            self._start_kept_requests()
        self._is_starting = False
        return self.flush() if is_alone else self._batch.add(self)

    def pause_writing(self) -> None:
        self.pause(PauseReason.SLOW_READER)

    def resume_writing(self) -> None:
        self.resume(PauseReason.SLOW_READER)

    def eof_received(self) -> bool:
        self._has_peer_ended = True
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_draining = True
        self._end_if_drained()

    def _has_produce_requests(self) -> bool:
        """Return whether a produce request is in progress, or is complete and will start."""
        if PauseReason.ENDING in self.pause_reasons or (self._pending and not self._pending[-1].overlaps):
            return False
        if self.pause_reasons & _WORKING:
            return True
        if self._kept is None or not self._has_peer_ended or self.pause_reasons - _ENDING_WITHOUT_PEER:
            return False
        kept = self._kept[: self._kept_bytes]
        return _is_produce(kept, 0) and len(kept) >= SIZE_BYTES + _SIZE(kept)[0]

    def _end_if_drained(self) -> None:
        if self._is_starting or self._has_produce_requests():
            return
        self._is_draining, self.has_ended = False, True
        for response in self._pending:
            response.abandon()
        self._pending.clear()
        callbacks, self._abandon_callbacks = self._abandon_callbacks, []
        for callback in callbacks:
            callback()
        disconnect_callbacks, self._disconnect_callbacks = self._disconnect_callbacks, ()
        for disconnected in disconnect_callbacks:
            disconnected(self)
        self._kept = self.repeated = self.gathered = None
        self._request_memory.release(self.session, self.transport)
        self._request_memory.release_started(self.session, self.transport)
        self._response_memory.release(self.transport)
        self.limit_session(None)
        self._on_close(self)

    # --- the acceptor and the handlers ----------------------------------------------------------

    def pause(self, reason: PauseReason) -> None:
        """Start no new requests until `resume` is called for each reason. Responses are still written."""
        self.pause_reasons.add(reason)

    def resume(self, reason: PauseReason) -> None:
        """Start requests again, unless there are other reasons to pause."""
        self.pause_reasons.discard(reason)
        if reason in _WORKING and not self.pause_reasons & _WORKING:
            self._request_memory.release_started(self.session, self.transport)
        self._start_waiting_soon()
        self.flush()

    def limit_session(self, end: "Deadline | None") -> None:
        """Replace the time at which the session of this connection ends."""
        if self._session_end is not None:
            self._session_end.cancel()
        self._session_end = end

    def on_abandon(self, callback: Callable[[], None]) -> None:
        """Call `callback` if the peer disconnects before the response to the current request."""
        self._abandon_callbacks.append(callback)

    def on_disconnect(self, callback: "Callable[[Connection], None]") -> None:
        """Call `callback` once when the connection is closed."""
        if callback not in self._disconnect_callbacks:
            self._disconnect_callbacks += (callback,)

    @property
    def held_bytes(self) -> int:
        """Memory of requests that are incomplete or not started yet."""
        return 0 if self._kept is None else len(self._kept)

    def check_activity(self) -> bool:
        """Return whether a request arrived since the last call, or is still pending.

        Pending requests do not count while reading is paused, because the peer may have left unnoticed.
        """
        is_waiting = bool(self._pending) and not self._paused_reading
        active, self._was_active = self._was_active or is_waiting, False
        return active

    # --- requests -------------------------------------------------------------------------------

    def _may_gather(self) -> bool:
        """Return whether the bytes just read may wait until other connections are read."""
        return (
            self.repeated is not None
            and self.repeated.gathers
            and self._kept is None
            and not (self._pending or self._unsent or self.pause_reasons)
        )

    def start_gathered(self) -> None:
        """Start the gathered requests on their own, because they could not be handled with others."""
        data, self.gathered = self.gathered, None
        assert data is not None, "only called when something is gathered"
        self._is_starting = True
        self._start_requests(data)
        self._is_starting = False

    def respond_to_gathered(self, response: ResponseFrame | Deferred[ResponseFrame]) -> None:
        """Send the response to the gathered requests, which were handled together with others."""
        self.gathered, self._was_active = None, True
        if isinstance(response, Deferred):
            self._enqueue_pending(response, overlaps=True)
        elif response is not None:
            self._unsent.append(response)

    def _start_requests(self, data: memoryview) -> None:
        """Start the requests in `data` that are complete and may start. Keep the other bytes."""
        start, end = 0, len(data)
        # Reading the clock would slow the fast paths, so their slice of time starts after the first request.
        ends_s = self._mono_s() + SLICE_S if self.repeated is None else None
        while end - start >= SIZE_BYTES:
            if start:
                ends_s = self._check_slice(ends_s)
            if (self._pending or self.pause_reasons) and not self._may_start(data, start):
                break
            next_start = self._start_request(data, start)
            if next_start == start:
                break
            start, self._was_active = next_start, True
        if (start < end or self._paused_reading) and self._is_serving():
            self._keep(data, start)

    def _is_serving(self) -> bool:
        """Return False if this node has closed the socket, or the connection has ended."""
        return not self.transport.is_closing() or (self._has_peer_ended and not self.has_ended)

    def _check_slice(self, ends_s: float | None) -> float:
        """Pause until the next iteration if the slice of time has ended. Return its end."""
        now_s = self._mono_s()
        if ends_s is None:
            return now_s + SLICE_S
        if now_s > ends_s:
            self.pause(PauseReason.TIME_SLICE)
            asyncio.get_running_loop().call_soon(self.resume, PauseReason.TIME_SLICE)
        return ends_s

    def _start_kept_requests(self) -> None:
        kept = self._kept
        assert kept is not None, "only called with a partial frame at hand"
        if self._kept_bytes < SIZE_BYTES:
            return
        size = _SIZE(kept)[0]
        if not 0 <= size <= self.frame_bytes_max:
            self.close_for(f"a frame of {size} bytes")
        elif self._kept_bytes >= SIZE_BYTES + size:
            if size > SMALL_BYTES_MAX:
                self._request_memory.release(self.session, self.transport)
            filled, self._kept_bytes, self._kept = self._kept_bytes, 0, None
            self._start_requests(kept[:filled])
            if self._kept is None:
                self._buffers.give_back(kept)
        elif size > SMALL_BYTES_MAX:
            self._await_large_frame(kept[: self._kept_bytes])

    def _keep(self, data: memoryview, start: int) -> None:
        """Keep the bytes from `start` on: an incomplete frame, or requests that may not start yet."""
        rest = len(data) - start
        if rest == 0:
            self._resume_reading()
            return
        size = _SIZE(data, start)[0] if rest >= SIZE_BYTES else 0
        if not 0 <= size <= self.frame_bytes_max:
            self.close_for(f"a frame of {size} bytes")
            return
        frame_bytes = SIZE_BYTES + size
        self._kept, self._kept_bytes = self._buffers.hold(data[start:], frame_bytes), rest
        if rest >= frame_bytes:
            self._pause_reading()
        elif size > SMALL_BYTES_MAX:
            self._await_large_frame(data[start:])
        else:
            self._resume_reading()

    def _await_large_frame(self, received: memoryview) -> None:
        """Read the rest of a large frame only if it can start then, and if its client has memory left."""
        if not self.transport.is_closing() and self._may_start(received, 0):
            self._resume_reading()
            self._request_memory.hold(self.session, self.transport, len(received))
        else:
            self._request_memory.release(self.session, self.transport)
            self._pause_reading()

    def _may_start(self, data: memoryview, start: int) -> bool:
        if self.pause_reasons:
            return False
        self._collect_ready()  # a request may have completed earlier ones
        if not self._pending:
            return True
        return _is_produce(data, start) and self._pending[-1].overlaps and len(self._pending) < _PENDING_MAX

    def _start_request(self, data: memoryview, start: int) -> int:
        """Start the request at `start` and all repeats after it. Return the position of the next request.

        Return `start` if the request is incomplete, or the connection is closed because of it.
        """
        next_start, response = start, None
        try:
            if self.repeated is not None:
                next_start, response = self.repeated.handle(data, start)
            if next_start == start:
                next_start, response = self._start_any(data, start)
        except Exception as fault:  # noqa: BLE001  a bug costs one connection, not the node
            self.fail(fault)
        if isinstance(response, Deferred):
            if self.pause_reasons and self.pause_reasons & _WORKING:
                self._request_memory.hold_started(self.session, self.transport, next_start - start)
            self._enqueue_pending(response, overlaps=_is_produce(data, start))
        elif self._pending:
            if response is not None:
                self._pending.append(_PendingResponse.completed(response))
        elif response is not None:
            self._unsent.append(response)
            self._unsent_bytes += len(response)
            if self._unsent_bytes > _UNSENT_BYTES_MAX:
                self._hold_response(self._unsent_bytes)
                self.flush()
        return next_start

    def _start_any(self, data: memoryview, start: int) -> tuple[int, ResponseFrame | Deferred[ResponseFrame]]:
        """Start the request at `start` on the general path."""
        frame_at = start + SIZE_BYTES
        end = frame_at + _SIZE(data, start)[0]
        if not frame_at <= end <= len(data) or end - frame_at > self.frame_bytes_max:
            return start, None
        return end, self._pipeline.accept(data[frame_at:end], self)

    def _enqueue_pending(self, deferred: Deferred[ResponseFrame], *, overlaps: bool) -> None:
        response = _PendingResponse(deferred, overlaps=overlaps)
        self._pending.append(response)
        deferred.read(partial(self._on_settled, response), self.fail)

    # --- responses ------------------------------------------------------------------------------

    def _on_settled(self, response: "_PendingResponse", frame: ResponseFrame) -> None:
        response.ready, response.frame = True, frame
        if frame is not None and len(frame) > _UNSENT_BYTES_MAX:
            self._hold_response(len(frame))
        if not self._is_starting and response is self._pending[0]:
            # Not written immediately: a commit completes many requests, whose responses are sent together.
            self._batch.add(self)
            self._start_waiting_soon()

    def _hold_response(self, size: int) -> None:
        self._holds_response = True
        self._response_memory.hold(self.transport, size)

    def _collect_ready(self) -> None:
        responses = self._pending
        while responses and responses[0].ready:
            response = responses.popleft().frame
            if response is not None:
                self._unsent.append(response)
        if not responses and self._abandon_callbacks:
            self._abandon_callbacks.clear()

    def flush(self) -> None:
        """Write all responses that are ready, with one system call."""
        if self._pending or self._abandon_callbacks:
            self._collect_ready()
        if self._is_draining:
            self._unsent, self._unsent_bytes = [], 0
            self._end_if_drained()
            return
        if out := self._unsent:
            self._unsent, self._unsent_bytes = [], 0
            if self.transport.is_closing():
                return
            if len(out) == 1:
                self.transport.write(out[0])
            elif sum(map(len, out)) < 65_536:
                self.transport.write(b"".join(out))
            else:
                self.transport.writelines(out)
        if self._holds_response and PauseReason.SLOW_READER not in self.pause_reasons:
            self._holds_response = False
            self._response_memory.release(self.transport)
        if self.pause_reasons and PauseReason.ENDING in self.pause_reasons and not self._pending:
            self.transport.close()

    def _start_waiting_soon(self) -> None:
        """Start requests that had to wait, in the next iteration of the event loop."""
        if self._kept is not None and not self.pause_reasons:
            asyncio.get_running_loop().call_soon(self._start_waiting)

    def _start_waiting(self) -> None:
        if self._kept is None or not self._is_serving() or self._is_starting:
            return
        self._is_starting = True
        self._start_kept_requests()
        self._is_starting = False
        self.flush()

    def _pause_reading(self) -> None:
        if not self._paused_reading and not self.transport.is_closing():
            self._paused_reading = True
            self.transport.pause_reading()

    def _resume_reading(self) -> None:
        if self._paused_reading and not self.transport.is_closing():
            self._paused_reading = False
            self.transport.resume_reading()

    def fail(self, fault: Exception) -> None:
        """Disconnect the peer because its request raised `fault`. The peer can't know the outcome."""
        self.gathered = None
        if isinstance(fault, ProtocolError | UnsupportedVersion):
            self._pipeline.log_protocol_error(self, str(fault))
        else:
            self._pipeline.log_fault(self, fault)
        self.close()

    def close(self) -> None:
        """Write the responses that are ready, and serve no more requests."""
        self.pause(PauseReason.ENDING)
        self.flush()
        if not self.transport.is_closing():
            self.transport.close()

    def close_after_responses(self) -> None:
        """Start no more requests, and close the connection when all pending responses are written."""
        self.pause(PauseReason.ENDING)

    def close_for(self, reason: str) -> None:
        """Disconnect the peer because it broke the protocol. Earlier responses are still written."""
        self.fail(ProtocolError(reason))


def _is_produce(data: memoryview, start: int) -> bool:
    return len(data) - start >= SIZE_BYTES + 2 and _API_KEY(data, start + SIZE_BYTES)[0] == _PRODUCE


class _PendingResponse:
    """A response that is pending, or waits for earlier ones."""

    __slots__ = ("_deferred", "frame", "overlaps", "ready")

    def __init__(self, deferred: Deferred[ResponseFrame] | None, *, overlaps: bool) -> None:
        self._deferred = deferred
        self.overlaps = overlaps
        self.ready = False
        self.frame: ResponseFrame = None

    @classmethod
    def completed(cls, frame: ResponseFrame) -> "_PendingResponse":
        response = cls(None, overlaps=True)
        response.ready, response.frame = True, frame
        return response

    def abandon(self) -> None:
        if self._deferred is not None:
            self._deferred.abandon()
