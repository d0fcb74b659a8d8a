"""The sans-I/O client side of a connection, which encodes requests and matches up their responses.

`encode_api_versions_request` and `request` return bytes to send, and `receive` decodes the bytes that arrive.
The first request is always ApiVersions. If the node doesn't support that request's version, the node responds
with version 0 (KIP-511).
"""

import struct
from collections import deque
from collections.abc import Hashable
from typing import Any, Final, NamedTuple

from ottla import __version__
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.frame_memory import FrameMemory
from ottla.protocol.wire.index import BY_KEY, REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.api_versions_response import ApiVersionsResponse
from ottla.protocol.wire.primitives import (
    Bytes,
    ProtocolError,
    Reader,
    UnsupportedVersion,
    put_nullable_string,
)

_HEAD: Final = struct.Struct(">ihhi")
_SIZE: Final = struct.Struct(">i")
_API_VERSIONS: Final = REQUESTS["api_versions"].key
_ALLOCATED_BYTES_MAX: Final = 16 * 1024 * 1024
"""The most we allocate for data that hasn't arrived yet, because a faulty node could announce any size."""


class Received(NamedTuple):
    """A response, paired with its request's token."""

    token: Hashable
    response: Any


class _Sent(NamedTuple):
    token: Hashable
    key: int
    version: int


class _OpeningToken:
    """The token that identifies the initial ApiVersions request."""


_OPENING: Final = _OpeningToken()


