"""Accepts TLS connections. A client is handed to its `Connection` only after the handshake."""

import asyncio
import logging
import socket
import ssl
from collections.abc import Callable

from ottla.java.inet_address import format_java_address
from ottla.net.listening import bind_hosts
from ottla.server.network.admission import Admission
from ottla.server.network.authentication_memory import HANDSHAKE_BYTES, AuthenticationMemory
from ottla.server.network.socket_limit import SocketLimit
from ottla.server.runtime.loop.tasks import Tasks

_log = logging.getLogger("kafka.network.Acceptor")
_INVALID_SIGNATURE = 7
"""OpenSSL's error code X509_V_ERR_CERT_SIGNATURE_FAILURE.

It can occur when several certificate authorities share the issuer's name, because OpenSSL tries only one of
them.
"""
_PAUSE_S = 0.1
"""How long to pause after a failed accept, which usually means that the process has too many open files."""


class TlsListener:
    """A TLS listener's sockets. Each connection uses the certificates that are current when it opens."""

    def __init__(
        self,
        create_connection: Callable[[], asyncio.BaseProtocol],
        context: Callable[[], ssl.SSLContext],
        *,
        log_failure: Callable[[str, str], None],
        tasks: Tasks,
        sockets: SocketLimit,
        memory: AuthenticationMemory,
        handshake_s: float,
        admission: Admission | None = None,
    ) -> None:
        """`log_failure` is called with a client's address and the reason its handshake failed.

        `handshake_s` must be generous, because the Java consumer only advances a handshake while the
        application is polling. `admission` is None if the number of connections isn't limited, as on
        controller listeners.
        """
        self._create_connection = create_connection
        self._context = context
        self._tasks = tasks
        self._log_failure = log_failure
        self._admission = admission
        self._socket_limit = sockets
        self._memory = memory
        self._handshake_s = handshake_s
        self._sockets: list[socket.socket] = []
        self._accepting: list[asyncio.Task[None]] = []

    def listen(self, host: str, port: int, backlog: int) -> int:
        """Bind the sockets and return their port. Raises OSError."""
        for address, family in _addresses(host):
            bound = socket.create_server((address, port), family=family, backlog=backlog)
            bound.setblocking(False)
            port = bound.getsockname()[1]
            self._sockets.append(bound)
            self._accepting.append(self._tasks.start(self._accept(bound)))
        return port

    def close(self) -> None:
        """Stop accepting connections, but leave the existing ones open."""
        for task in self._accepting:
            task.cancel()
        for bound in self._sockets:
            bound.close()

    async def _accept(self, bound: socket.socket) -> None:
        """Accept connections one at a time, so that a burst of handshakes doesn't delay other clients."""
        loop = asyncio.get_running_loop()
        while True:
            try:
                accepted, address = await loop.sock_accept(bound)
            except OSError as error:
                _log.warning("Failed to accept a connection: %s", error)
                await asyncio.sleep(_PAUSE_S)
            else:
                self._start_handshake(accepted, format_java_address(address[0]))
                await asyncio.sleep(0)  # `sock_accept` does not yield while connections are waiting

    def _start_handshake(self, accepted: socket.socket, client_host: str) -> None:
        def on_end(handshake: "asyncio.Task[None]") -> None:
            self._socket_limit.remove(accepted)
            self._memory.remove(accepted)
            if handshake.cancelled() or handshake.exception() is not None:
                accepted.close()

        handshake = self._tasks.start_for_client(self._open(accepted, client_host))
        handshake.add_done_callback(on_end)
        if self._socket_limit.add(accepted, handshake.cancel, is_for_controller=self._admission is None):
            self._memory.add(accepted, client_host, HANDSHAKE_BYTES, handshake.cancel)
        else:
            handshake.cancel()

    async def _open(self, accepted: socket.socket, client_host: str) -> None:
        if self._admission is None:
            await self._shake_hands(accepted, client_host)
            return

        async with self._admission.handshake(client_host) as is_admitted:
            if is_admitted:
                await self._shake_hands(accepted, client_host)
            else:
                accepted.close()

    async def _shake_hands(self, accepted: socket.socket, client_host: str) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                self._create_connection,
                accepted,
                ssl=self._context(),
                ssl_handshake_timeout=self._handshake_s,
            )
        except OSError as error:  # includes ssl.SSLError and timeouts
            error.__traceback__ = None  # break a reference cycle that would keep the buffers alive
            # Resets are normal for load balancer health checks.
            if not isinstance(error, ConnectionResetError):
                self._log_failure(client_host, _failure_reason(error))


def _failure_reason(error: OSError) -> str:
    """Describe why a handshake failed."""
    if not isinstance(error, ssl.SSLCertVerificationError):
        return getattr(error, "reason", None) or str(error) or "the client disconnected"

    reason = f"{error.reason}: {error.verify_message}"
    if error.verify_code == _INVALID_SIGNATURE:
        reason += ". If several CAs share a subject, certificates need an authority key identifier"
    return reason


def _addresses(host: str) -> list[tuple[str, socket.AddressFamily]]:
    hosts = bind_hosts(host)
    if hosts is None:
        families = [socket.AF_INET, *([socket.AF_INET6] if socket.has_dualstack_ipv6() else [])]
        return [("", family) for family in families]
    names = [hosts] if isinstance(hosts, str) else hosts
    return [(name, socket.AF_INET6 if ":" in name else socket.AF_INET) for name in names]
