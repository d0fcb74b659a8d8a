"""Parses, compares and formats JSON values for searches."""

import json
from decimal import Decimal
from typing import Any, Final

from ottla.overview.records.masking.rules import PARTS_MAX

NOT_JSON: Final = object()
# Unlike msgspec, the standard library accepts the NaN that decoded Avro can contain.
_decode: Final = json.JSONDecoder(parse_float=Decimal, parse_constant=str).decode
_encode: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=float).encode


def parse_json(text: str) -> Any:
    """Parse JSON with exact decimals, returning NOT_JSON if it is invalid or too large."""
    if len(text) > PARTS_MAX and sum(map(text.count, ",[{")) > PARTS_MAX:
        return NOT_JSON
    try:
        return _decode(text)
    except (ValueError, ArithmeticError, RecursionError):
        return NOT_JSON


def format_value(value: Any) -> str:
    """Return a value as a user would type it: a string without quotes, and anything else as JSON."""
    try:
        return str(value) if isinstance(value, str | Decimal) else _encode(value)
    except RecursionError:
        return "…"


class Term:
    """A search term typed by the user. For example, `7` matches the string "7" and the numbers 7 and 7.0."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.parsed = parse_json(text)

    def equals(self, value: Any) -> bool:
        if isinstance(value, str):
            return value == self.text

        pairs = [(value, self.parsed)]
        for actual, expected in pairs:  # also visits the pairs that the loop appends
            if isinstance(actual, dict) and isinstance(expected, dict) and actual.keys() == expected.keys():
                pairs += [(actual[name], expected[name]) for name in actual]
            elif isinstance(actual, list) and isinstance(expected, list) and len(actual) == len(expected):
                pairs += zip(actual, expected, strict=True)
            # Compare the types too, because True == 1 in Python.
            elif actual != expected or isinstance(actual, bool) != isinstance(expected, bool):
                return False
        return True
