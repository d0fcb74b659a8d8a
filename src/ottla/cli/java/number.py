"""Parses integers as Java does, enforcing the range of `int` or `long`."""

import re
from typing import Final

from ottla.cli.java.exceptions import JavaException

_DIGITS: Final = re.compile(r"[+-]?[0-9]+")
INT = 32
LONG = 64
"""The sizes of Java's `int` and `long` in bits."""


def is_number(text: str, bits: int) -> bool:
    limit = 1 << (bits - 1)
    return _DIGITS.fullmatch(text) is not None and -limit <= int(text) < limit


def number(text: str, bits: int = INT) -> int:
    """Parse an integer. If it is invalid, raise JavaException with the message that Java would use."""
    if not is_number(text, bits):
        raise JavaException(f'For input string: "{text}"', "java.lang.NumberFormatException")
    return int(text)
