"""Invalid requests and their expected outcomes."""

import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.index import BY_KEY, REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import Reader
from tests.system.differential.recorder import Connection, ConnectionClosed

NONE, CLOSES, NO_RESPONSE, CRASHES = "NONE", "closes the connection", "no response", "crashes"
_KEY_AND_VERSION = struct.Struct(">hh")


class Case(NamedTuple):
    """An invalid request with its outcome: the first error in the response, `NONE`, or another outcome."""

    sent: bytes
    kafka: str
    """Outcome with Apache Kafka."""
    ours: str = ""
    """Outcome with Ottla if it differs. docs/compatibility.md has the reason."""

    @property
    def expected(self) -> str:
        return self.ours or self.kafka


def frame(
    key: int, version: int, body: bytes = b"", *, client: bytes = b"\x00\x01t", tags: bytes = b""
) -> bytes:
    """Return a request frame whose parts may be invalid."""
    head = struct.pack(">hhi", key, version, 7) + client + tags
    return struct.pack(">i", len(head + body)) + head + body


def request_frame(api: str, version: int, request: Message) -> bytes:
    """Return a well-formed request frame."""
    out = bytearray(4)
    put_request_header(out, REQUESTS[api].key, version, 7, "hostile")
    request.write(out, version)
    struct.pack_into(">i", out, 0, len(out) - 4)
    return bytes(out)


def outcome_of(port: int, sent: bytes) -> str:
    """Send the bytes to the node at `port` and return the outcome."""
    line = Connection(port)
    try:
        line.send_raw(sent)
        return next(_errors(_read(line.receive_frame(), *_KEY_AND_VERSION.unpack_from(sent, 4))), NONE)
    except (ConnectionClosed, BrokenPipeError, ConnectionResetError):
        return CLOSES
    except TimeoutError:
        return NO_RESPONSE
    finally:
        line.close()


def _read(response: bytes, key: int, version: int) -> Message:
    if version > BY_KEY[key].versions[1]:
        version = 0  # only ApiVersions has a response for unknown versions
    _, at = read_response_header(response, response_header_version(key, version))
    return response_class(key).read(Reader(response, at), version)


def _errors(response: Any) -> Iterator[str]:
    if isinstance(response, Message):
        code = getattr(response, "error_code", 0) or getattr(response, "partition_error_code", 0)
        if code:
            yield ErrorCode(code).name
        for name in response.FIELDS:
            yield from _errors(getattr(response, name))
    elif isinstance(response, list):
        for each in response:
            yield from _errors(each)
