"""Encodes and decodes keys and values of coordinator records, as in `__consumer_offsets`.

Both start with a 16-bit number: the record type in a key, the version in a value. Tombstones have no value
and are handled by the callers.
"""

from ottla.protocol.wire.catalogue import coordinator_key_class, coordinator_value_class
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion, pack_int16

_KEY_VERSION = 0


class UnknownRecordType(UnsupportedVersion):
    """The key of a record has a type that this version does not know."""


def decode_coordinator_key(family: str, key: bytes | memoryview) -> Message:
    """Decode a key. The `KEY` of its class is the record type.

    Raises UnknownRecordType for a type that a newer coordinator may have written, and ProtocolError for
    invalid or remaining bytes.
    """
    source = Reader(key)
    try:
        key_class = coordinator_key_class(family, source.int16())
    except UnsupportedVersion as error:
        raise UnknownRecordType(str(error)) from None
    return _whole(source, key_class, _KEY_VERSION)


def decode_coordinator_value(family: str, type_: int, value: bytes | memoryview) -> tuple[Message, int]:
    """Decode the value of a record with this type. Returns value and version.

    Raises UnsupportedVersion for an unknown version, and ProtocolError for invalid or remaining bytes.
    """
    source = Reader(value)
    version = source.int16()
    return _whole(source, coordinator_value_class(family, type_), version), version


def encode_coordinator_key(key: Message) -> bytes:
    out = bytearray(pack_int16(key.KEY))
    key.write(out, _KEY_VERSION)
    return bytes(out)


def encode_coordinator_value(value: Message, version: int) -> bytes:
    out = bytearray(pack_int16(version))
    value.write(out, version)
    return bytes(out)


def _whole(source: Reader, message_class: type[Message], version: int) -> Message:
    message = message_class.read(source, version)
    if source.remaining:
        raise ProtocolError(f"{source.remaining} bytes follow a {message_class.__name__}")
    return message
