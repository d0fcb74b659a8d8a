"""Encodes and decodes the protocol's primitive types, checking every length against the frame.

The types are defined in Kafka's protocol guide («Protocol Primitive Types») and KIP-482 (compact types,
tagged fields). Because this code runs many times per request, it binds struct methods once, and checks for
the common cases first.
"""

import struct
from collections.abc import Callable
from struct import Struct
from typing import Any, Final, TypeAlias

from mypy_extensions import mypyc_attr

from ottla.protocol.errors import KafkaError

pack_int8: Final = Struct(">b").pack
pack_int16: Final = Struct(">h").pack
pack_int32: Final = Struct(">i").pack
pack_int64: Final = Struct(">q").pack
pack_uint16: Final = Struct(">H").pack
pack_uint32: Final = Struct(">I").pack
pack_float64: Final = Struct(">d").pack
pack_bool: Final = Struct(">?").pack
pack_uuid: Final = Struct("16s").pack
_IntUnpacker = Callable[[memoryview, int], tuple[int]]
_int16: Final[_IntUnpacker] = Struct(">h").unpack_from
_int32: Final[_IntUnpacker] = Struct(">i").unpack_from
_int64: Final[_IntUnpacker] = Struct(">q").unpack_from
_uint16: Final[_IntUnpacker] = Struct(">H").unpack_from
_uint32: Final[_IntUnpacker] = Struct(">I").unpack_from
_float64: Final[Callable[[memoryview, int], tuple[float]]] = Struct(">d").unpack_from

_FEW: Final = 9
"""int32 arrays shorter than this use precompiled structs. Most such arrays are short replica lists."""
_few_int32s: Final = tuple(Struct(f">{count}i").unpack_from for count in range(_FEW))
_pack_few_int32s: Final = tuple(Struct(f">i{count}i").pack for count in range(_FEW))
_pack_few_compact_int32s: Final = tuple(Struct(f">B{count}i").pack for count in range(_FEW))

Bytes: TypeAlias = bytes | bytearray | memoryview

ZERO_UUID: Final = bytes(16)
ELEMENTS_MAX: Final = 200_000
_VARINT_BYTES_MAX: Final = 5
_UNKNOWN_TAG: Final = 20
"""The number of elements that each unknown tagged field is charged against the element limit. The charge is
high because normal messages have few or no unknown fields."""
_SHORT_STRING_MAX: Final = 100
"""Strings longer than this count against the element limit. A string is charged one element for each multiple
of this size."""
STRING_MAX: Final = 0x7FFF
"""The maximum length of a string in bytes, which is the same in every version."""


@mypyc_attr(allow_interpreted_subclasses=True)
class ProtocolError(Exception):
    """The received data is not a valid message. The connection must be closed."""


class TooManyElements(ProtocolError):
    """A frame contains more elements than its reader allows."""


class UnsupportedVersion(KafkaError):
    """The version doesn't exist, or doesn't support one of the fields that are set."""


class StringTooLong(ValueError):
    """A string can't be encoded, because it is longer than 32,767 bytes."""

    def __init__(self, size: int) -> None:
        super().__init__(f"A string of {size} bytes is too long for the protocol, which allows {STRING_MAX}")


def decode_lossy(data: bytes | bytearray | memoryview) -> str:
    """Decode invalid UTF-8 with replacement characters, as Java does.

    Raises ProtocolError if the replacement characters make the string too long to be encoded again.
    """
    text = str(data, "utf-8", "replace")
    if len(text.encode()) > STRING_MAX:
        raise ProtocolError("a string is too long after its invalid UTF-8 is replaced")
    return text


