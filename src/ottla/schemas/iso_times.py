"""Strict parsing of the ISO 8601 dates and times that come from records or users.

Python's `fromisoformat` silently misreads strings that only resemble ISO 8601. It accepts any character
between the date and the time, so HL7's `20260211213015-0500` becomes 13:01, and it reads `14.30` as 14:00.
The functions here check the form of the whole string first. They also accept the variations that databases
print: a space instead of the `T`, a space before the offset, and `UTC` instead of `Z`.
"""

import re
from datetime import date, datetime, time
from typing import Final

_DATE: Final = r"(?P<date>\d{4}-\d\d-\d\d | \d{8} | \d{4}-W\d\d-\d | \d{4}W\d{3})"
_TIME: Final = r"""
    (?! \d\d-\d\d$)  # 09-15 is more likely a quarter past nine than an hour with an offset
    (?P<time>
        (?: [01]\d | 2[0-3])
        (?: (?P<colon>:?) \d\d (?: (?P=colon) \d\d (?: [.,]\d+)? )? )?  # only seconds can have a fraction
    )
    (?: [ ]? (?P<offset>
        [Zz] | UTC
        | [+-] (?: 0\d | 1[0-5])  # PostgreSQL's limit, which rejects a range such as 09:00-17:00
          (?: (?: :[0-5]\d){0,2} | (?: [0-5]\d){1,2})
    ) )?
"""
_DATE_FORM: Final = re.compile(_DATE, re.ASCII | re.VERBOSE)
_TIME_FORM: Final = re.compile(f"T? {_TIME}", re.ASCII | re.VERBOSE)
_TIMESTAMP_FORM: Final = re.compile(f"{_DATE} (?: [Tt _] {_TIME})?", re.ASCII | re.VERBOSE)


def parse_iso_date(text: str) -> date:
    """Parse a complete date, such as `2026-02-11` or `20260211`. Raises ValueError."""
    if not _DATE_FORM.fullmatch(text):
        raise ValueError("Expected an ISO 8601 date, such as 2026-02-11")
    return date.fromisoformat(text)


def parse_iso_time(text: str) -> time:
    """Parse a time of day with an optional offset, such as `21:30` or `21:30:15.25Z`. Raises ValueError."""
    if not (found := _TIME_FORM.fullmatch(text)):
        raise ValueError("Expected an ISO 8601 time, such as 21:30:15")
    return _time_from_match(found)


def parse_iso_timestamp(text: str) -> datetime:
    """Parse a timestamp such as `2026-02-11T21:30:15-05:00` or `20260211_213015`. Raises ValueError.

    A date alone means midnight. The result is naive if the string has no offset, and digits beyond
    microseconds are dropped.
    """
    if not (found := _TIMESTAMP_FORM.fullmatch(text)):
        raise ValueError("Expected an ISO 8601 timestamp, such as 2026-02-11T21:30:15Z")
    return datetime.combine(
        date.fromisoformat(found["date"]), _time_from_match(found) if found["time"] else time()
    )


def _time_from_match(found: re.Match[str]) -> time:
    offset = (found["offset"] or "").upper().replace("UTC", "Z")
    return time.fromisoformat(found["time"] + offset)
