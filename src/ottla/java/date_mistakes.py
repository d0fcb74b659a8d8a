"""Finds the `SimpleDateFormat` pattern that a user probably meant.

Java accepts almost any letters, so `DD/MM/YYYY` silently stands for the day of the year, the month, and the
year of the week. A letter counts as a mistake only if the fields around it leave no other reading.
"""

import re
from typing import Final

_OTHER_SPELLINGS: Final = {
    # strftime
    "%Y": "yyyy",
    "%y": "yy",
    "%m": "MM",
    "%b": "MMM",
    "%B": "MMMM",
    "%d": "dd",
    "%e": "d",
    "%j": "DDD",
    "%a": "EEE",
    "%A": "EEEE",
    "%H": "HH",
    "%I": "hh",
    "%p": "a",
    "%M": "mm",
    "%S": "ss",
    "%f": "SSSSSS",
    "%z": "Z",
    "%Z": "z",
    "%F": "yyyy-MM-dd",
    "%T": "HH:mm:ss",
    "%-d": "d",
    "%-m": "M",
    "%-H": "H",
    # SQL, .NET, ISO 8601 and Spanish
    "HH24": "HH",
    "HH12": "hh",
    "MI": "mm",
    "MON": "MMM",
    "fff": "SSS",
    "ss.ms": "ss.SSS",
    "tt": "a",
    "T": "'T'",
    "AAAA": "yyyy",
    "AA": "yy",
}
_QUOTED: Final = "'[^']*'?"
_OTHER_SPELLING: Final = re.compile("|".join([_QUOTED, *map(re.escape, _OTHER_SPELLINGS)]))
_FIELD: Final = re.compile(rf"{_QUOTED}|([a-zA-Z])\1*")
_UNPADDED_RUN: Final = re.compile(rf"{_QUOTED}|(?<![MdHhms])(?P<run>Md|dM|Hms|Hm|hm)(?![MdHhms])")
_HOURS: Final = frozenset("HkKh")
_DAYS_AND_YEARS: Final = frozenset("dDyY")
_NEXT_IN_TIME: Final = dict.fromkeys(_HOURS, "mm") | {"m": "ss", "s": "SSS"}


def intended_pattern(pattern: str) -> str:
    """Return the pattern with its mistakes corrected, or unchanged if it has none."""
    pattern = _OTHER_SPELLING.sub(lambda found: _OTHER_SPELLINGS.get(found[0], found[0]), pattern)
    fields = [found[0] for found in _FIELD.finditer(pattern) if found[1]]

    # Each step relies on the corrections before it: in `DD/mm/aaaa`, the year reveals the month, and the
    # month reveals the day.
    for correct in (_year, _month_or_time, _day_or_hour):
        for index in range(len(fields)):
            fields[index] = correct(fields, index)

    corrected = iter(fields)
    pattern = _FIELD.sub(lambda found: next(corrected) if found[1] else found[0], pattern)

    # Without padding, 11 January and 1 November would both be 111.
    return _UNPADDED_RUN.sub(
        lambda found: "".join(letter * 2 for letter in found["run"]) if found["run"] else found[0], pattern
    )


def _year(fields: list[str], index: int) -> str:
    field = fields[index]
    letters = {other[0] for other in fields}

    if field[0] == "Y" and "w" not in letters:
        return field.lower()
    if field[0] == "y" and "w" in letters and letters.isdisjoint("YMLD"):
        return field.upper()  # otherwise the last days of December fall into the year's first week
    if field in ("uu", "uuuu", "aa", "aaaa") and letters.isdisjoint("yYhK"):  # java.time, and "año"
        return "y" * len(field)
    return field


def _month_or_time(fields: list[str], index: int) -> str:
    """Tell months, minutes, seconds and milliseconds apart by their neighbours."""
    field = fields[index]
    if field[0] not in "MmsS" or field.startswith("MMM"):
        return field

    before = [other[0] for other in fields[:index]]
    after = [other[0] for other in fields[index + 1 :]]
    previous = before[-1] if before else ""
    following = after[0] if after else ""

    if previous in _NEXT_IN_TIME:
        starts_date = following in _DAYS_AND_YEARS and "M" not in before and {"M", "m"}.isdisjoint(after)
        expected = _NEXT_IN_TIME[previous]
        if field[0] == expected[0]:
            return field
        return field.upper() if starts_date and field[0] in "Mm" else expected

    if _DAYS_AND_YEARS & {previous, following}:
        return field.upper() if field[0] == "m" and "M" not in before else field
    return field.lower() if field[0] == "M" and following in ("s", "S") else field


def _day_or_hour(fields: list[str], index: int) -> str:
    field = fields[index]
    letters = {other[0] for other in fields}
    has_month = not letters.isdisjoint("ML")

    if field in ("D", "DD") and has_month and not {"d", "dd"} & set(fields):
        return field.lower()
    if field.startswith("ddd"):
        return ("E" if has_month else "D") * len(field)
    if field[0] in "hK" and "a" not in letters:
        return "H" * len(field)
    return field