@mypyc_attr(allow_interpreted_subclasses=True)
class Reader:
    """Decodes a frame from start to end. All methods raise ProtocolError for invalid data.

    `elements_max` limits the total number of array elements, tagged fields and long strings in the frame,
    because these determine how much memory and time decoding takes.
    """

    __slots__ = ("at", "elements_left", "frame")

    def __init__(self, frame: Bytes, start: int = 0, *, elements_max: int = ELEMENTS_MAX) -> None:
        self.frame = memoryview(frame)
        self.at = start
        self.elements_left = elements_max

    @property
    def remaining(self) -> int:
        return len(self.frame) - self.at

    # Numbers

    def unpack(self, fixed: Struct) -> tuple[Any, ...]:
        """Decode several fixed-size fields at once."""
        at = self.at
        try:
            values = fixed.unpack_from(self.frame, at)
        except struct.error:
            raise self._short(fixed.size) from None
        self.at = at + fixed.size
        return values

    def int8(self) -> int:
        at = self.at
        try:
            byte = self.frame[at]
        except IndexError:
            raise self._short(1) from None
        self.at = at + 1
        return byte if byte < 0x80 else byte - 0x100

    def int16(self) -> int:
        at = self.at
        try:
            (value,) = _int16(self.frame, at)
        except struct.error:
            raise self._short(2) from None
        self.at = at + 2
        return value

    def int32(self) -> int:
        at = self.at
        try:
            (value,) = _int32(self.frame, at)
        except struct.error:
            raise self._short(4) from None
        self.at = at + 4
        return value

    def int64(self) -> int:
        at = self.at
        try:
            (value,) = _int64(self.frame, at)
        except struct.error:
            raise self._short(8) from None
        self.at = at + 8
        return value

    def uint16(self) -> int:
        at = self.at
        try:
            (value,) = _uint16(self.frame, at)
        except struct.error:
            raise self._short(2) from None
        self.at = at + 2
        return value

    def uint32(self) -> int:
        at = self.at
        try:
            (value,) = _uint32(self.frame, at)
        except struct.error:
            raise self._short(4) from None
        self.at = at + 4
        return value

    def float64(self) -> float:
        at = self.at
        try:
            (value,) = _float64(self.frame, at)
        except struct.error:
            raise self._short(8) from None
        self.at = at + 8
        return value

    def boolean(self) -> bool:
        at = self.at
        try:
            byte = self.frame[at]
        except IndexError:
            raise self._short(1) from None
        self.at = at + 1
        return byte != 0

    def uuid(self) -> bytes:
        return self.take(16).tobytes()

    def unsigned_varint(self) -> int:
        at = self.at
        try:
            byte = self.frame[at]
        except IndexError:
            raise self._short(1) from None
        if byte < 0x80:
            self.at = at + 1
            return byte
        return self._long_varint()

    # Strings and bytes

    def string(self) -> str:
        text = self.nullable_string()
        if text is None:
            raise ProtocolError("a non-nullable string is null")
        return text

    def nullable_string(self) -> str | None:
        size = self.int16()
        return None if size < 0 else self._text(self.at, size)

    def compact_string(self) -> str:
        text = self.compact_nullable_string()
        if text is None:
            raise ProtocolError("a non-nullable string is null")
        return text

    def compact_nullable_string(self) -> str | None:
        at = self.at
        try:
            size = self.frame[at]
        except IndexError:
            raise self._short(1) from None
        if size >= 0x80:
            size = self.unsigned_varint()
            return self._text(self.at, size - 1)
        if size == 0:
            self.at = at + 1
            return None
        return self._text(at + 1, size - 1)

    def byte_string(self) -> bytes:
        return self._sized(self.int32()).tobytes()

    def nullable_byte_string(self) -> bytes | None:
        size = self.int32()
        return None if size < 0 else self.take(size).tobytes()

    def compact_byte_string(self) -> bytes:
        return self._sized(self.unsigned_varint() - 1).tobytes()

    def compact_nullable_byte_string(self) -> bytes | None:
        size = self.unsigned_varint() - 1
        return None if size < 0 else self.take(size).tobytes()

    def records(self) -> memoryview:
        """Return records as a view of the frame, which is valid until the frame's buffer is reused."""
        return self._sized(self.int32())

    def nullable_records(self) -> memoryview | None:
        size = self.int32()
        return None if size < 0 else self.take(size)

    def compact_records(self) -> memoryview:
        return self._sized(self.unsigned_varint() - 1)

    def compact_nullable_records(self) -> memoryview | None:
        size = self.unsigned_varint() - 1
        return None if size < 0 else self.take(size)

    def take(self, size: int) -> memoryview:
        """Return the next `size` bytes as a view of the frame."""
        start = self.at
        end = start + size
        if end > len(self.frame):
            raise self._short(size)
        self.at = end
        return self.frame[start:end]

    # Arrays. These methods return the element count. `element_min` is the minimum size of an element in
    # bytes.

    def array(self, element_min: int) -> int:
        return self._elements(self.int32(), element_min)

    def nullable_array(self, element_min: int) -> int | None:
        count = self.int32()
        return None if count < 0 else self._elements(count, element_min)

    def compact_array(self, element_min: int) -> int:
        return self._elements(self.unsigned_varint() - 1, element_min)

    def compact_nullable_array(self, element_min: int) -> int | None:
        count = self.unsigned_varint() - 1
        return None if count < 0 else self._elements(count, element_min)

    def int32s(self, count: int) -> list[int]:
        """Decode the elements of an int32 array, which is the most common kind."""
        at = self.at
        self.at = at + 4 * count
        if count < _FEW:
            return list(_few_int32s[count](self.frame, at))
        return list(struct.unpack_from(f">{count}i", self.frame, at))

    def numbers(self, count: int, code: str) -> list[int]:
        """Decode the elements of an array of numbers with the struct format `code`."""
        return list(self.unpack(Struct(f">{count}{code}")))

    # Tagged fields (KIP-482)

    def next_tag(self) -> tuple[int, int]:
        """Return the next field's tag and end position. Like Kafka, we accept tags in any order."""
        tag = self.unsigned_varint()
        self._spend(1)
        end = self.unsigned_varint() + self.at
        if end > len(self.frame):
            raise self._short(end - self.at)
        return tag, end

    def end_tag(self, end: int) -> None:
        if self.at != end:
            raise ProtocolError(f"a tagged field is {end - self.at} bytes longer than its content")

    def skip_tags(self) -> None:
        """Skip all tagged fields, which newer peers may send."""
        count = self.unsigned_varint()
        if count:
            self._skip(count)

    def skip_more_tags(self) -> None:
        """Like `skip_tags`, for when the caller has already read a non-zero first byte of the count."""
        self.at -= 1
        self._skip(self.unsigned_varint())

    # Private

    def _skip(self, count: int) -> None:
        self._spend(_UNKNOWN_TAG * count)
        for _ in range(count):
            _, self.at = self.next_tag()

    def _spend_on_text(self, size: int) -> None:
        self._spend(size // _SHORT_STRING_MAX)

    def _text(self, start: int, size: int) -> str:
        end = start + size
        if end > len(self.frame) or size > _SHORT_STRING_MAX:
            if end > len(self.frame) or size > STRING_MAX:
                raise self._short(size)
            self._spend_on_text(size)
        self.at = end
        try:
            return str(self.frame[start:end], "utf-8")
        except UnicodeDecodeError:
            return decode_lossy(self.frame[start:end])

    def _sized(self, size: int) -> memoryview:
        if size < 0:
            raise ProtocolError("a non-nullable bytes field is null")
        return self.take(size)

    def _elements(self, count: int, element_min: int) -> int:
        if count <= 0:
            if count:
                raise ProtocolError("a non-nullable array is null")
            return 0
        if count * element_min > len(self.frame) - self.at:
            raise self._short(count * element_min)
        self._spend(count)
        return count

    def _spend(self, count: int) -> None:
        self.elements_left -= count
        if self.elements_left < 0:
            raise TooManyElements("one frame has too many elements")

    def _long_varint(self) -> int:
        value = 0
        for index in range(_VARINT_BYTES_MAX):
            try:
                byte = self.frame[self.at]
            except IndexError:
                raise self._short(1) from None
            self.at += 1
            value |= (byte & 0x7F) << (7 * index)
            if byte < 0x80 and value <= 0xFFFFFFFF:
                return value
        raise ProtocolError(f"a varint is longer than {_VARINT_BYTES_MAX} bytes")

    def _short(self, size: int) -> ProtocolError:
        return ProtocolError(f"{size} bytes announced, {max(self.remaining, 0)} left")


def put_unsigned_varint(out: bytearray, value: int) -> None:
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)


