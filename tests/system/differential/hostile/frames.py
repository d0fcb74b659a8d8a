"""Malformed request frames."""

import struct

from ottla.protocol.wire.primitives import put_unsigned_varint
from tests.system.differential.hostile.case import CLOSES, NONE, Case, frame

_TAGS = b"\x00"


def _metadata(body: bytes, version: int = 12) -> bytes:
    return frame(3, version, body, tags=_TAGS)


def _api_versions(tags: bytes, name: bytes = b"a") -> bytes:
    return frame(18, 3, bytes([len(name) + 1]) + name + b"\x021" + tags, tags=_TAGS)


def _ascending_tags(count: int) -> bytes:
    out = bytearray()
    put_unsigned_varint(out, count)
    for tag in range(count):
        put_unsigned_varint(out, tag)
        out.append(0)
    return bytes(out)


FRAMES = {
    "a negative length": Case(struct.pack(">i", -1), CLOSES),
    "a length above socket.request.max.bytes": Case(struct.pack(">i", 104_857_601), CLOSES),
    "HTTP": Case(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", CLOSES),
    "TLS": Case(bytes.fromhex("16030100c2010000be0303") + bytes(64), CLOSES),
    "SSH": Case(b"SSH-2.0-OpenSSH_9.6\r\n", CLOSES),
    "an empty frame": Case(struct.pack(">i", 0), CLOSES),
    "a frame shorter than a header": Case(struct.pack(">i", 5) + b"\x00\x12\x00\x03\x00", CLOSES),
    "an unknown key": Case(frame(999, 0), CLOSES),
    "a negative key": Case(frame(-1, 0), CLOSES),
    "a vote at the clients' listener": Case(frame(52, 0, bytes(20), tags=_TAGS), CLOSES),
    "a broker heartbeat at the clients' listener": Case(frame(63, 0, bytes(40), tags=_TAGS), CLOSES),
    "an envelope at the clients' listener": Case(frame(58, 0, bytes(20), tags=_TAGS), CLOSES),
    "an unsupported version": Case(frame(3, 99, bytes(20), tags=_TAGS), CLOSES),
    "an unsupported version of ApiVersions": Case(frame(18, 99, tags=_TAGS), "UNSUPPORTED_VERSION"),
    "a version that was removed": Case(frame(1, 3, bytes(40)), CLOSES),
    "a negative version": Case(frame(3, -1, bytes(20)), CLOSES),
    "no client id": Case(frame(18, 0, client=b"\xff\xff"), NONE),
    "a client id with control characters": Case(frame(18, 0, client=b"\x00\x04\x00\r\n\x1b"), NONE),
    "a client id that is not UTF-8": Case(frame(18, 0, client=b"\x00\x02\xff\xfe"), NONE),
    "a long client id": Case(frame(18, 0, client=struct.pack(">h", 32_000) + b"x" * 32_000), NONE),
    "a client id longer than the frame": Case(frame(18, 0, client=b"\x7f\xff"), CLOSES),
    "an invalid software name": Case(_api_versions(_TAGS, b"a\nb"), "INVALID_REQUEST"),
    "an array of 2**31 - 1": Case(frame(3, 1, struct.pack(">i", 2**31 - 1) + bytes(6)), CLOSES),
    "an array longer than the frame": Case(frame(3, 1, struct.pack(">i", 1_000_000) + bytes(50)), CLOSES),
    "a null array that is not nullable": Case(frame(19, 2, struct.pack(">i", -1) + bytes(5)), CLOSES),
    "a nullable array of length -2": Case(frame(3, 1, struct.pack(">i", -2)), NONE),
    "a string of length -2": Case(frame(3, 1, struct.pack(">ih", 1, -2)), CLOSES),
    "a string longer than the frame": Case(frame(3, 1, struct.pack(">ih", 1, 30_000) + b"abc"), CLOSES),
    "a compact string longer than the frame": Case(_metadata(b"\x02" + bytes(16) + b"\x7fabc"), CLOSES),
    "a topic name that is not UTF-8": Case(
        frame(3, 1, struct.pack(">ih", 1, 2) + b"\xc0\x80"), "INVALID_TOPIC_EXCEPTION"
    ),
    "an endless varint": Case(_metadata(b"\xff" * 12), CLOSES),
    "a truncated body": Case(frame(18, 3, b"\x02a", tags=_TAGS), CLOSES),
    "bytes after the body": Case(_api_versions(_TAGS + b"more"), NONE),
    "tags in the header": Case(frame(18, 3, b"\x02a\x021\x00", tags=b"\x01\x05\x01a"), NONE),
    "an unknown tag": Case(_api_versions(b"\x01\x05\x01a"), NONE),
    "a tag longer than the frame": Case(_api_versions(b"\x01\x05\x7fabc"), CLOSES),
    "a tag twice": Case(_api_versions(b"\x02\x05\x01a\x05\x01a"), NONE),
    "tags out of order": Case(_api_versions(b"\x02\x06\x01a\x05\x01a"), NONE),
    "300,000 unknown tags": Case(_api_versions(_ascending_tags(300_000)), CLOSES),
    "a million topics without a name": Case(
        frame(3, 1, struct.pack(">i", 1_000_000) + bytes(2_000_000)), "INVALID_TOPIC_EXCEPTION", CLOSES
    ),
}
