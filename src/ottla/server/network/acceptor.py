"""Binds the listeners, accepts connections, and closes connections that stay idle for too long."""

import asyncio
import math
import ssl
from collections import OrderedDict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final

from ottla.net.listening import bind_hosts, stop_listening
from ottla.server.core.quotas.rate import Windows
from ottla.server.network.admission import Admission
from ottla.server.network.authentication_memory import (
    CONNECTION_BYTES,
    TLS_READ_AHEAD_BYTES,
    AuthenticationMemory,
)
from ottla.server.network.connection import Connection
from ottla.server.network.connection_handlers import Pipeline
from ottla.server.network.connection_limits import ConnectionLimits
from ottla.server.network.connection_rates import ConnectionRates
from ottla.server.network.connection_resources import ConnectionResources
from ottla.server.network.listener import Listener
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.network.socket_limit import SocketLimit
from ottla.server.network.tls_listener import TlsListener
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.response_memory import ResponseMemory

CONTROLLER_CONNECTIONS_MIN: Final = 100
"""The lowest per-address connection limit that applies to controller listeners.

This minimum prevents a limit that is meant for clients from breaking the quorum.
"""


class Acceptor:
    """Owns a node's listeners and tracks their open connections."""

    def __init__(
        self,
        clock: Clock,
        deadlines: Deadlines,
        tasks: Tasks,
        windows: Windows,
        *,
        response_memory: ResponseMemory,
        start_together: Callable[[Sequence[Connection]], None],
        idle_max_ms: int,
        frame_bytes_max: int,
        sockets_max: int,
        backlog: int,
    ) -> None:
        self._clock = clock
        self._deadlines = deadlines
        self._tasks = tasks
        self._idle_max_ms = idle_max_ms
        self._frame_bytes_max = frame_bytes_max

        # The event loop may accept an entire backlog before we get a chance to reject any of those sockets.
        self._backlog = min(backlog, max(1, sockets_max // 16))
        self._shared = ConnectionResources(clock, deadlines, response_memory, start_together)
        self._sockets = SocketLimit(sockets_max, clock)
        self._authentication_memory = AuthenticationMemory(clock)

        self.limits = ConnectionLimits()
        """The connection limits for clients."""
        self._controller_limits = ConnectionLimits()
        """Separate limits for controller listeners, so that a broker's clients can't crowd out connections to
        the controller."""
        self.inter_broker_listener: str | None = None
        """The inter-broker listener's name, or None if that listener is also the only one that clients can
        use."""
        self.rates = ConnectionRates(windows)

        self._connections: OrderedDict[int, Connection] = OrderedDict()
        self.by_listener: dict[str, set[Connection]] = {}
        """The open connections, keyed by listener name."""
        self._clients: dict[Connection, None] = {}
        self._servers: dict[asyncio.AbstractServer | TlsListener, Listener] = {}
        self._accepted = 0
        self._closed = False
        self.refuses_clients = False
        self._sweep: Deadline | None = None

    def __len__(self) -> int:
        return len(self._connections)

    @property
    def held_bytes(self) -> int:
        """The memory held by all requests that are incomplete or haven't started yet."""
        return sum(connection.held_bytes for connection in self._connections.values())

    async def listen(
        self, listener: Listener, pipeline: Pipeline, tls: Callable[[], ssl.SSLContext] | None = None
    ) -> int:
        """Bind the listener and return its port. `pipeline` handles the requests. Raises OSError.

        `tls` is called to get the TLS context for each new connection. Pass None for an unencrypted listener.
        """
        self.by_listener.setdefault(listener.name, set())
        on_open = partial(self._on_open, listener, pipeline)
        create = partial(self._accept, pipeline, on_open)
        if self._sweep is None and self._idle_max_ms >= 0:
            self._sweep = self._deadlines.after(self._idle_max_ms, self._close_idle)

        if tls is not None:
            admission = Admission(self.limits, self.rates, self._clock) if listener.kind == "broker" else None
            encrypted = TlsListener(
                create,
                tls,
                log_failure=pipeline.log_failed_handshake,
                tasks=self._tasks,
                sockets=self._sockets,
                memory=self._authentication_memory,
                handshake_s=self._idle_max_ms / 1_000 if self._idle_max_ms > 0 else math.inf,
                admission=admission,
            )
            self._servers[encrypted] = listener
            return encrypted.listen(listener.host, listener.port, self._backlog)

        server = await asyncio.get_running_loop().create_server(
            create, bind_hosts(listener.host), listener.port, backlog=self._backlog
        )
        self._servers[server] = listener
        sockets = getattr(server, "sockets", None)
        return sockets[0].getsockname()[1] if sockets else listener.port

    def limit(self, all_max: int, per_address_max: int, by_address_max: Mapping[str, int]) -> None:
        """Set `max.connections`, `max.connections.per.ip` and its overrides."""
        self.limits.configure(all_max, per_address_max, by_address_max)
        self._controller_limits.configure(
            self._controller_limits.all_max,
            max(per_address_max, CONTROLLER_CONNECTIONS_MIN),
            {address: max(count, CONTROLLER_CONNECTIONS_MIN) for address, count in by_address_max.items()},
        )

    def reset_fast_paths(self) -> None:
        """Reset every connection's fast path, so that its next request takes the general path."""
        for connection in self._connections.values():
            connection.repeated = None

    @contextmanager
    def reject_clients(self) -> Iterator[None]:
        """Close all client connections to the broker, and reject new ones until the block exits."""
        self.refuses_clients = True
        for connection in list(self._clients):
            connection.abort()
        try:
            yield
        finally:
            self.refuses_clients = False

    async def close_clients(self) -> None:
        """Stop serving clients, but still write any responses that are ready."""
        await _close([server for server, listener in self._servers.items() if listener.kind == "broker"])
        for connection in list(self._clients):
            connection.close()

    async def close(self) -> None:
        """Close the listeners and all connections, and wait until their sockets are closed."""
        self._closed = True
        await _close(list(self._servers))

        for connection in list(self._connections.values()):
            connection.close()
        if self._sweep is not None:
            self._sweep.cancel()

        await asyncio.sleep(0)  # let the transports flush what they can without blocking
        for connection in list(self._connections.values()):
            connection.transport.abort()
        await asyncio.sleep(0)  # an aborted transport closes its socket in the next iteration

    def drop(self) -> None:
        """Simulate a process crash by forgetting all connections without notifying their peers."""
        self._closed = True
        for server in self._servers:
            server.close()
        self._connections.clear()

    def _accept(self, pipeline: Pipeline, on_open: Callable[[Connection], None]) -> Connection:
        self._accepted += 1
        return Connection(
            pipeline,
            self._shared,
            identity=self._accepted,
            frame_bytes_max=self._frame_bytes_max,
            on_open=on_open,
            on_close=self._forget,
        )

    def _on_open(self, listener: Listener, pipeline: Pipeline, connection: Connection) -> None:
        connection.last_active_ms = self._clock.mono_ms()
        self._connections[connection.identity] = connection
        self.by_listener[listener.name].add(connection)

        if self._closed or (self.refuses_clients and listener.kind == "broker"):
            connection.transport.abort()
            return

        is_for_controller = listener.kind == "controller"
        evict = partial(_evict, pipeline, connection)
        if not self._sockets.add(connection, evict, is_for_controller=is_for_controller):
            connection.transport.abort()
            return

        if not pipeline.has_permission(connection):
            self._authentication_memory.add(connection, connection.client_host, CONNECTION_BYTES, evict)
            connection.count_memory = partial(self._count_memory, pipeline, connection)

        if not is_for_controller:
            self._on_client_open(listener, connection)
        elif (address_max := self._controller_limits.add(connection)) is not None:
            self._reject(connection, address_max)

    def _reject(self, connection: Connection, address_max: int) -> None:
        self.limits.log_refusal(connection.client_host, address_max, self._clock.now())
        connection.transport.abort()

    def _count_memory(self, pipeline: Pipeline, connection: Connection, read_bytes: int) -> None:
        if connection.must_authenticate:
            self._authentication_memory.grow(connection, read_bytes, connection.held_bytes)
        elif pipeline.has_permission(connection):
            self._authentication_memory.remove(connection)
            connection.count_memory = None
        else:  # `RequestMemory` tracks this client's requests, but not the bytes that TLS reads ahead
            reads_ahead = connection.held_bytes and connection.transport.get_extra_info("sslcontext")
            self._authentication_memory.grow(connection, 0, TLS_READ_AHEAD_BYTES if reads_ahead else 0)

    def _on_client_open(self, listener: Listener, connection: Connection) -> None:
        self._clients[connection] = None
        address_max = self.limits.add(connection, is_inter_broker=listener.name == self.inter_broker_listener)
        if address_max is not None:
            self._reject(connection, address_max)
            return

        if connection.transport.get_extra_info("ssl_object") is not None:
            return  # already counted before the handshake
        delay = self.rates.add(connection.client_host, connection.last_active_ms)
        if delay.ms:
            connection.pause(PauseReason.CONNECTION_RATE)
            after_delay = (
                connection.transport.abort if delay.is_refused else partial(self._resume, connection)
            )
            self._deadlines.after(delay.ms, after_delay)

    def _resume(self, connection: Connection) -> None:
        connection.resume(PauseReason.CONNECTION_RATE)

    def _forget(self, connection: Connection) -> None:
        self._connections.pop(connection.identity, None)
        self._clients.pop(connection, None)
        for connections in self.by_listener.values():
            connections.discard(connection)
        self.limits.remove(connection)
        self._controller_limits.remove(connection)
        self._sockets.remove(connection)
        self._authentication_memory.remove(connection)

    def _close_idle(self) -> None:
        """Close the connections that have been idle for `connections.max.idle.ms`."""
        now_ms = self._clock.mono_ms()
        for connection in list(self._connections.values()):
            if connection.check_activity():
                connection.last_active_ms = now_ms
            elif now_ms - connection.last_active_ms >= self._idle_max_ms:
                connection.abort()  # `close` would wait until the peer has read all responses
        self._sweep = self._deadlines.after(max(1_000, self._idle_max_ms // 4), self._close_idle)


def _evict(pipeline: Pipeline, connection: Connection) -> bool:
    """Close the connection unless its client is authorized. Return whether it was closed."""
    if pipeline.has_permission(connection):
        return False
    connection.abort()
    return True


async def _close(servers: list[asyncio.AbstractServer | TlsListener]) -> None:
    for server in servers:
        if isinstance(server, asyncio.Server):
            await stop_listening(server)
        else:
            server.close()
