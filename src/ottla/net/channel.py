"""An asyncio connection to one node, which connects, authenticates and sends requests."""

import asyncio
import contextlib
import math
import ssl
from collections.abc import Callable
from typing import Any, cast

from ottla.host.system_calls import has_hung_up
from ottla.net.connection import OPENED, REOPEN, ClientConnection
from ottla.net.connection_security import PLAINTEXT, Security, authentication_failed
from ottla.net.resolver import resolve
from ottla.protocol.errors import KafkaError
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion

_SHARE_OF_LIFETIME = 0.85
"""The fraction of a session's lifetime after which the client re-authenticates, as in Kafka's clients."""
_OVERDUE_S = 3.0
_ARRIVING_BYTES = 16 * 1024
"""The receive buffer's size. If a response is longer, the rest of it is received directly into a dedicated
buffer."""


class Disconnected(KafkaError):
    """The connection failed or closed before a response arrived. The request may have been handled."""


class ResponseTimedOut(Disconnected):
    """The node did not respond in time."""


class Unreachable(Disconnected):
    """The node isn't accepting connections."""


class Traffic:
    """Traffic totals for one or more channels. One-way requests aren't counted."""

    def __init__(self) -> None:
        self.requests = self.responses = self.sent_bytes = self.received_bytes = 0
        self.connections = 0


