"""Encoding and decoding of HTTP request and response bodies."""

import json
from decimal import Decimal
from typing import Any, Final

import msgspec

from ottla.connect.api.errors import DataError
from ottla.connect.converters.json.syntax import write_json
from ottla.connect.converters.json.writing import write_schemaless

_decode: Final = msgspec.json.Decoder(float_hook=Decimal).decode


def parse_json(data: bytes) -> Any:
    """Parse JSON, raising DataError if it is invalid.

    Decimals keep their exact digits, because 1.50 mg doesn't mean the same as 1.5 mg.
    """
    try:
        return _decode(data.removeprefix(b"\xef\xbb\xbf"))
    except (ValueError, ArithmeticError, RecursionError, msgspec.DecodeError):
        raise DataError("The content is not JSON in UTF-8.") from None


def as_json(value: object) -> bytes:
    """Serialize a value as JSON, raising DataError if that isn't possible."""
    try:
        return write_json(write_schemaless(value))
    except RecursionError:
        raise DataError("The value is nested too deeply.") from None


def as_bytes(value: object) -> bytes:
    """Encode a value: bytes as they are, strings as UTF-8, and anything else as JSON. May raise DataError."""
    try:
        if isinstance(value, bytes):
            return value
        return value.encode() if isinstance(value, str) else as_json(value)
    except UnicodeEncodeError:
        raise DataError("The string is not valid Unicode.") from None


def field_of(value: object, path: str) -> str | None:
    """Return the string, number or boolean at a path such as `patient.id`, or None."""
    for name in path.split("."):
        value = value.get(name) if isinstance(value, dict) else None
    if isinstance(value, bool):
        return json.dumps(value)
    return None if value is None or isinstance(value, dict | list | bytes) else str(value)
