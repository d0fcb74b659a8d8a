"""Encodes and decodes coordinator record keys and values, as stored in `__consumer_offsets`.

Keys and values both start with a 16-bit number. In a key this is the record type, and in a value it is the
version. Tombstones have no value, so the caller must handle them.
"""

from typing import Final

from ottla.protocol.wire.catalogue import coordinator_key_class, coordinator_value_class
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion, pack_int16

_KEY_VERSION: Final = 0


class UnknownRecordType(UnsupportedVersion):
    """A record's key has a type that this version of Ottla doesn't know."""


def decode_coordinator_key(family: str, key: bytes | memoryview) -> Message:
    """Decode a key. The returned message's `KEY` attribute is the record type.

    Raises UnknownRecordType for a type that a newer coordinator may have written, and ProtocolError for
    invalid or trailing bytes.
    """
    source = Reader(key)
    try:
        key_class = coordinator_key_class(family, source.int16())
    except UnsupportedVersion as error:
        raise UnknownRecordType(str(error)) from None
    return _read_entire(source, key_class, _KEY_VERSION)


def decode_coordinator_value(family: str, type_: int, value: bytes | memoryview) -> tuple[Message, int]:
    """Decode the value of a record of this type, and return it with its version.

    Raises UnsupportedVersion for an unknown version, and ProtocolError for invalid or trailing bytes.
    """
    source = Reader(value)
    version = source.int16()
    return _read_entire(source, coordinator_value_class(family, type_), version), version


def encode_coordinator_key(key: Message) -> bytes:
    out = bytearray(pack_int16(key.KEY))
    key.write(out, _KEY_VERSION)
    return bytes(out)


def encode_coordinator_value(value: Message, version: int) -> bytes:
    out = bytearray(pack_int16(version))
    value.write(out, version)
    return bytes(out)


def _read_entire(source: Reader, message_class: type[Message], version: int) -> Message:
    message = message_class.read(source, version)
    if source.remaining:
        raise ProtocolError(f"{source.remaining} bytes follow a {message_class.__name__}")
    return message