class Channel(asyncio.BufferedProtocol):
    """A connection to `host:port`. Requests are sent in the order in which they are made."""

    def __init__(
        self,
        host: str,
        port: int,
        client_id: str,
        on_close: Callable[[], None] | None = None,
        security: Security = PLAINTEXT,
    ) -> None:
        self.host = host
        self.port = port
        self._security = security
        self.connection = ClientConnection(client_id)
        self._on_close = on_close
        self._transport: asyncio.Transport | None = None
        self._ended = asyncio.Event()
        self._opened: asyncio.Future[None] | None = None
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._timers: dict[asyncio.Future[Any], asyncio.TimerHandle] = {}
        """A timer for each `request` call. The timer fires once when the response is overdue, and again when
        the request times out."""
        self._last_token = 0
        self._arriving = memoryview(bytearray(_ARRIVING_BYTES))
        self.closed = self._is_retired = False
        self.on_response: Callable[[float], None] | None = None
        """Called with each request's round-trip time in ms."""
        self.on_overdue: Callable[[asyncio.Future[Any]], None] | None = None
        """Called with a request's future once it has waited three seconds for a response."""
        self.traffic: Traffic | None = None
        """If set, the channel adds its subsequent traffic to these totals."""
        self.valid_until_s = math.inf
        """The time at which this connection must re-authenticate or be replaced, because its session is
        expiring (KIP-368)."""

    async def open(self, timeout_s: float = 30.0) -> None:
        """Connect, find out which API versions the node supports, and authenticate.

        Raises Disconnected or AuthenticationFailed.
        """
        loop = asyncio.get_running_loop()
        self._opened = loop.create_future()
        # Retrieve any error. Otherwise asyncio would log the error if nothing awaits the future, which
        # happens after a timeout, for example.
        self._opened.add_done_callback(lambda opened: opened.cancelled() or opened.exception())

        try:
            async with asyncio.timeout(timeout_s):
                await self._connect(loop, timeout_s)
                await self._opened
                await self._authenticate()
        except BaseException as error:
            self.abort()  # even if the caller was cancelled
            if isinstance(error, ssl.SSLCertVerificationError):
                text = f"The certificate of {self.host}:{self.port} is not trusted: {error.verify_message}"
                raise authentication_failed(text) from error
            if not isinstance(error, OSError | ValueError):  # ValueError: an invalid host name
                raise

            kind = ResponseTimedOut if isinstance(error, TimeoutError) else Unreachable
            reason = str(error) or f"no response within {timeout_s:g} s"
            raise kind(f"Connection to {self.host}:{self.port} could not be established: {reason}") from error

    async def _connect(self, loop: asyncio.AbstractEventLoop, timeout_s: float) -> None:
        """Try the host's addresses in order until one accepts the connection. Raises OSError.

        Each address gets an equal share of `timeout_s`, so that the others are still tried if one never
        responds.
        """
        addresses = await resolve(self.host)
        for address in addresses[:-1]:
            with contextlib.suppress(OSError):
                async with asyncio.timeout(timeout_s / len(addresses)):
                    await self._connect_to(loop, address)
                return
        await self._connect_to(loop, addresses[-1])

    async def _connect_to(self, loop: asyncio.AbstractEventLoop, address: str) -> None:
        if self._security.tls is None:
            await loop.create_connection(lambda: self, address, self.port)
        else:
            await loop.create_connection(
                lambda: self, address, self.port, ssl=self._security.tls(), server_hostname=self.host
            )

    @property
    def needs_reauthentication(self) -> bool:
        """Whether the caller must call `reauthenticate` before the next request."""
        return not self.closed and asyncio.get_running_loop().time() >= self.valid_until_s

    async def reauthenticate(self, timeout_s: float) -> None:
        """Re-authenticate once pending responses have arrived. The caller must not send in the meantime.

        A failure closes the connection. If the problem persists, the error is raised when the next connection
        is opened.
        """
        if self._waiting:
            await asyncio.wait(self._waiting.values())

        try:
            with contextlib.suppress(KafkaError, OSError, ValueError):
                async with asyncio.timeout(timeout_s):
                    await self._authenticate()
        finally:
            if self.needs_reauthentication:
                self.close()

    async def _authenticate(self) -> None:
        if self._security.authenticate is None:
            return

        from ottla.net.sasl_handshake import authenticate

        mechanism = await asyncio.to_thread(self._security.authenticate, self.host)
        lifetime_s = await authenticate(self.request, mechanism) / 1000 or math.inf
        self.valid_until_s = asyncio.get_running_loop().time() + _SHARE_OF_LIFETIME * lifetime_s

    async def request(self, request: Message, *, version: int | None = None, timeout_s: float = 30.0) -> Any:
        """Send a request and return the response. Raises Disconnected or UnsupportedVersion.

        A timeout closes the connection even if the caller was cancelled, because later responses can't
        overtake the missing one.
        """
        loop = asyncio.get_running_loop()
        sent_s = loop.time()
        future = self.send(request, version=version)

        if timeout_s > _OVERDUE_S:
            timer = loop.call_later(_OVERDUE_S, self._report_overdue, future, sent_s, timeout_s)
        else:
            timer = loop.call_later(timeout_s, self._give_up, future, timeout_s)
        self._timers[future] = timer

        response = await future
        if self.on_response is not None:
            self.on_response((loop.time() - sent_s) * 1000)
        return response

    def send(self, request: Message, *, version: int | None = None) -> "asyncio.Future[Any]":
        """Send a request, and return a future that resolves to the response or raises Disconnected."""
        if self._transport is None or self.closed:
            raise Disconnected(f"Not connected to {self.host}:{self.port}")

        self._last_token += 1
        frame = self.connection.request(request, self._last_token, version)
        future = self._waiting[self._last_token] = asyncio.get_running_loop().create_future()
        self._transport.write(frame)

        if self.traffic is not None:
            self.traffic.requests += 1
            self.traffic.sent_bytes += len(frame)
        return future

    def send_oneway(self, request: Message, *, version: int | None = None) -> None:
        """Send a request that has no response, which means Produce with acks=0.

        Raises Disconnected or UnsupportedVersion.
        """
        if self._transport is None or self.closed:
            raise Disconnected(f"Not connected to {self.host}:{self.port}")
        self._transport.write(self.connection.request(request, None, version))
        self.connection.expect_no_response()

    @property
    def is_broken(self) -> bool:
        """Whether the connection has closed, even if only the kernel has noticed so far."""
        if self._transport is None or self.closed:
            return self._transport is not None
        socket = self._transport.get_extra_info("socket")
        return socket is not None and has_hung_up(socket.fileno())

    def retire(self) -> None:
        """Close the connection once the last pending response has arrived."""
        self._is_retired = True
        if not self._waiting:
            self.close()

    def close(self) -> None:
        """Start closing the connection.

        You must also call `wait_closed` or `abort` before the event loop stops.
        """
        if self._transport is not None and not self.closed:  # asyncio can't abort TLS after a double close
            self._transport.close()
        self.closed = True

    def abort(self) -> None:
        """Close without waiting for the node.

        With TLS, `close` waits until the node confirms the shutdown.
        """
        self.closed = True
        if self._transport is not None:
            self._transport.abort()

    @property
    def has_ended(self) -> bool:
        """Whether the socket has been released. After `close`, the release may have to wait for the node."""
        return self._ended.is_set()

    async def wait_closed(self) -> None:
        """After `close`, wait until all data has been sent and the connection is fully closed."""
        if self._transport is not None:
            await self._ended.wait()

    # --- methods of asyncio.BufferedProtocol ----------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)  # uvloop's transport is not a subclass
        if self.traffic is not None:
            self.traffic.connections += 1
        self._transport.write(self.connection.encode_api_versions_request())

    def get_buffer(self, sizehint: int) -> memoryview:
        missing = self.connection.partial_frame
        return self._arriving if missing is None else missing

    def buffer_updated(self, nbytes: int) -> None:
        try:
            if self.connection.partial_frame is None:
                received = self.connection.receive(self._arriving[:nbytes])
            else:
                received = self.connection.fill_partial_frame(nbytes)
        except (ProtocolError, UnsupportedVersion) as error:
            self._fail_pending(Disconnected(f"{self.host}:{self.port} sent an invalid response: {error}"))
            return

        if self.traffic is not None:
            self.traffic.responses += len(received)
            self.traffic.received_bytes += nbytes

        for token, response in received:
            if token is OPENED:
                self._finish_opening(None)
            elif token is REOPEN:
                assert self._transport is not None, "data came from a transport"
                self._transport.write(self.connection.encode_api_versions_request(response))
            else:
                assert isinstance(token, int), "our own tokens are numbers"
                future = self._waiting.pop(token)
                if timer := self._timers.pop(future, None):
                    timer.cancel()
                if not future.done():
                    future.set_result(response)
                if self._is_retired:
                    self.retire()

    def connection_lost(self, exc: Exception | None) -> None:
        if self.traffic is not None and self._transport is not None:
            self.traffic.connections -= 1
        self._ended.set()
        self._fail_pending(Disconnected(f"{self.host}:{self.port} closed the connection"))
        if self._on_close is not None:
            self._on_close()

    def _report_overdue(self, future: "asyncio.Future[Any]", sent_s: float, timeout_s: float) -> None:
        loop = asyncio.get_running_loop()
        self._timers[future] = loop.call_at(sent_s + timeout_s, self._give_up, future, timeout_s)
        if self.on_overdue is not None:
            self.on_overdue(future)

    def _give_up(self, future: "asyncio.Future[Any]", timeout_s: float) -> None:
        if not future.done():
            future.set_exception(
                ResponseTimedOut(f"No response from {self.host}:{self.port} within {timeout_s:g} s")
            )
        self.close()

    def _fail_pending(self, error: Disconnected) -> None:
        self.close()
        self._finish_opening(error)

        for timer in self._timers.values():
            timer.cancel()
        self._timers.clear()

        waiting = self._waiting
        self._waiting = {}
        for future in waiting.values():
            if not future.done():
                future.set_exception(error)

    def _finish_opening(self, error: Disconnected | None) -> None:
        if self._opened is None or self._opened.done():
            return
        if error is None:
            self._opened.set_result(None)
        else:
            self._opened.set_exception(error)
