"""Formats times by the patterns of `java.text.SimpleDateFormat`."""

import re
import time
from typing import Final

from ottla.cli.java.exceptions import IllegalArgument

_PART: Final = re.compile(r"'(?P<quoted>(?:[^']|'')*)'|(?P<sign>[a-zA-Z])(?P=sign)*|(?P<other>.)", re.DOTALL)
_NUMBERS: Final = {"d": "%d", "D": "%j", "H": "%H", "h": "%I", "m": "%M", "M": "%m", "s": "%S", "u": "%u"}
_WORDS: Final = {
    "E": ("%a", "%A"),
    "M": ("%b", "%B"),
    "a": ("%p", "%p"),
    "z": ("%Z", "%Z"),
    "Z": ("%z", "%z"),
}
"""Formats for up to three letters, and for more."""


def formatted(pattern: str, wall_ms: int) -> str:
    """Format a wall-clock time in the local time zone. Raises IllegalArgument."""
    seconds, milliseconds = divmod(wall_ms, 1000)
    at = time.localtime(seconds)

    def part(found: "re.Match[str]") -> str:
        if found["quoted"] is not None:
            return found["quoted"].replace("''", "'") or "'"
        if found["other"] is not None:
            return found["other"]
        return _field(found["sign"], len(found[0]), at, milliseconds)

    return _PART.sub(part, pattern)


def _field(sign: str, width: int, at: time.struct_time, milliseconds: int) -> str:
    if sign in _NUMBERS and not (sign == "M" and width > 2):
        return str(int(time.strftime(_NUMBERS[sign], at))).zfill(width)
    if sign in _WORDS:
        return time.strftime(_WORDS[sign][width > 3], at)
    if sign == "S":
        return str(milliseconds).zfill(width)
    if sign == "y":
        return str(at.tm_year % 100).zfill(2) if width == 2 else str(at.tm_year).zfill(width)
    raise IllegalArgument(f"Illegal pattern character '{sign}'")
