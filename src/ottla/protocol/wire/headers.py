"""Encodes and decodes request and response headers.

Sources: RequestHeader.json v1-2, ResponseHeader.json v0-1; KIP-482 (a header becomes flexible with its API),
KIP-511 (ApiVersions responses always have header version 0, so that clients of any version can read them).
"""

import struct
from struct import Struct
from typing import Final, NamedTuple

from ottla.protocol.wire.index import BY_KEY, REQUESTS
from ottla.protocol.wire.primitives import (
    ProtocolError,
    Reader,
    UnsupportedVersion,
    decode_lossy,
    put_nullable_string,
)

_START: Final = Struct(">hhih")
_API_VERSIONS: Final = REQUESTS["api_versions"].key


class RequestHeader(NamedTuple):
    """A request header, plus the position of the body within the frame."""

    key: int
    version: int
    correlation_id: int
    client_id: str | None
    body_at: int


def request_header_version(key: int, version: int) -> int:
    """Return the header version, 1 or 2. Raises UnsupportedVersion for an unknown API key."""
    api = BY_KEY.get(key)
    if api is None:
        raise UnsupportedVersion(f"Unsupported api key {key}")
    return 2 if version >= api.flexible_from else 1


def response_header_version(key: int, version: int) -> int:
    """Return the header version, 0 or 1. Raises UnsupportedVersion for an unknown API key."""
    return 0 if key == _API_VERSIONS else request_header_version(key, version) - 1


def read_header(frame: bytes | bytearray | memoryview) -> RequestHeader:
    """Decode the request header of a frame, which must not include its length prefix.

    Raises UnsupportedVersion for an unknown API key, and ProtocolError for an invalid header. Unsupported API
    versions are accepted here, because ApiVersions must respond to them.
    """
    try:
        key, version, correlation_id, size = _START.unpack_from(frame)
    except struct.error:
        raise ProtocolError(f"a frame of {len(frame)} bytes has no request header") from None

    api = BY_KEY.get(key)
    if api is None:
        raise UnsupportedVersion(f"Unsupported api key {key}")

    client_id, body_at = _client_id(frame, size)
    if version >= api.flexible_from:
        body_at = _after_tags(frame, body_at)
    return RequestHeader(key, version, correlation_id, client_id, body_at)


def put_request_header(
    out: bytearray, key: int, version: int, correlation_id: int, client_id: str | None
) -> None:
    out += _START.pack(key, version, correlation_id, 0)[:8]
    put_nullable_string(out, client_id)
    if request_header_version(key, version) == 2:
        out.append(0)


def read_response_header(frame: bytes | bytearray | memoryview, version: int) -> tuple[int, int]:
    """Return the correlation id and the position of the body. `version` is the header version."""
    source = Reader(frame)
    correlation_id = source.int32()
    if version >= 1:
        source.skip_tags()
    return correlation_id, source.at


def _client_id(frame: bytes | bytearray | memoryview, size: int) -> tuple[str | None, int]:
    """Return the client id, which is never a compact string, and the position after it."""
    start = _START.size
    if size < 0:
        return None, start

    if start + size > len(frame):
        raise ProtocolError(f"a client id of {size} bytes does not fit into its frame")
    try:
        return str(frame[start : start + size], "utf-8"), start + size
    except UnicodeDecodeError:
        return decode_lossy(frame[start : start + size]), start + size


def _after_tags(frame: bytes | bytearray | memoryview, at: int) -> int:
    if at < len(frame) and frame[at] == 0:
        return at + 1
    source = Reader(frame, at)
    source.skip_tags()
    return source.at