def put_varint(out: bytearray, value: int) -> None:
    if 0 <= value < 64:
        out.append(value << 1)
    else:
        put_unsigned_varint(out, (value << 1) ^ (value >> 31))


def put_varlong(out: bytearray, value: int) -> None:
    if 0 <= value < 64:
        out.append(value << 1)
    else:
        put_unsigned_varint(out, (value << 1) ^ (value >> 63))


def put_string(out: bytearray, text: str) -> None:
    data = text.encode()
    try:
        out += pack_int16(len(data))
    except struct.error:
        raise StringTooLong(len(data)) from None
    out += data


def put_nullable_string(out: bytearray, text: str | None) -> None:
    if text is None:
        out += b"\xff\xff"
    else:
        put_string(out, text)


def put_compact_string(out: bytearray, text: str) -> None:
    data = text.encode()
    size = len(data) + 1
    if size < 0x80:
        out.append(size)
    elif len(data) <= STRING_MAX:
        put_unsigned_varint(out, size)
    else:
        raise StringTooLong(len(data))
    out += data


def put_compact_nullable_string(out: bytearray, text: str | None) -> None:
    if text is None:
        out.append(0)
    else:
        put_compact_string(out, text)


def put_bytes(out: bytearray, data: Bytes) -> None:
    out += pack_int32(len(data))
    out += data