class ClientConnection:
    """Tracks a connection's API versions, pending requests and partially received response."""

    def __init__(self, client_id: str, *, software: tuple[str, str] = ("ottla", __version__)) -> None:
        self._client_id = client_id
        self._software = software
        self._sent: deque[_Sent] = deque()
        self._first_correlation = 0
        self._size = b""
        self._memory = FrameMemory(at_once=2)  # the previous response may still be in use
        self._frame: memoryview | None = None
        """The buffer for a partially received response, which grows up to `_frame_size` bytes."""
        self._frame_size = self._filled = 0
        self.versions: dict[int, tuple[int, int]] | None = None
        """The lowest and highest versions that the node supports, keyed by API key.

        This is None until the ApiVersions response arrives.
        """
        self.api_versions: Any = None
        """The node's ApiVersions response, which also lists its features. None until it arrives."""

    @property
    def in_flight(self) -> int:
        return len(self._sent)

    def encode_api_versions_request(self, version: int = 4) -> bytes:
        """Return the ApiVersions request that must be sent first."""
        name, number = self._software
        request = ApiVersionsRequest()
        if version >= 3:
            request.client_software_name = name
            request.client_software_version = number
        return self._encode(request, version, _OPENING)

    def version_of(self, request: type[Message] | Message) -> int:
        """Return the highest version of this API that both sides support. Raises UnsupportedVersion."""
        key = request.KEY
        assert self.versions is not None, "the ApiVersions response must arrive first"
        theirs = self.versions.get(key)
        lowest, highest = BY_KEY[key].versions
        if theirs is None:
            raise UnsupportedVersion(f"The node does not support {_name(key)}")

        lowest = max(lowest, theirs[0])
        highest = min(highest, theirs[1])
        if lowest > highest:
            raise UnsupportedVersion(
                f"The node does not support any version of {_name(key)} that this client supports"
            )
        return highest

    def request(self, request: Message, token: Hashable, version: int | None = None) -> bytes:
        """Encode a request. Its response will be returned with the same `token`."""
        return self._encode(request, self.version_of(request) if version is None else version, token)

    def expect_no_response(self) -> None:
        """Call this right after `request` if the node won't respond (Produce with acks=0)."""
        self._sent.pop()

    def receive(self, data: Bytes) -> list[Received]:
        """Feed in received data, and return any complete responses. Raises ProtocolError."""
        received: list[Received] = []
        # Copy anything that isn't `bytes`, because the caller reuses its buffers and responses may keep views
        # into their frame.
        rest = memoryview(data if isinstance(data, bytes) else bytes(data))
        while rest:
            frame, rest = self._take_frame(rest)
            response = None if frame is None else self._decode(frame)
            if response is not None:
                received.append(response)
        return received

    @property
    def partial_frame(self) -> memoryview | None:
        """The buffer for the rest of a partially received response, or None.

        Data can be received directly into it.
        """
        return None if self._frame is None else self._frame[self._filled :]

    def fill_partial_frame(self, size: int) -> list[Received]:
        """Like `receive`, but for `size` bytes that were received directly into `partial_frame`."""
        assert self._frame is not None, "a response is partly received"
        self._filled += size
        if self._filled < self._frame_size:
            self._make_room(self._filled)
            return []

        frame = self._frame
        self._frame = None
        response = self._decode(frame)
        return [] if response is None else [response]

    def _take_frame(self, data: memoryview) -> tuple[Bytes | None, memoryview]:
        """Return the next frame's payload (or None if it is incomplete) and the remaining data."""
        if self._frame is None:
            missing = _SIZE.size - len(self._size)
            self._size += data[:missing]
            data = data[missing:]
            if len(self._size) < _SIZE.size:
                return None, data

            size = _SIZE.unpack(self._size)[0]
            self._size = b""
            if size < _SIZE.size:  # too short for a correlation id
                raise ProtocolError(f"a response of {size} bytes")
            if len(data) >= size:
                self._memory.release()  # large responses are rare, so free their buffer
                return data[:size], data[size:]
            self._frame = self._memory.take(min(size, _ALLOCATED_BYTES_MAX))
            self._frame_size = size
            self._filled = 0

        filled = self._filled
        end = min(self._frame_size, filled + len(data))
        frame = self._make_room(end)
        frame[filled:end] = data[: end - filled]
        self._filled = end

        if end < self._frame_size:
            return None, data[:0]
        self._frame = None
        return frame, data[end - filled :]

    def _make_room(self, end: int) -> memoryview:
        """Return the partial frame's buffer.

        The buffer grows if it would be full at `end` and more data is expected.
        """
        assert self._frame is not None, "a response is partly received"
        if len(self._frame) <= end and len(self._frame) < self._frame_size:
            larger = memoryview(bytearray(min(self._frame_size, 2 * end)))
            larger[: self._filled] = self._frame[: self._filled]
            self._frame = larger
        return self._frame

    def _encode(self, request: Message, version: int, token: Hashable) -> bytes:
        key = request.KEY
        out = bytearray(_HEAD.pack(0, key, version, self._next_correlation()))
        put_nullable_string(out, self._client_id)
        if version >= BY_KEY[key].flexible_from:
            out.append(0)

        try:
            request.write(out, version)
        except (struct.error, OverflowError) as error:
            raise ValueError(
                f"A number is out of range for its field in {type(request).__name__}."
            ) from error

        _SIZE.pack_into(out, 0, len(out) - 4)
        self._sent.append(_Sent(token, key, version))
        return bytes(out)

    def _next_correlation(self) -> int:
        return (self._first_correlation + len(self._sent)) & 0x7FFFFFFF

    def _decode(self, frame: Bytes) -> Received | None:
        if not self._sent:
            raise ProtocolError("a response without a request")

        sent = self._sent.popleft()
        expected = self._first_correlation
        self._first_correlation = (expected + 1) & 0x7FFFFFFF
        source = Reader(frame, elements_max=50_000_000)
        correlation = source.int32()
        if correlation != expected:
            raise ProtocolError(f"a response with correlation id {correlation} instead of {expected}")

        if sent.token is _OPENING:
            return self._decode_api_versions(source, sent.version)
        if sent.version >= BY_KEY[sent.key].flexible_from and sent.key != _API_VERSIONS:
            source.skip_tags()
        return Received(sent.token, response_class(sent.key).read(source, sent.version))

    def _decode_api_versions(self, source: Reader, version: int) -> Received | None:
        body_start = source.at
        is_unsupported = source.int16() == ErrorCode.UNSUPPORTED_VERSION
        source.at = body_start
        response = ApiVersionsResponse.read(source, 0 if is_unsupported else version)
        ranges = {api.api_key: (api.min_version, api.max_version) for api in response.api_keys}

        if is_unsupported and version > 0:
            highest = ranges.get(_API_VERSIONS, (0, 0))[1]
            return Received(REOPEN, min(highest, version - 1))

        self.versions = ranges
        self.api_versions = response
        return Received(OPENED, response)


class _Mark:
    """A unique token."""


OPENED: Final = _Mark()
"""The token for a successful ApiVersions response, after which requests can be sent."""
REOPEN: Final = _Mark()
"""The token that tells the caller to retry ApiVersions. The accompanying response is the version to use."""


def _name(key: int) -> str:
    return BY_KEY[key].request[0].removesuffix("_request").upper() if key in BY_KEY else str(key)
