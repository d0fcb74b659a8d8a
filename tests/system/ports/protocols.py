"""The bytes that honest and hostile clients send in each protocol."""

import struct
from collections.abc import Callable
from typing import NamedTuple


class Protocol(NamedTuple):
    request: Callable[[int], bytes]
    """Returns a valid request with this many bytes of padding."""
    success: bytes
    """A part of the response to this request."""
    padding_max: int
    long_head: bytes
    """The start of a request, as long as possible, that ends before the body."""


def http(action: str, body: bytes = b"{}", *, status: int = 200, bytes_max: int = 1_000) -> Protocol:
    start = f"{action} HTTP/1.1\r\nHost: localhost\r\n".encode()

    def request(padding: int) -> bytes:
        return b"%bContent-Length: %d\r\n\r\n%b" % (start, len(body) + padding, body + b" " * padding)

    fields = b"".join(b"X-%d: %b\r\n" % (number, b"x" * 32_000) for number in range(60))
    return Protocol(request, b"HTTP/1.1 %d" % status, bytes_max - len(body), start + fields)


def _admission(padding: int) -> bytes:
    return b"\x0bMSH|^~\\&|LAB||||20270101||ADT^A01|1|P|2.5\rPID|||p1\rNTE|1||%b\r\x1c\r" % (b"x" * padding)


def _api_versions(padding: int) -> bytes:
    request = struct.pack(">hh4sh", 18, 0, b"mine", -1) + bytes(padding)
    return struct.pack(">i", len(request)) + request


MLLP = Protocol(_admission, b"MSA|AA", 900_000, b"\x0bMSH|")
KAFKA = Protocol(_api_versions, b"mine\0\0", 500_000, b"\0\0")
PROBE = http("GET /health")
