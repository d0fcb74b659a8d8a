"""An accepted connection, which starts incoming requests and writes their responses in order.

A connection is driven by callbacks rather than asyncio tasks. All the complete frames from one read are
handled in place in the receive buffer, and their responses are sent in a single write. Each kind of waiting
has its own module: `waiting_requests.py`, `waiting_responses.py`, `pause_reasons.py`, and `turns.py` for
requests that are waiting for a time slice.

A producer with acks=0 may disconnect right after sending. A connection therefore outlives its socket until
all of its fully received produce requests have been served (Kafka's `closingChannels`). Until then, the
connection still counts towards every limit (`connection_state.py`).
"""

import asyncio
from collections.abc import Callable
from functools import partial
from struct import Struct
from typing import Final, cast

from ottla.java.inet_address import format_java_address
from ottla.protocol.authorization import ANONYMOUS, Session
from ottla.protocol.wire.primitives import Bytes, ProtocolError, UnsupportedVersion
from ottla.server.core.security.sasl.authenticator import SaslServerAuthenticator
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.connection_handlers import Pipeline, Repeated
from ottla.server.network.connection_resources import ConnectionResources
from ottla.server.network.connection_state import (
    OPEN,
    SERVING,
    SERVING_AFTER_EOF,
    WITHOUT_SOCKET,
    ConnectionState,
)
from ottla.server.network.pause_reasons import ENDING_WITHOUT_PEER, WORKING, PauseReason
from ottla.server.network.receive_buffers import SIZE_BYTES
from ottla.server.network.turns import SLICE_S
from ottla.server.network.waiting_requests import WaitingRequests, frame_size, is_produce
from ottla.server.network.waiting_responses import ResponseFrame, WaitingResponse, WaitingResponses
from ottla.server.runtime.loop.deadlines import Deadline

_SIZE: Final = Struct(">i").unpack_from
_GATHERED_BYTES_MAX: Final = 4 * 1024
"""The largest read whose requests are gathered.

Gathered requests are handled together with other connections' requests. Gathering copies the bytes, so for
larger reads it costs more than it saves.
"""
_UNSENT_BYTES_MAX: Final = 64 * 1024
"""Once this many bytes are unsent, flush before starting the next request, so that a slow reader is
detected."""


