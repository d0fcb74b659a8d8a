"""Sends a node's requests to the active controller, over TCP even within the same process.

This corresponds to Kafka's `NodeToControllerChannelManager`.

If the controller is unreachable or returns NOT_CONTROLLER, the request is retried with a backoff of 2 to 50
ms until it succeeds or times out. A client's request isn't retried if the connection breaks after it was
sent, so that a request that crashed one controller can't crash the next. However, requests don't keep waiting
on a frozen or isolated controller: they are resent as soon as the quorum has elected a successor.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any
from weakref import WeakValueDictionary

from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.net.channel import Channel, Disconnected
from ottla.net.dialer import Dialer
from ottla.protocol.authorization import Session
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import Bytes, Reader
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.tasks import Tasks

_BACKOFF = Backoff(initial_ms=2, max_ms=50)
_LEADER_CHECK_S = 0.25
Address = tuple[str, int]
OnAbandon = Callable[[Callable[[], None]], None]
"""Registers a callback that runs if the client disconnects before receiving its response."""


class ControllerUnreachable(Exception):
    """No active controller responded in time."""


class ControllerChannel:
    """A connection to the active controller.

    Each purpose has its own connection, so that heartbeats never wait behind other requests.
    """

    def __init__(
        self,
        client_id: str,
        listener: str,
        find: Callable[[str], Address | None],
        dialer: Dialer,
        tasks: Tasks,
        entropy: Entropy,
    ) -> None:
        """`find` returns the active controller's address on `listener`, or None if it is unknown."""
        self._client_id = client_id
        self._listener = listener
        self._find = find
        self._dialer = dialer
        self._tasks = tasks
        self._entropy = entropy

        self._channel: Channel | None = None
        self._opening = asyncio.Lock()
        self._client_locks = WeakValueDictionary[Session, asyncio.Lock]()
        """A FIFO lock for each client with forwarded requests."""
        self._unsent: set[Deferred[Bytes | ApiError]] = set()
        """The deferred results of forwarded requests that are still queued."""
        self._last_failure = ""
        """Why the last attempt to reach the controller failed."""
        self.absent_s = 0.0
        """The total backoff time since the last response.

        It grows while no controller is active, but not while the active controller is merely slow.
        """

    async def request(self, request: Message, timeout_s: float, *, is_from_client: bool = False) -> Any:
        """Return the active controller's response. Raises ControllerUnreachable, UnsupportedVersion."""
        failures = 0
        try:
            async with asyncio.timeout(timeout_s):
                while True:
                    response = await self._attempt_request(request, is_from_client=is_from_client)
                    if response is not None:
                        self.absent_s = 0.0
                        return response
                    failures += 1
                    delay_s = _BACKOFF.delay_s(failures, self._entropy)
                    await asyncio.sleep(delay_s)
                    self.absent_s += delay_s
        except TimeoutError as error:
            self.close()  # the connection may have broken silently
            reason = self._last_failure or f"no active controller within {timeout_s:g} s"
            raise ControllerUnreachable(reason) from error

    async def request_on_behalf_of(self, session: Session, request: Message, timeout_s: float) -> Any:
        """Send a request in an Envelope, so that it runs with a client's permissions.

        Returns the response. Raises ControllerUnreachable, or ApiError if the EnvelopeResponse contains an
        error.
        """
        key = request.KEY
        version = request.VERSIONS[1]
        frame = bytearray()
        put_request_header(frame, key, version, 0, self._client_id)
        request.write(frame, version)

        enveloped = await self.request(_envelope(bytes(frame), session), timeout_s, is_from_client=True)
        if enveloped.error_code:
            raise ApiError(ErrorCode(enveloped.error_code))

        _, body_at = read_response_header(enveloped.response_data, response_header_version(key, version))
        return response_class(key).read(Reader(enveloped.response_data, body_at), version)

    def forward(
        self, frame: bytes, session: Session, timeout_s: float, on_abandon: OnAbandon
    ) -> Deferred[Bytes | ApiError]:
        """Send a client's request frame in an Envelope (KIP-590).

        Because the controller handles this connection's requests in order, each client is limited to one
        request in flight. A client's queued requests are dropped if it disconnects.

        The result is the response frame, REQUEST_TIMED_OUT, or the error from the controller's
        EnvelopeResponse.
        """
        deferred: Deferred[Bytes | ApiError] = Deferred()
        task = self._tasks.start_for_client(self._forward(frame, session, timeout_s, deferred), deferred.fail)

        def drop() -> None:
            if deferred in self._unsent:
                task.cancel()

        on_abandon(drop)
        return deferred

    def close(self) -> None:
        if self._channel is not None:
            self._channel.close()

    async def _forward(
        self, frame: bytes, session: Session, timeout_s: float, deferred: Deferred[Bytes | ApiError]
    ) -> None:
        client_lock = self._client_locks.setdefault(session, asyncio.Lock())
        self._unsent.add(deferred)
        try:
            # The timeout of `request` closes the connection. Time spent waiting for the client's FIFO lock
            # must not count towards that timeout.
            async with asyncio.timeout(timeout_s) as waiting, client_lock:
                waiting.reschedule(None)
                self._unsent.remove(deferred)
                response = await self.request(_envelope(frame, session), timeout_s, is_from_client=True)
        except (ControllerUnreachable, TimeoutError):
            deferred.settle(ApiError(ErrorCode.REQUEST_TIMED_OUT))
            return
        finally:
            self._unsent.discard(deferred)

        data = response.response_data
        if response.error_code or data is None:
            deferred.settle(ApiError(ErrorCode(response.error_code or ErrorCode.UNKNOWN_SERVER_ERROR)))
        else:
            deferred.settle(len(data).to_bytes(4, "big") + data)

    async def _attempt_request(self, request: Message, *, is_from_client: bool) -> Any:
        """Send the request once. Return None if it must be retried. Raises ControllerUnreachable."""
        address = self._find(self._listener)
        if address is None:
            return None

        channel = None
        try:
            async with self._until_replaced(address):
                channel = await self._open(address)
                response = await channel.request(request)
        except TimeoutError:
            return None
        except Disconnected as error:
            self._last_failure = str(error)
            if is_from_client and channel is not None and not self._is_replaced(address):
                raise ControllerUnreachable(str(error)) from error
            return None

        self._last_failure = ""
        if getattr(response, "error_code", 0) == ErrorCode.NOT_CONTROLLER:
            if channel is self._channel:
                self._channel = None
            channel.retire()  # its other requests can still complete
            return None
        return response

    def _is_replaced(self, address: Address) -> bool:
        return self._find(self._listener) not in (None, address)

    @asynccontextmanager
    async def _until_replaced(self, address: Address) -> AsyncIterator[None]:
        """Interrupt the block with TimeoutError if the controller at `address` is replaced."""

        async def watch(attempt: asyncio.Timeout) -> None:
            while not self._is_replaced(address):  # noqa: ASYNC110  # few requests outlast one check
                await asyncio.sleep(_LEADER_CHECK_S)
            attempt.reschedule(0)

        async with asyncio.timeout(None) as attempt:
            watcher = self._tasks.start(watch(attempt))
            try:
                yield
            finally:
                watcher.cancel()

    async def _open(self, address: Address) -> Channel:
        async with self._opening:
            channel = self._channel
            if channel is None or channel.is_broken or (channel.host, channel.port) != address:
                self.close()
                channel = self._channel = await self._dialer.connect(
                    self._listener, *address, self._client_id
                )
            return channel


def _envelope(frame: bytes, session: Session) -> Message:
    from ottla.protocol.wire.messages.default_principal_data import DefaultPrincipalData
    from ottla.protocol.wire.messages.envelope_request import EnvelopeRequest

    user = DefaultPrincipalData(
        type=session.principal.type,
        name=session.principal.name,
        token_authenticated=session.is_by_token,
    )
    principal = bytearray(b"\0\0")
    user.write(principal, 0)

    family = socket.AF_INET6 if ":" in session.client_host else socket.AF_INET
    address = socket.inet_pton(family, session.client_host.partition("%")[0])
    return EnvelopeRequest(
        request_data=frame, request_principal=bytes(principal), client_host_address=address
    )
