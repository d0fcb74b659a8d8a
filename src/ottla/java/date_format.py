"""Implements `java.text.SimpleDateFormat` patterns, with the US locale's names and week numbering."""

import re
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from ottla.java.date_mistakes import intended_pattern

FRACTION: Final = "."
"""The letter of an `S` field that holds decimals. Java counts milliseconds there too, so its .5 is 5 ms."""
MONTHS: Final = (
    *("January", "February", "March", "April", "May", "June"),
    *("July", "August", "September", "October", "November", "December"),
)
WEEKDAYS: Final = ("Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday")
_PART: Final = re.compile(r"''|'(?P<quoted>(?:[^']|'')*+)'|(?P<letter>[a-zA-Z])(?P=letter)*|.", re.DOTALL)
NUMBERS: Final[dict[str, Callable[[datetime], int]]] = {
    "y": lambda at: at.year,
    "Y": lambda at: _week(at)[0],
    "M": lambda at: at.month,
    "L": lambda at: at.month,
    "w": lambda at: _week(at)[1],
    "W": lambda at: (at.day + 12 - at.isoweekday() % 7) // 7,
    "D": lambda at: at.timetuple().tm_yday,
    "d": lambda at: at.day,
    "F": lambda at: (at.day + 6) // 7,
    "u": lambda at: at.isoweekday(),
    "H": lambda at: at.hour,
    "k": lambda at: at.hour or 24,
    "K": lambda at: at.hour % 12,
    "h": lambda at: at.hour % 12 or 12,
    "m": lambda at: at.minute,
    "s": lambda at: at.second,
    "S": lambda at: at.microsecond // 1000,
}


class PatternField(NamedTuple):
    """A run of the same letter in a pattern, such as `yyyy`."""

    letter: str
    width: int

    @property
    def is_number(self) -> bool:
        is_month_name = self.letter in "ML" and self.width > 2
        return self.letter == FRACTION or (self.letter in NUMBERS and not is_month_name)


def compile_pattern(pattern: str) -> list[PatternField | str]:
    """Split a pattern into fields and literal strings.

    Raises:
        ValueError: If the pattern can't be what the user meant, or with Java's message if it is invalid.
    """
    if (intended := intended_pattern(pattern)) != pattern:
        raise ValueError(f'Some of these letters mean something else in Java. Did you mean "{intended}"?')

    parts: list[PatternField | str] = []
    for token in _PART.finditer(pattern):
        letter = token["letter"]
        if token[0] == "'":
            raise ValueError("Unterminated quote")
        if letter and letter not in NUMBERS and letter not in "GEazZX":
            raise ValueError(f"Illegal pattern character '{letter}'")
        if letter == "X" and len(token[0]) > 3:
            raise ValueError(f"invalid ISO 8601 format: length={len(token[0])}")
        if letter == "S" and (len(token[0]) > 3 or parts[-1:] in (["."], [","])):
            letter = FRACTION

        parts.append(
            PatternField(letter, len(token[0]))
            if letter
            else (token["quoted"] or token[0]).replace("''", "'")
        )
    return parts


def format_date(pattern: Sequence[PatternField | str], at: datetime) -> str:
    """Format a time in its own time zone."""
    return "".join([part if isinstance(part, str) else _format_field(part, at) for part in pattern])


def _format_field(field: PatternField, at: datetime) -> str:
    letter, width = field
    if letter == FRACTION:
        return f"{at.microsecond // 1000:03}".ljust(width, "0")
    if field.is_number:
        number = NUMBERS[letter](at)
        return str(number % 100 if width == 2 and letter in "yY" else number).zfill(width)

    if letter in "MLE":
        name = WEEKDAYS[at.isoweekday() % 7] if letter == "E" else MONTHS[at.month - 1]
        return name if width > 3 else name[:3]
    if letter in "Ga":
        if letter == "G":
            return "AD"
        return "AM" if at.hour < 12 else "PM"
    if letter == "z":
        return "Coordinated Universal Time" if width > 3 and at.tzname() == "UTC" else str(at.tzname())

    offset = f"{at:%z}"[:5]
    if letter == "Z":
        return offset
    return (offset[:3], offset, f"{offset[:3]}:{offset[3:]}")[width - 1] if at.utcoffset() else "Z"


def _week(at: datetime) -> tuple[int, int]:
    """Return the week-based year and the week number. A week belongs to the year of its Saturday."""
    saturday = at.replace(year=2000 + at.year % 400) + timedelta(6 - at.isoweekday() % 7)  # never overflows
    return at.year - at.year % 400 + saturday.year - 2000, (saturday.timetuple().tm_yday + 6) // 7
