"""Parses times strictly, with `SimpleDateFormat` patterns. A time without a zone is counted as it reads."""

import re
from collections.abc import Sequence
from datetime import date, datetime, timedelta
from typing import Final

from ottla.connect.values.times import DAY_MS, to_ms
from ottla.java.date_format import FRACTION, MONTHS, NUMBERS, WEEKDAYS, PatternField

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
_MONTHS: Final = {name[:size].lower(): number for size in (None, 3) for number, name in enumerate(MONTHS, 1)}
_WORDS: Final = {
    "M": _MONTHS,
    "L": _MONTHS,
    "E": {name[:size].lower(): number or 7 for size in (None, 3) for number, name in enumerate(WEEKDAYS)},
    "a": {"am": 0, "pm": 12},
    "G": {"ad": 1},
    "z": {name.lower(): hours * 60 for name, hours in _ZONE_HOURS.items()},
}
_SAME_AS: Final = {"L": "M", "E": "u", "k": "H", "K": "h", "Z": "z", "X": "z", FRACTION: "S"}
_RANGES: Final = {
    **dict.fromkeys("yY", ("year", 1, 9999)),
    **dict.fromkeys("ML", ("month", 1, 12)),
    **dict.fromkeys("WF", ("week of the month", 1, 6)),
    **dict.fromkeys("Eu", ("weekday", 1, 7)),
    **dict.fromkeys("Hk", ("hour", 0, 24)),
    "w": ("week", 1, 53),
    "D": ("day of the year", 1, 366),
    "d": ("day", 1, 31),
    "h": ("hour", 0, 12),
    "K": ("hour", 0, 11),
    "m": ("minute", 0, 59),
    "s": ("second", 0, 59),
    "S": ("millisecond", 0, 999),
}
_REPEATED: Final = "The format has a field twice, but the two values differ. Check the letters in format."
_UNKNOWN_CENTURY: Final = (
    "The two-digit year could be in the past or in the future. Set two.digit.years.ahead to 0 for dates of "
    "birth, or to the number of years that these dates can lie ahead."
)
_JAVA_YEARS_AHEAD: Final = 19

_HOUR: Final = r"(?:[01]\d|2[0-3])"
_ISO_OFFSETS: Final = [rf"Z|[+-]{_HOUR}{minutes}" for minutes in ("", r"[0-5]\d", r":[0-5]\d")]
_OFFSET: Final = rf"(?i:GMT)[+-](?:{_HOUR}|\d):[0-5]\d|[+-]{_HOUR}[0-5]\d"
_END_OF_TIME: Final = (
    r"(?:[:.]?[0-5]\d){0,2}(?:[.,:]\d+)?"
    r"(?i:\s?[ap]\.?\s?m\.?|\s?h)?"
    r"\s?(?:[A-Z]{1,5})?(?:[+-]\d\d?(?::?\d\d)?)?"
)
_TIME_AFTER_DATE: Final = (
    rf"(?:T|[\s,:_-]{{1,3}}(?=\d\d?(?:[:.]?[0-5]\d|\s?[AaPp])))(?:{_HOUR}|24|\d){_END_OF_TIME}"
    r"|Z|[+-]\d\d:\d\d"
)


