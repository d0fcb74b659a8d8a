"""Parses times like a lenient `SimpleDateFormat` in UTC.

For example, month 13 rolls over to January, and trailing text is ignored.
"""

import re
from collections.abc import Sequence
from datetime import date
from typing import Final

from ottla.connect.converters.values.times import DAY_MS, to_ms
from ottla.java.date_format import MONTHS, WEEKDAYS, PatternField

_NUMBER: Final = re.compile(r"-?\d{1,18}")
_BLANKS: Final = re.compile(r"[ \t]*")
_ZONE_HOURS: Final = {
    "Coordinated Universal Time": 0,
    "UTC": 0,
    "GMT": 0,
    "WEST": 1,
    "WET": 0,
    "BST": 1,
    "CEST": 2,
    "CET": 1,
    "EEST": 3,
    "EET": 2,
    "MSK": 3,
    "JST": 9,
    "KST": 9,
    "AEST": 10,
    "AEDT": 11,
    "EST": -5,
    "EDT": -4,
    "CST": -6,
    "CDT": -5,
    "MST": -7,
    "MDT": -6,
    "PST": -8,
    "PDT": -7,
    "HST": -10,
}
_MONTHS: Final = {name[:size]: number for size in (None, 3) for number, name in enumerate(MONTHS, 1)}
_WORDS: Final = {
    "M": _MONTHS,
    "L": _MONTHS,
    "E": {name[:size]: number for size in (None, 3) for number, name in enumerate(WEEKDAYS)},
    "a": {"AM": 0, "PM": 12},
    "G": {"AD": 1},
    "z": {name: hours * 60 for name, hours in _ZONE_HOURS.items()},
}
_OFFSET: Final = re.compile(r"(?i:GMT)([+-])(\d\d?):([0-5]\d)|([+-])(\d\d)([0-5]\d)", re.ASCII)
_ISO_OFFSETS: Final = [
    re.compile(rf"Z|([+-])(\d\d){minutes}", re.ASCII) for minutes in ("", r"([0-5]\d)", r":([0-5]\d)")
]
_SAME_AS: Final = {"L": "M", "u": "E", "k": "H", "K": "h", "Z": "z", "X": "z"}


def parse_date(pattern: Sequence[PatternField | str], text: str, this_year: int) -> int:
    """Parse a date string, and return it as epoch milliseconds.

    A two-digit year is placed in the century that began 80 years ago. Raises ValueError.
    """
    position = 0
    values = {}
    for part, following in zip(pattern, [*pattern[1:], ""], strict=True):
        if isinstance(part, str):
            if not text.startswith(part, position):
                raise ValueError
            position += len(part)
            continue

        start = _BLANKS.match(text, position).end()  # type: ignore[union-attr]  # the pattern always matches
        if part.is_number:
            is_adjacent = isinstance(following, PatternField) and following.is_number
            number, position = _number(text, start, position + part.width if is_adjacent else None)
            if part.letter in "yY" and part.width <= 2 and position - start == 2 and number >= 0:
                number = this_year - 80 + (number - this_year + 80) % 100
            if (part.letter, number) in (("k", 24), ("h", 12)):
                number = 0
        else:
            number, position = _word(part, text, start)
        values[_SAME_AS.get(part.letter, part.letter)] = number

    hour = values.get("H", values.get("h", 0) + values.get("a", 0))
    minutes = hour * 60 + values.get("m", 0) - values.get("z", 0)
    return _day_ms(values) + (minutes * 60 + values.get("s", 0)) * 1000 + values.get("S", 0)


def _number(text: str, start: int, end: int | None) -> tuple[int, int]:
    match = _NUMBER.match(text, start, end or len(text))
    if match is None or (end or 0) > len(text):
        raise ValueError
    return int(match[0]), match.end()


def _word(field: PatternField, text: str, start: int) -> tuple[int, int]:
    """Parse a name or a time zone, and return its numeric value (minutes for a zone) and its end position."""
    letter = _SAME_AS.get(field.letter, field.letter)
    offset = _ISO_OFFSETS[field.width - 1] if field.letter == "X" else _OFFSET
    if letter == "z" and (match := offset.match(text, start)):
        sign, hours, minutes, *_ = *filter(None, match.groups()), "0", "0", "0"
        if int(hours) > 23:
            raise ValueError
        return (int(hours) * 60 + int(minutes)) * (-1 if sign == "-" else 1), match.end()
    if field.letter != "X" and text[start : start + 4].upper() not in ("GMT+", "GMT-"):
        for name, number in _WORDS[letter].items():
            if text[start : start + len(name)].lower() == name.lower():
                return number, start + len(name)
    raise ValueError


def _day_ms(found: dict[str, int]) -> int:
    years, month = divmod(found.get("M", 1) - 1, 12)
    year = found.get("y", 1970)
    weekday = found.get("E", 0) % 7

    if ("Y" in found and "y" not in found) or ("w" in found and "d" not in found):
        first = _first(found.get("Y", year), 1)
        days = 7 * (found.get("w", 1) - 1) + weekday - first.isoweekday() % 7
    elif "D" in found and "d" not in found:
        first = _first(year, 1)
        days = found["D"] - 1
    else:
        first = _first(year + years, month + 1)
        if "d" in found or not found.keys() & "EFW":
            days = found.get("d", 1) - 1
        elif "W" in found:
            days = 7 * (found["W"] - 1) + weekday - first.isoweekday() % 7
        else:
            days = 7 * (found.get("F", 1) - 1) + (weekday - first.isoweekday()) % 7
    return to_ms(first) + days * DAY_MS


def _first(year: int, month: int) -> date:
    if not 1 <= year <= 9999:
        raise ValueError
    return date(year, month, 1)
