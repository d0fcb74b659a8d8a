"""Reads and writes JSON the way Jackson does, using msgspec and correcting the few differences."""

import json
import re
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any, Final, NoReturn

import msgspec

from ottla.connect.api.errors import DataError
from ottla.connect.values.numbers import float_unless_lossy

_encode: Final = msgspec.json.Encoder().encode
_encode_lines: Final = msgspec.json.Encoder().encode_lines
FRACTION_PARSERS: Final[dict[type, Callable[[Any], Any]]] = {float: float_unless_lossy, Decimal: Decimal}
"""How to read a fractional number, by the type that the reader prefers."""
_DECODERS: Final = {
    kind: msgspec.json.Decoder(float_hook=parse).decode for kind, parse in FRACTION_PARSERS.items()
}
_ESCAPE_OR_ASTRAL: Final = re.compile(rb"\\\\|\\u00..|[\xf0-\xf4]...", re.DOTALL)
_BACKSLASH: Final = ord("\\")
"""Searching for this one byte first is several times as fast as searching for a whole escape."""
_ASTRAL_STARTS: Final = range(0xF0, 0xF5)
"""The bytes that start a UTF-8 character above U+FFFF."""
_STRING_OR_ZEROS: Final = re.compile(r'("(?:[^"\\]++|\\.)*+"?)|(?<![0-9.])0+(?=[0-9])', re.DOTALL)


def write_json(tree: Any) -> bytes:
    """Serialize a tree of built-in values and `msgspec.Raw` to JSON. Raises DataError."""
    try:
        data = _encode(tree)
    except UnicodeEncodeError:
        raise DataError("A string is not valid Unicode: it contains an unpaired surrogate.") from None
    if (_BACKSLASH in data and b"\\u00" in data) or (not data.isascii() and _has_astral(data)):
        return _ESCAPE_OR_ASTRAL.sub(_escape, data)
    return data


def write_json_lines(trees: Sequence[Any]) -> list[bytes]:
    """Serialize each tree, faster than calling `write_json` in a loop. Raises ValueError."""
    data = _encode_lines(trees)
    if b"\\u00" in data or (not data.isascii() and _has_astral(data)):
        data = _ESCAPE_OR_ASTRAL.sub(_escape, data)
    return data.split(b"\n")[:-1]


def read_json(data: bytes | msgspec.Raw, fractions: type[float] | type[Decimal]) -> Any:
    """Parse `data` as JSON, returning None if it is blank. Raises DataError."""
    try:
        return _DECODERS[fractions](data)
    except (ValueError, ArithmeticError, msgspec.DecodeError):
        return _read_leniently(bytes(data), FRACTION_PARSERS[fractions])


def read_strict_json(data: bytes, fractions: type[float] | type[Decimal]) -> Any:
    """Like `read_json`, but without the deviations from the standard that Kafka accepts."""
    try:
        return _DECODERS[fractions](data)
    except (ValueError, ArithmeticError, RecursionError, msgspec.DecodeError):
        raise DataError("The value is not JSON. Use StringConverter for plain text.") from None


def _has_astral(data: bytes) -> bool:
    """Return whether UTF-8 data contains a character above U+FFFF. Much faster than using a regex."""
    return any(map(data.__contains__, _ASTRAL_STARTS))


def _escape(match: re.Match[bytes]) -> bytes:
    """Escape a character as Jackson does, with upper-case hex digits and surrogate pairs above U+FFFF."""
    if match[0].startswith(b"\\"):
        return match[0][:2] + match[0][2:].upper()
    units = match[0].decode().encode("utf-16-be").hex().upper()
    return f"\\u{units[:4]}\\u{units[4:]}".encode()


def _read_leniently(data: bytes, fractions: Callable[[str], Any]) -> Any:
    """Parse the non-standard JSON that Kafka accepts.

    This covers byte order marks, UTF-16, leading zeros and huge exponents.
    """
    try:
        text = _STRING_OR_ZEROS.sub(r"\1", data.decode(json.detect_encoding(data)))
        return json.loads(
            text.strip(" \t\r\n") or "null", parse_float=fractions, parse_constant=_reject_constant
        )
    except json.JSONDecodeError as error:
        reason = f"it is not JSON near character {error.pos + 1}"
    except UnicodeDecodeError:
        reason = "it is not text"
    except (ValueError, ArithmeticError):
        reason = "it contains a number that JSON does not allow, or that is too large"

    advice = "Use StringConverter for plain text, and ByteArrayConverter for other formats."
    if data.startswith(b"\x00"):
        advice = "It looks like Avro or Protobuf from a schema registry, which needs its own converter."
    raise DataError(
        f"Converting byte[] to Kafka Connect data failed due to serialization error: {reason}. {advice}"
    )


def _reject_constant(constant: str) -> NoReturn:
    raise ValueError