class DateParser:
    """Parses strings that match one pattern completely, and that name a time that exists."""

    def __init__(
        self,
        pattern: Sequence[PatternField | str],
        this_year: int,
        *,
        years_ahead: int | None,
        is_date_only: bool,
    ) -> None:
        """Prepare to parse `pattern`.

        Args:
            pattern: The result of `compile_pattern`.
            this_year: The year around which two-digit years are placed.
            years_ahead: How far in the future a two-digit year may lie. If None, it is read as in Java, but
                is rejected if that puts it after next year, because 40 could then be a year of birth.
            is_date_only: Whether the caller discards the time, so that a value may have one that the
                pattern lacks.
        """
        self._fields = [part for part in pattern if isinstance(part, PatternField)]
        self._last_year = this_year + (_JAVA_YEARS_AHEAD if years_ahead is None else years_ahead)
        self._last_clear_year = this_year + 1 if years_ahead is None else self._last_year

        padded = ["", *pattern, ""]
        self._expression = re.compile("".join(map(_expression, padded, pattern, padded[2:])))

        has_time = any(field.letter in "HkKh" for field in self._fields)
        unused_time = _END_OF_TIME if has_time else _TIME_AFTER_DATE
        self._allowed_rest = re.compile(unused_time) if is_date_only else None

    def parse(self, text: str) -> int:
        """Return epoch milliseconds, or raise ValueError with a reason that doesn't reveal the text."""
        match = self._expression.match(text)
        if match is None:
            raise ValueError(self._advice(text))
        numbers = list(map(self._number, self._fields, match.groups()))

        rest = text[match.end() :].rstrip()
        if rest and not (self._allowed_rest and self._allowed_rest.fullmatch(rest)):
            raise ValueError(
                "The value has text after the end of the pattern. Extend format to cover it. An offset with "
                "a colon needs XXX."
            )

        letters = [_SAME_AS.get(field.letter, field.letter) for field in self._fields]
        found = dict(zip(letters, numbers, strict=True))
        if len(found) < len(letters) and [found[letter] for letter in letters] != numbers:
            raise ValueError(_REPEATED)
        day = _day(found)

        # `_day` rolls 31 April over into May and ignores redundant fields, so compare its result with each.
        for letter in "dDwWFuMyY":
            if letter in found and NUMBERS[letter](day) != found[letter]:
                raise ValueError(f"The {_RANGES[letter][0]} doesn't fit the rest of the date.")
        return to_ms(day.date()) + _time_ms(found) - found.get("z", 0) * 60_000

    def _advice(self, text: str) -> str:
        if not text.strip():
            return "The value is empty. For empty CSV cells, set csv.null.field.indicator=BOTH."
        has_names = any(field.letter in "MLE" and not field.is_number for field in self._fields)
        names = " Names of months and days must be in English." if has_names else ""
        return f"Set format to the pattern that the values have.{names}"

    def _number(self, field: PatternField, text: str) -> int:
        """Return a field's value, which for a zone is its offset in minutes."""
        letter = field.letter
        if letter == FRACTION:
            return int(text[:3].ljust(3, "0"))
        if letter in "zZX":
            return _offset_minutes(text)
        if not field.is_number:
            return _WORDS[letter][text.lower()]

        number = int(text)
        if letter in "yY" and len(text) not in (4, max(4, field.width)):
            if field.width > 2:
                raise ValueError("The year must have four digits.")
            if len(text) != 2:
                raise ValueError("The year must have two or four digits.")
            number = self._last_year - (self._last_year - number) % 100
            if number > self._last_clear_year:
                raise ValueError(_UNKNOWN_CENTURY)

        name, lowest, highest = _RANGES[letter]
        if not lowest <= number <= highest:
            raise ValueError(f"The {name} is out of range. Check the order of the fields in format.")
        return 0 if (letter, number) in (("k", 24), ("h", 12)) else number


def _expression(previous: PatternField | str, part: PatternField | str, following: PatternField | str) -> str:
    """Return the regular expression for one part of a pattern. Like Java, it skips blanks before a field."""
    if isinstance(part, str):
        return re.escape(part)

    letter, width = part
    touches_number = any(
        isinstance(other, PatternField) and other.is_number for other in (previous, following)
    )
    if letter == "X":
        expression = _ISO_OFFSETS[width - 1]
    elif letter in "zZ":
        expression = f"{_OFFSET}|(?ai:{'|'.join(_WORDS['z'])})"
    elif not part.is_number:
        expression = f"(?ai:{'|'.join(_WORDS[letter])})"
    elif touches_number and width > 1:
        expression = rf"\d{{{4 if letter in 'yY' and width == 3 else width}}}"
    elif letter in ("y", "Y", FRACTION):
        expression = r"\d{1,12}"
    else:
        expression = rf"\d{{1,{max(width, 3 if letter in 'DS' else 2)}}}"
    return rf"[ \t]*+({expression})"


def _offset_minutes(zone: str) -> int:
    offset = re.search(r"([+-])(\d\d?):?(\d\d)?", zone)
    if offset is None:
        return 0 if zone == "Z" else _WORDS["z"][zone.lower()]
    return (int(offset[2]) * 60 + int(offset[3] or 0)) * (-1 if offset[1] == "-" else 1)


def _time_ms(found: dict[str, int]) -> int:
    hour = found.get("H", found.get("h", 0) + found.get("a", 0))
    if found.get("h", hour % 12) != hour % 12:
        raise ValueError(_REPEATED)
    if "a" in found and found["a"] != hour // 12 % 2 * 12:
        raise ValueError("The hour contradicts AM or PM. For a twelve-hour clock, use hh instead of HH.")

    time_ms = ((hour * 60 + found.get("m", 0)) * 60 + found.get("s", 0)) * 1000 + found.get("S", 0)
    if time_ms > DAY_MS:  # 24:00 is the end of the day
        raise ValueError("The hour is out of range.")
    return time_ms


def _day(found: dict[str, int]) -> datetime:
    year = found.get("y", found.get("Y", 1970))
    weekday = found.get("u", 0) % 7

    if "w" in found and not found.keys() & "dD":
        first = date(found.get("Y", year), 1, 1)
        days = 7 * (found["w"] - 1) + weekday - first.isoweekday() % 7
    elif "D" in found and "d" not in found:
        first = date(year, 1, 1)
        days = found["D"] - 1
    else:
        first = date(year, found.get("M", 1), 1)
        if "d" in found or not found.keys() & "uFW":
            days = found.get("d", 1) - 1
        elif "W" in found:
            days = 7 * (found["W"] - 1) + weekday - first.isoweekday() % 7
        else:
            days = 7 * (found.get("F", 1) - 1) + (weekday - first.isoweekday()) % 7

    try:
        return datetime.combine(first + timedelta(days), datetime.min.time())
    except OverflowError:
        raise ValueError("The year is out of range.") from None
