"""A minimal HL7 sender and receiver, which exchange one message at a time over MLLP.

Run as `python -m bench.programs.mllp send|receive PORT COUNT`. The receiver prints a line once it is
listening.
"""

import socket
import sys
from collections.abc import Callable, Iterable, Iterator
from uuid import uuid4

_END = b"\x1c\r"
_ADMISSION = (
    "MSH|^~\\&|ADT|NORTH|LAB|NORTH|20260101120000||ADT^A01^ADT_A01|{id}|P|2.5.1||||||UNICODE UTF-8\r"
    "EVN|A01|20260101120000\r"
    "PID|1||{patient}^^^NORTH^MR||Muñoz Ibáñez^María José||19800203|F|||Calle Mayor 1^^Madrid^^28013^ESP\r"
    "PV1|1|I|ICU^2^7||||1234^García^Luis|||MED||||||||{patient}1\r"
    "OBX|1|NM|8867-4^Heart rate^LN||72|/min|60-100|N|||F\r"
)


def admissions(count: int) -> Iterator[bytes]:
    """Yield messages with control ids that have never been used before."""
    prefix = uuid4().hex[:8]
    for number in range(count):
        yield _ADMISSION.format(id=f"{prefix}-{number}", patient=number % 1_000).encode()


def _read_frame(connection: socket.socket) -> bytes:
    frame = b""
    while not frame.endswith(_END):
        chunk = connection.recv(65_536)
        assert chunk, "the connection stays open"
        frame += chunk
    return frame[1:-2]


def send(port: int, messages: Iterable[bytes]) -> None:
    """Send each message, and wait for its acknowledgement."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        for message in messages:
            connection.sendall(b"\x0b%b%b" % (message, _END))
            assert b"MSA|AA|" in _read_frame(connection), "the message is accepted"


def receive(listener: socket.socket, count: int, handle: Callable[[bytes], object] = len) -> None:
    """Accept one connection, and acknowledge each of its messages after passing it to `handle`."""
    connection, _ = listener.accept()
    with connection:
        for _ in range(count):
            message = _read_frame(connection)
            handle(message)
            control_id = message.split(b"|", 10)[9]
            connection.sendall(b"\x0bMSH|^~\\&|||||||ACK|1|P|2.5.1\rMSA|AA|%b\r%b" % (control_id, _END))


def main() -> None:
    verb, port, count = sys.argv[1:]
    if verb == "send":
        send(int(port), admissions(int(count)))
    else:
        with socket.create_server(("127.0.0.1", int(port))) as listener:
            print("listening", flush=True)
            receive(listener, int(count))


if __name__ == "__main__":
    main()
