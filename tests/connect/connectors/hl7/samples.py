"""Minimal MLLP sender and receiver helpers."""

import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress


def frame(data: bytes) -> bytes:
    return b"\x0b" + data + b"\x1c\r"


def read_frame(connection: socket.socket) -> bytes:
    """Return b"" at the end of the connection."""
    data = bytearray()
    while not data.endswith(b"\x1c\r"):
        if not (byte := connection.recv(1)):
            return b""
        data += byte
    return bytes(data[1:-2])


def control_id(message: bytes) -> str:
    return message.split(b"|")[9].decode()


def ack(id_: str, code: str = "AA", more: str = "") -> bytes:
    return frame(f"MSH|^~\\&|||||||ACK|9|P|2.5.1\rMSA|{code}|{id_}\r{more}".encode())


@contextmanager
def receiver(answer: Callable[[bytes], bytes | None], *, closes: bool = False) -> Iterator[int]:
    """Yield the port of a server. If `answer` returns None, it closes the connection."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError):
                while (message := read_frame(self.request)) and (response := answer(message)) is not None:
                    self.request.sendall(response)
                    if closes:
                        return

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.005,)).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
