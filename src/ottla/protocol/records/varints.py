"""The signed varints used in records (`ByteUtils`). The lowest bit holds the sign."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from ottla.protocol.records.invalid_record import InvalidRecord

if TYPE_CHECKING:
    from mypy_extensions import i64

INVALID_STRUCTURE: Final = "Found invalid record structure"
_INT_BITS: Final = 31
_LONG_BITS: Final = 63
_SMALL_COUNT: Final = 512


def read_varint(data: bytes, at: i64) -> tuple[i64, i64]:
    """Return the 32-bit varint at `at`, and the position after it. Raises InvalidRecord or IndexError."""
    return _read(data, at, _INT_BITS)


def read_varlong(data: bytes, at: i64) -> tuple[i64, i64]:
    """Like `read_varint`, but for 64-bit numbers."""
    return _read(data, at, _LONG_BITS)


def _read(data: bytes, at: i64, bits: i64) -> tuple[i64, i64]:
    byte: i64 = data[at]
    sign = byte & 1
    number = (byte & 0x7F) >> 1
    shift: i64 = 6
    while byte >= 0x80:
        at += 1
        byte = data[at]
        if bits - shift < 7 and byte >> (bits - shift):
            raise InvalidRecord(INVALID_STRUCTURE)
        number |= (byte & 0x7F) << shift
        shift += 7
    return number ^ -sign, at + 1


def encode_varint(number: int) -> bytes:
    """Encode a number of up to 64 bits as a varint."""
    return _SMALL[number] if 0 <= number < _SMALL_COUNT else _encoded(number)


def _encoded(number: int) -> bytes:
    return _unsigned(2 * number if number >= 0 else -2 * number - 1)


def _unsigned(number: int) -> bytes:
    return _BYTES[number] if number < 0x80 else _BYTES[number & 0x7F | 0x80] + _unsigned(number >> 7)


_BYTES: Final = [bytes([byte]) for byte in range(256)]
_SMALL: Final = [_encoded(number) for number in range(_SMALL_COUNT)]
