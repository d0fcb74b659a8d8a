"""Connect to a port and watch the listening process's memory."""

import re
import socket
import ssl
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from tests.system.ports.deployment import Endpoint
from tests.system.ports.kinds import Kind


@dataclass
class Clients:
    """The clients of one port. Their connections stay open until `stack` ends."""

    kind: Kind
    endpoint: Endpoint
    tls: ssl.SSLContext | None
    stack: ExitStack

    def connect(self) -> socket.socket:
        """Open a connection, without a TLS handshake."""
        return self.stack.enter_context(socket.create_connection(("127.0.0.1", self.endpoint.port), 60))

    def secure(self, connection: socket.socket, session: ssl.SSLSession | None = None) -> socket.socket:
        """Complete the handshake, if the port has TLS."""
        if self.tls is None:
            return connection
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        secured = self.tls.wrap_socket(connection, server_hostname="127.0.0.1", session=session)
        return self.stack.enter_context(secured)

    def send_and_stall(self, data: bytes) -> None:
        """Let a new client send as much of `data` as the port takes."""
        with suppress(OSError):
            connection = self.secure(self.connect())
            connection.settimeout(1)
            connection.sendall(data)

    def send_and_leave(self, data: bytes) -> None:
        """Let a new client send `data` without a TLS handshake."""
        with self.connect() as connection, suppress(ConnectionError):
            connection.sendall(data)

    def has_success(self, connection: socket.socket) -> bool:
        """Read a response, and return whether the request has succeeded."""
        return self.kind.protocol.success in connection.recv(2**16)

    def served_connection(self, session: ssl.SSLSession | None = None) -> socket.socket | None:
        """Send a request as an honest client. Return its connection, or None if it is not served."""
        with suppress(OSError):
            connection = self.secure(self.connect(), session)
            connection.sendall(self.kind.protocol.request(0))
            if self.has_success(connection):
                return connection
        return None

    def peak_mib(self) -> int:
        """Return the most memory that the port's process has had."""
        [kib] = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{self.endpoint.pid}/status").read_text())
        return int(kib) // 1024
