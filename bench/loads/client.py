"""A minimal blocking client that adds little overhead to measurements."""

import socket
from collections.abc import Sequence
from typing import Any

from ottla.net.connection import OPENED, ClientConnection
from ottla.protocol.wire.message import Message


class BlockingClient:
    """One connection to a node on this machine."""

    def __init__(self, port: int) -> None:
        self._socket = socket.create_connection(("127.0.0.1", port), 120)
        self._connection = ClientConnection("bench")

    def ask(self, request: Message) -> Any:
        self.send(request)
        return self.answer()

    def send(self, request: Message) -> None:
        """Send a request without waiting. Call `answer` to read the response."""
        if self._connection.versions is None:
            self._socket.sendall(self._connection.encode_api_versions_request())
            self._receive_until(OPENED)
        self._socket.sendall(self._connection.request(request, "asked"))

    def answer(self) -> Any:
        return self._receive_until("asked")

    def exchange(self, frame: bytes) -> bytes:
        """Send a size-prefixed frame, and return the response frame without its size prefix."""
        return self.exchange_all([frame])[0]

    def exchange_all(self, frames: Sequence[bytes]) -> list[bytes]:
        """Send all frames at once, and return their responses."""
        self._socket.sendall(b"".join(frames))
        return [self._read(int.from_bytes(self._read(4), "big")) for _ in frames]

    def close(self) -> None:
        self._socket.close()

    def _receive_until(self, token: object) -> Any:
        while True:
            for received in self._connection.receive(self._receive_some()):
                if received.token == token:
                    return received.response

    def _receive_some(self) -> bytes:
        data = self._socket.recv(1 << 20)
        if not data:
            raise ConnectionError("the node closed the connection")
        return data

    def _read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            more = self._socket.recv(size - len(data))
            if not more:
                raise ConnectionError("the node closed the connection")
            data += more
        return data