class Connection(asyncio.BufferedProtocol):
    """Implements Kafka's request framing on an accepted socket."""

    transport: asyncio.Transport

    def __init__(
        self,
        pipeline: Pipeline,
        shared: ConnectionResources,
        *,
        identity: int,
        frame_bytes_max: int,
        on_close: "Callable[[Connection], None]",
        on_open: "Callable[[Connection], None] | None" = None,
    ) -> None:
        self._pipeline = pipeline
        self._shared = shared
        self._batch = shared.batch
        self._buffers = shared.buffers
        self.identity = identity
        self.frame_bytes_max = frame_bytes_max
        self._on_open = on_open

        self._requests = WaitingRequests(shared.buffers, shared.request_memory)
        self._responses = WaitingResponses()
        self._unsent: list[Bytes] = []
        """Responses that the next `flush` will write."""
        self._unsent_bytes = 0
        self._plain_socket: int | None = None
        """The socket's file descriptor, or None when using TLS or running in the simulator."""
        self._holds_response = False
        """Whether the node's `ResponseMemory` is tracking a large response for this connection."""
        self._is_starting = False
        """Whether the connection is in the middle of starting requests.

        If so, the responses are written after it has finished starting them.
        """

        self._state: ConnectionState = OPEN
        self.pause_reasons: set[PauseReason] = set()
        self._disconnect_callbacks: tuple[Callable[[Connection], None], ...] = (on_close,)
        self._was_active = True
        self.last_active_ms = 0
        self.last_turn_s = 0.0

        self.repeated: Repeated | None = None
        self.gathered: memoryview | None = None
        """Requests that will be started when the `LoopBatch` ends."""

        self.client_host = ""
        self.session = Session(ANONYMOUS, "")
        self.sasl: SaslServerAuthenticator | None = None
        """The SASL authentication state, or None if the listener doesn't use SASL."""
        self.count_memory: Callable[[int], None] | None = None
        """Reports this connection's memory use to `AuthenticationMemory`. None once the client is authorized.

        The argument is the number of bytes just read, or 0 if only waiting requests were started.
        """
        self._session_end: Deadline | None = None

    # --- asyncio callbacks ----------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transport does not inherit from asyncio's.
        self.transport = self._requests.transport = cast("asyncio.Transport", transport)
        if peer := transport.get_extra_info("peername"):
            self.client_host = format_java_address(peer[0])
        if (socket := transport.get_extra_info("socket")) and not transport.get_extra_info("sslcontext"):
            self._plain_socket = socket.fileno()

        try:
            self._pipeline.open_session(self)
        except Exception as fault:  # noqa: BLE001  # a malformed certificate must not crash the node
            self.fail(fault)
        if self._on_open is not None:
            self._on_open(self)

    def get_buffer(self, sizehint: int) -> memoryview:
        if self.gathered is not None:
            self._batch.end()  # the request from an earlier read must start first
        return self._buffers.readable if self._requests.buffer is None else self._requests.free_space()

    def buffer_updated(self, nbytes: int) -> None:
        batch = self._batch
        requests = self._requests
        if self._session_end is not None:
            # After a stall, the event loop reads sockets before it fires timers. Check the deadline here, so
            # that a late timer doesn't keep an expired session alive.
            self._session_end.run_if_due(int(batch.mono_s() * 1000))

        is_alone = batch.last_read is self and not batch.members
        # If the buffer was full, the event loop reads again immediately, and that second read must count
        # against the time budget.
        batch.last_read = self if nbytes < len(self._buffers.readable) else None
        if requests.buffer is None:
            data = self._buffers.shared[:nbytes]
            if not is_alone and nbytes <= _GATHERED_BYTES_MAX and self._may_gather():
                self.gathered = memoryview(bytearray(data))
                return batch.add(self)
        else:
            requests.size += nbytes
            data = requests.data

        if batch.members and batch.is_over_budget():
            self._wait_for_turn(data)
        else:
            self._start_requests(data)

        if self.count_memory is not None:
            self.count_memory(nbytes)
        return self.flush() if is_alone else batch.add(self)

    def pause_writing(self) -> None:
        self.pause(PauseReason.SLOW_READER)

    def resume_writing(self) -> None:
        self.resume(PauseReason.SLOW_READER)

    def eof_received(self) -> bool:
        self._state = self._state.after_eof()
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        if self.transport.get_extra_info("sslcontext"):
            # Break the reference cycle through `get_buffer`, which would keep the TLS buffers alive until the
            # next garbage collection.
            self.transport.set_protocol(asyncio.BufferedProtocol())
        self._state = self._state.after_socket_lost()
        self._end_if_drained()

    # --- called by the acceptor and the handlers ------------------------------------------------

    def pause(self, reason: PauseReason) -> None:
        """Stop starting new requests until `resume` has been called for every reason.

        Responses are still written in the meantime.
        """
        self.pause_reasons.add(reason)

    def resume(self, reason: PauseReason) -> None:
        """Start handling requests again, unless the connection is also paused for another reason."""
        self.pause_reasons.discard(reason)
        if reason in WORKING and not self.pause_reasons & WORKING:
            self._shared.request_memory.release_started(self.session, self.transport)
        self._ask_for_turn()
        self.flush()

    def set_session_deadline(self, end: "Deadline | None") -> None:
        """Set the deadline at which this connection's session expires, replacing any previous one."""
        if self._session_end is not None:
            self._session_end.cancel()
        self._session_end = end

    def on_abandon(self, callback: Callable[[], None]) -> None:
        """Call `callback` if the peer disconnects before the current request has been answered."""
        self._responses.abandon_callbacks.append(callback)

    def on_disconnect(self, callback: "Callable[[Connection], None]") -> None:
        """Register `callback` to be called once, when the connection closes."""
        if callback not in self._disconnect_callbacks:
            self._disconnect_callbacks += (callback,)

    @property
    def is_closed(self) -> bool:
        """Whether the connection has closed, so that work on its remaining requests can be dropped."""
        return self._state is ConnectionState.CLOSED

    @property
    def must_authenticate(self) -> bool:
        """Whether the client has yet to authenticate."""
        return self.sasl is not None and self.sasl.identity is None

    @property
    def held_bytes(self) -> int:
        """The memory held by requests that are incomplete or haven't started yet."""
        return len(self._requests.buffer or b"")

    def idle_socket(self) -> int | None:
        """Return the socket's descriptor if a fetch response can be written to it right now, else None.

        Writing directly can't reorder responses, because requests never start while a fetch is pending, and a
        fetch starts only once all earlier responses are ready.
        """
        transport = self.transport
        if self._unsent or transport.is_closing() or transport.get_write_buffer_size():
            return None
        return self._plain_socket

    def check_activity(self) -> bool:
        """Return whether a request has arrived since the last call, or is still pending.

        Pending requests don't count while reading is paused, because the peer may have disconnected without
        us noticing.
        """
        is_waiting = bool(self._responses) and not self._requests.is_reading_paused
        active = self._was_active or is_waiting
        self._was_active = False
        return active

    # --- requests -------------------------------------------------------------------------------

    def _may_gather(self) -> bool:
        """Return whether the bytes just read can wait until the other connections have been read."""
        is_busy = self._responses or self._unsent or self.pause_reasons or self._state is not OPEN
        return not is_busy and self.repeated is not None and self.repeated.gathers

    def start_gathered(self) -> None:
        """Start the gathered requests on their own, because they could not be handled with others."""
        data = self.gathered
        self.gathered = None
        assert data is not None, "only called when something is gathered"
        if self._batch.is_over_budget():
            self._wait_for_turn(data)
        else:
            self._start_requests(data)

    def respond_to_gathered(self, response: ResponseFrame | Deferred[ResponseFrame]) -> None:
        """Send the response to gathered requests that were handled together with others."""
        self.gathered = None
        self._was_active = True
        if isinstance(response, Deferred):
            self._await_response(response, 0, is_for_produce=True)
        elif response is not None:
            self._unsent.append(response)

    def run_time_slice(self) -> None:
        """Spend one time slice starting the requests that are waiting."""
        if self._requests.buffer is not None and self._is_serving():
            self._start_requests(self._requests.data)
            if self.count_memory is not None:
                self.count_memory(0)
            self.flush()

    def _start_requests(self, data: memoryview) -> None:
        """Start as many complete requests from `data` as are allowed, for at most one time slice.

        Any remaining bytes are kept for later.
        """
        start = 0
        end = len(data)
        is_waiting = self._requests.buffer is not None
        if is_waiting:
            self._requests.release_if_complete(self.session)

        # Reading the clock would slow down the fast paths, so their time slice starts only after the first
        # request.
        ends_s = self._batch.mono_s() + SLICE_S if self.repeated is None else None
        self._is_starting = True
        while end - start >= SIZE_BYTES:
            if (self._responses or self.pause_reasons or self._state is not OPEN) and not self._may_start(
                data, start
            ):
                break
            if start:
                now_s = self._batch.mono_s()
                if ends_s is None:
                    ends_s = now_s + SLICE_S
                elif now_s > ends_s:
                    self._shared.turns.add(self, end - start)
                    break

            next_start = self._start_request(data, start)
            if next_start == start:
                break
            start = next_start
            self._was_active = True

        if start < end or is_waiting:
            self._keep(data, start)
        self._is_starting = False

    def _may_start(self, data: memoryview, start: int) -> bool:
        if self.pause_reasons or self._state not in SERVING:
            return False
        self._responses.move_ready(self._unsent)  # starting a request may have completed earlier ones
        return not self._responses or (self._responses.allow_produce_request and is_produce(data, start))

    def _start_request(self, data: memoryview, start: int) -> int:
        """Start the request at `start`, along with any repeats that follow it.

        Return the position of the next request, or `start` itself if the request is incomplete or caused the
        connection to close.
        """
        next_start = start
        response = None
        try:
            if self.repeated is not None:
                next_start, response = self.repeated.handle(data, start)
            if next_start == start:
                frame_start = start + SIZE_BYTES
                size = _SIZE(data, start)[0]
                if 0 <= size <= self.frame_bytes_max and frame_start + size <= len(data):
                    response = self._pipeline.accept(data[frame_start : frame_start + size], self)
                    next_start = frame_start + size
        except Exception as fault:  # noqa: BLE001  # a bug must not take down the whole node
            self.fail(fault)

        if isinstance(response, Deferred):
            if (frame := response.available) is None:
                self._await_response(response, next_start - start, is_for_produce=is_produce(data, start))
            response = frame

        if response is not None and self._responses:
            self._responses.append(WaitingResponse(None, is_for_produce=True, frame=response))
        elif response is not None:
            self._unsent.append(response)
            self._unsent_bytes += len(response)
            if self._unsent_bytes > _UNSENT_BYTES_MAX:
                self._hold_response(self._unsent_bytes)
                self.flush()
        return next_start

    def _keep(self, data: memoryview, start: int) -> None:
        """Keep the bytes from `start` onwards: an incomplete frame, or requests that can't start yet."""
        size = frame_size(data, start)
        if not self._is_serving():
            self._requests.clear()
        elif 0 <= size <= self.frame_bytes_max:
            self._requests.keep(data, start, self.session, may_start=self._may_start(data, start))
        else:
            self._requests.clear()
            self.close_for_violation(f"a frame of {size} bytes")

    def _wait_for_turn(self, data: memoryview) -> None:
        self._keep(data, 0)
        self._ask_for_turn()

    def _ask_for_turn(self) -> None:
        if self._requests.buffer is not None and not self.pause_reasons and self._state in SERVING:
            self._shared.turns.add(self, self._requests.size)

    # --- responses ------------------------------------------------------------------------------

    def _await_response(self, deferred: Deferred[ResponseFrame], size: int, *, is_for_produce: bool) -> None:
        """Queue a pending response.

        While the node is working on the request, its `size` counts towards the client's request memory.
        """
        if self.pause_reasons and self.pause_reasons & WORKING:
            self._shared.request_memory.hold_started(self.session, self.transport, size)
        response = WaitingResponse(deferred, is_for_produce)
        self._responses.append(response)
        deferred.on_result(partial(self._on_settled, response), self.fail)

    def _on_settled(self, response: WaitingResponse, frame: ResponseFrame) -> None:
        response.deferred = None
        response.frame = frame
        if frame is not None and len(frame) > _UNSENT_BYTES_MAX:
            self._hold_response(len(frame))
        if not self._is_starting and response is self._responses[0]:
            # Don't write yet: one commit can complete many requests, and their responses should go out
            # together.
            self._batch.add(self)
            self._ask_for_turn()

    def _hold_response(self, size: int) -> None:
        self._holds_response = True
        self._shared.response_memory.hold(self.transport, size)

    def flush(self) -> None:
        """Write all the responses that are ready in a single system call."""
        if self._responses or self._responses.abandon_callbacks:
            self._responses.move_ready(self._unsent)

        if self._state is not OPEN and self._state in WITHOUT_SOCKET:
            self._unsent = []
            self._unsent_bytes = 0
            self._end_if_drained()
            return

        if out := self._unsent:
            self._unsent = []
            self._unsent_bytes = 0
            if self.transport.is_closing():
                return
            if len(out) == 1:
                self.transport.write(out[0])
            elif sum(map(len, out)) < _UNSENT_BYTES_MAX:
                self.transport.write(b"".join(out))
            else:
                self.transport.writelines(out)

        if self._holds_response and PauseReason.SLOW_READER not in self.pause_reasons:
            self._holds_response = False
            self._shared.response_memory.release(self.transport)
        if self._state is not OPEN and self._state is ConnectionState.CLOSING and not self._responses:
            self.transport.close()

    # --- closing --------------------------------------------------------------------------------

    def fail(self, fault: Exception) -> None:
        """Disconnect the peer because a request raised `fault`, so the request's outcome is unknown."""
        self.gathered = None
        if isinstance(fault, ProtocolError | UnsupportedVersion):
            self._pipeline.log_protocol_error(self, str(fault))
        else:
            self._pipeline.log_fault(self, fault)
        self.close()

    def close(self) -> None:
        """Write any responses that are ready, and stop serving requests."""
        self._state = self._state.after_close()
        self.flush()
        if not self.transport.is_closing():
            self.transport.close()

    def abort(self) -> None:
        """Close the socket without flushing, and immediately free the memory held by waiting requests."""
        self.transport.abort()
        self._requests.clear()
        if self._state in WITHOUT_SOCKET:
            self._end_if_drained()

    def close_after_responses(self) -> None:
        """Stop starting requests, and close the connection once all pending responses are written."""
        self._state = self._state.after_close()

    def close_for_violation(self, reason: str) -> None:
        """Disconnect the peer for violating the protocol. Earlier responses are still written."""
        self.fail(ProtocolError(reason))

    def _is_serving(self) -> bool:
        """Return False once this node has closed the socket or the connection has finished."""
        return not self.transport.is_closing() or self._state in SERVING_AFTER_EOF

    def _has_produce_requests(self) -> bool:
        """Return whether a produce request is in progress, or has fully arrived and will be started."""
        reasons = self.pause_reasons
        responses = self._responses
        if self._state is ConnectionState.DISCARDING or (responses and not responses[-1].is_for_produce):
            return False
        will_start = self._state is ConnectionState.DRAINING and reasons <= ENDING_WITHOUT_PEER
        return bool(reasons & WORKING) or (will_start and self._requests.has_produce_request)

    def _end_if_drained(self) -> None:
        if self._is_starting or self._has_produce_requests():
            return

        self._state = ConnectionState.CLOSED
        self._responses.abandon()
        self._requests.clear()
        self.repeated = self.gathered = self.count_memory = None
        self._shared.release(self.session, self.transport)
        self.set_session_deadline(None)

        callbacks = self._disconnect_callbacks
        self._disconnect_callbacks = ()
        for callback in reversed(callbacks):
            callback(self)
