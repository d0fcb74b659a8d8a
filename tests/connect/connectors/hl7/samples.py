"""Messages of invented patients, and both ends of MLLP in their simplest form."""

import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress


def admission(number: object = 1, *, acks: str = "|", charset: str = "", name: str = "Doe^Jane") -> bytes:
    """`acks` is MSH-15 and MSH-16."""
    return (
        f"MSH|^~\\&|ADT|NORTH|LAB|SOUTH|20260101120000||ADT^A01^ADT_A01|{number}|P|2.5.1|||{acks}||{charset}\r"
        "EVN|A01|20260101120000\r"
        f"PID|1||77^^^STATE^SS~p{number}^^^NORTH&1.2.3&ISO^MR||{name}||19800203|F|||1 Main St^^Springfield\r"
        "PV1|1|I|ICU^2^7||||4^House^Greg\r"
    ).encode()


ODD = [
    admission(),
    admission().replace(b"\r", b"\n"),
    admission().replace(b"\r", b"\r\n") + b"\r\n",
    admission()[:-1],
    admission() + b"ZZ1\rZZ2|\rZZ3|^|~|&|a^^|~~b&&^\r",
    admission(name="Müller^Zoë", charset="UNICODE UTF-8"),
    admission(name="Müller^€", charset="8859/15").decode().encode("iso8859-15"),
    admission(name="許^功", charset="BIG-5").decode().encode("big5"),
    admission(name=r"a\F\b\S\c\T\d\R\e\E\f^\H\g\N\^x\.br\y"),
    admission().replace(b"^~\\&", b"^~\\&#").replace(b"2.5.1", b"2.7"),
    admission().translate(bytes.maketrans(b"|^~\\&", b"!@$?*")),
]
"""What senders really write."""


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
