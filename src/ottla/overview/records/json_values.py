"""Parses, compares and prints the JSON values that searches work with."""

import json
from decimal import Decimal
from typing import Any, Final

from ottla.overview.records.mask_rules import PARTS_MAX

NOT_JSON: Final = object()
# Unlike msgspec, the standard library accepts the NaN that decoded Avro can contain.
_decode: Final = json.JSONDecoder(parse_float=Decimal, parse_constant=str).decode
_encode: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=float).encode


def parse_json(text: str) -> Any:
    """Return the value with exact decimals, or NOT_JSON if the text is invalid or too large to parse."""
    if len(text) > PARTS_MAX and sum(map(text.count, ",[{")) > PARTS_MAX:
        return NOT_JSON
    try:
        return _decode(text)
    except (ValueError, ArithmeticError, RecursionError):
        return NOT_JSON


def value_text(value: Any) -> str:
    """Return a value as a user would type it: a string without quotes, and anything else as JSON."""
    try:
        return str(value) if isinstance(value, str | Decimal) else _encode(value)
    except RecursionError:
        return "…"


class Term:
    """A value that a user has typed. `7` equals the string "7", and the numbers 7 and 7.0."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.parsed = parse_json(text)

    def equals(self, value: Any) -> bool:
        if isinstance(value, str):
            return value == self.text
        pairs = [(value, self.parsed)]
        for one, other in pairs:  # also visits the pairs that the loop appends
            if isinstance(one, dict) and isinstance(other, dict) and one.keys() == other.keys():
                pairs += [(one[name], other[name]) for name in one]
            elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
                pairs += zip(one, other, strict=True)
            elif one != other or isinstance(one, bool) != isinstance(other, bool):  # in Python, True == 1
                return False
        return True
