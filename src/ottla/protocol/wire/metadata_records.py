"""Encodes and decodes metadata log records: a frame version, type, version and fields (KIP-631).

The first three are unsigned varints, and the frame version is always 1. Unknown records must never be
skipped, because this node's metadata would then diverge from the quorum's.
"""

from collections.abc import Callable

from ottla.protocol.wire.catalogue import metadata_record_class
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion, put_unsigned_varint

_FRAME_VERSION = 1


def decode_metadata_record(
    value: bytes | memoryview, class_of: Callable[[int], type[Message]] = metadata_record_class
) -> tuple[Message, int]:
    """Decode a record, and return it with its version.

    For `__remote_log_metadata`, pass `remote_log_record_class` as `class_of`. Raises UnsupportedVersion for
    an unknown frame version, type or version, and ProtocolError for invalid or trailing bytes.
    """
    source = Reader(value)
    frame_version = source.unsigned_varint()
    if frame_version != _FRAME_VERSION:
        raise UnsupportedVersion(f"Unsupported metadata record frame version {frame_version}")

    record_class = class_of(source.unsigned_varint())
    version = source.unsigned_varint()
    record = record_class.read(source, version)
    if source.remaining:
        raise ProtocolError(f"{source.remaining} bytes follow a {record_class.__name__}")
    return record, version


def encode_metadata_record(record: Message, version: int) -> bytes:
    out = bytearray((_FRAME_VERSION, record.KEY))
    put_unsigned_varint(out, version)
    record.write(out, version)
    return bytes(out)
