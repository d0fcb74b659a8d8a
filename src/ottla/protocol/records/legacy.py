"""Reads the message formats from before Kafka 0.11: magic 0 and 1 (`AbstractLegacyRecordBatch`).

Producers can no longer send these formats, but old logs still contain them. A message consists of an offset,
length, checksum, magic, attributes, timestamp (magic 1 only), key and value, and is treated as a
single-record batch. A compressed message is a wrapper: its value contains several messages, and it carries
the last message's offset.

Only this module knows the layout. All other code sees the header and the records as they would appear in
format 2.
"""

from collections.abc import Iterator
from struct import Struct
from typing import NamedTuple
from zlib import crc32

from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.compression import Codec, codec_of, decompress
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.records.work import WorkBudget
from ottla.protocol.wire.primitives import put_varlong

LEGACY_MAGICS = (0, 1)
MESSAGE_SIZE_MIN = 26
"""The size of a magic 0 message with no key or value. No batch in any format can be smaller."""

_HEAD = Struct(">qiIbb")
_TIMESTAMP = Struct(">q")
_SIZE = Struct(">i")
_LENGTH_END = 12
_CRC_END = 16
_NO_TIMESTAMP = -1
_ATTRIBUTES_MASKS = (0x07, 0x0F)
"""Masks for the codec and timestamp type bits, indexed by magic. Format 2 uses the same bits."""
_LZ4_DESCRIPTOR_AT = 4
_LZ4_CONTENT_SIZE_FLAG = 0x08


class Message(NamedTuple):
    """A legacy message. `body` holds the key and the value, each prefixed with its size."""

    offset: int
    length: int
    crc: int
    magic: int
    attributes: int
    timestamp: int
    body: memoryview
    checked: memoryview
    """The bytes that the checksum covers."""


def read_checked_message(buffer: Buffer, position: int) -> Message:
    """Return the message at `position` after checking its size and checksum. Raises CorruptBatch."""
    try:
        message = _message_at(memoryview(buffer), position)
    except InvalidRecord as error:
        raise CorruptBatch(str(error)) from None

    computed = crc32(message.checked)
    if computed != message.crc:
        raise CorruptBatch(f"Record is corrupt (stored crc = {message.crc}, computed crc = {computed})")
    return message


def offset_range(message: Message) -> tuple[int, int]:
    """Return the first offset in `message`, and how many records it contains.

    An unreadable wrapper counts as one record, and the error is only raised later, by `converted_records`.
    The wrapper is therefore stored and served just like a format 2 batch that has a valid checksum but
    invalid records.
    """
    try:
        inner = _unwrap(message, None)
    except (InvalidRecord, UnsupportedCompression):
        return message.offset, 1
    # With magic 1 the inner offsets are relative (KIP-31), so only their differences count.
    return message.offset - (inner[-1].offset - inner[0].offset), len(inner)


def inner_checksums(buffer: Buffer, position: int) -> list[tuple[int, bool]]:
    """Return the checksum of each record in the message at `position`, and whether it is valid.

    Raises InvalidRecord or UnsupportedCompression.
    """
    inner = _unwrap(_message_at(memoryview(buffer), position), None)
    return [(record.crc, record.crc == crc32(record.checked)) for record in inner]


def converted_records(buffer: Buffer, position: int, allowance: WorkBudget | None) -> bytes:
    """Convert the message at `position` to uncompressed format 2 records.

    Offsets are relative to the first offset, and timestamps are relative to the message's timestamp. Raises
    InvalidRecord, UnsupportedCompression or WorkBudgetExceeded.
    """
    message = _message_at(memoryview(buffer), position)
    inner = _unwrap(message, allowance)

    out = bytearray()
    for inner_message in inner:
        record = bytearray(1)  # the attributes
        put_varlong(record, inner_message.timestamp - message.timestamp)
        put_varlong(record, inner_message.offset - inner[0].offset)
        for field in _key_and_value(inner_message):
            put_varlong(record, -1 if field is None else len(field))
            record += field or b""
        record.append(0)  # the number of headers
        put_varlong(out, len(record))
        out += record
    return bytes(out)


def _message_at(view: memoryview, position: int) -> Message:
    if position + MESSAGE_SIZE_MIN > len(view):
        raise InvalidRecord("Found invalid record structure")
    offset, length, crc, magic, attributes = _HEAD.unpack_from(view, position)
    if magic not in LEGACY_MAGICS:
        raise InvalidRecord(f"Invalid magic found in record: {magic}")

    body_at = position + _HEAD.size + magic * _TIMESTAMP.size
    end = position + _LENGTH_END + length
    if not body_at + 2 * _SIZE.size <= end <= len(view):
        raise InvalidRecord(f"Found record size {length} in a message with magic {magic}")

    timestamp = _TIMESTAMP.unpack_from(view, position + _HEAD.size)[0] if magic else _NO_TIMESTAMP
    attributes &= _ATTRIBUTES_MASKS[magic]
    return Message(
        offset, length, crc, magic, attributes, timestamp, view[body_at:end], view[position + _CRC_END : end]
    )


def _key_and_value(message: Message) -> Iterator[memoryview | None]:
    position = 0
    body = message.body
    for _ in range(2):
        size = int.from_bytes(body[position : position + _SIZE.size], "big", signed=True)
        start = position + _SIZE.size
        position = start + max(size, 0)
        if position > len(body):
            raise InvalidRecord("Found invalid record structure")
        yield None if size < 0 else body[start:position]


def _unwrap(message: Message, allowance: WorkBudget | None) -> list[Message]:
    """Return the messages in a wrapper, or the message itself if it is not compressed."""
    codec = codec_of(message.attributes)
    if codec is Codec.NONE:
        return [message]

    _, value = _key_and_value(message)
    if not value:
        raise InvalidRecord(f"Found invalid compressed record set with null value (magic = {message.magic})")
    if codec is Codec.LZ4 and message.magic == 0:
        value = _with_lz4_checksum(value)
    content = memoryview(decompress(codec, value, allowance))

    position = 0
    inner = list[Message]()
    while position < len(content):
        inner.append(_message_at(content, position))
        position += _LENGTH_END + inner[-1].length

    if not inner:
        raise InvalidRecord("Found invalid compressed record set with no inner records")
    if any(record.attributes & _ATTRIBUTES_MASKS[0] or record.magic != message.magic for record in inner):
        raise InvalidRecord("Inner messages must not be compressed, and must have the magic of their wrapper")
    if not 0 <= inner[-1].offset - inner[0].offset <= message.offset:
        raise InvalidRecord(f"Found invalid inner offsets in the wrapper with offset {message.offset}")
    return inner


def _with_lz4_checksum(frame: memoryview) -> memoryview:
    """Return the LZ4 frame with its header checksum corrected.

    With magic 0, Kafka computed this checksum incorrectly (KIP-57).
    """
    from xxhash import xxh32_intdigest  # imported late, so that it doesn't slow down node startup

    fixed = bytearray(frame)
    has_size = any(flags & _LZ4_CONTENT_SIZE_FLAG for flags in fixed[_LZ4_DESCRIPTOR_AT:][:1])
    end = _LZ4_DESCRIPTOR_AT + (10 if has_size else 2)
    fixed[end : end + 1] = [xxh32_intdigest(fixed[_LZ4_DESCRIPTOR_AT:end]) >> 8 & 0xFF]
    return memoryview(fixed)