def put_nullable_bytes(out: bytearray, data: Bytes | None) -> None:
    if data is None:
        out += b"\xff\xff\xff\xff"
    else:
        put_bytes(out, data)


def put_compact_bytes(out: bytearray, data: Bytes) -> None:
    put_unsigned_varint(out, len(data) + 1)
    out += data


def put_compact_nullable_bytes(out: bytearray, data: Bytes | None) -> None:
    if data is None:
        out.append(0)
    else:
        put_compact_bytes(out, data)


def put_compact_array(out: bytearray, count: int) -> None:
    if count < 0x7F:
        out.append(count + 1)
    else:
        put_unsigned_varint(out, count + 1)


def put_int32s(out: bytearray, values: list[int]) -> None:
    """Append an int32 array, prefixed with its length."""
    count = len(values)
    if count < _FEW:
        out += _pack_few_int32s[count](count, *values)
    else:
        out += struct.pack(f">i{count}i", count, *values)


def put_compact_int32s(out: bytearray, values: list[int]) -> None:
    count = len(values)
    if count < _FEW:
        out += _pack_few_compact_int32s[count](count + 1, *values)
    else:
        put_unsigned_varint(out, count + 1)
        out += struct.pack(f">{count}i", *values)


def put_numbers(out: bytearray, values: list[int], code: str) -> None:
    """Append the elements of an array of numbers with the struct format `code`."""
    out += struct.pack(f">{len(values)}{code}", *values)


def put_tags(out: bytearray, tags: list[tuple[int, bytearray]]) -> None:
    """Append tagged fields, in the order of their tags."""
    put_unsigned_varint(out, len(tags))
    for tag, field in tags:
        put_unsigned_varint(out, tag)
        put_unsigned_varint(out, len(field))
        out += field
