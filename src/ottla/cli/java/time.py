"""Parses times and durations into milliseconds, in the formats that Kafka's tools accept."""

import re
from datetime import UTC, datetime, timedelta, timezone
from typing import Final

from ottla.cli.java.exceptions import JavaException
from ottla.java import duration as durations

_DATE_TIME: Final = re.compile(r"(\d{4})-(\d+)-(\d+)T(\d+):(\d+):(\d+)\.(\d{1,3})(Z|[+-]\d{2}(?::?[0-5]\d)?)")
_PARSE_EXCEPTION: Final = "java.text.ParseException"


def parse_date_time_ms(text: str) -> int:
    """Parse `yyyy-MM-ddTHH:mm:ss.SSS`, with an optional time zone that defaults to UTC.

    Raises:
        JavaException: If the string isn't a valid time in that format.
    """
    _, separator, time = text.partition("T")
    if not separator:
        message = "Error parsing timestamp. It does not contain a 'T' according to ISO8601 format"
        raise JavaException(message, _PARSE_EXCEPTION)

    zoned = text if any(sign in time for sign in "+-Z") else f"{text}Z"
    match = _DATE_TIME.fullmatch(zoned)
    if match is None:
        raise JavaException(f'Unparseable date: "{zoned}"', _PARSE_EXCEPTION)

    try:
        year, month, day, hour, minute, second = (int(part) for part in match.groups()[:6])
        moment = datetime(year, month, day, hour, minute, second, tzinfo=_zone(match[8]))
    except ValueError:
        raise JavaException(f'Unparseable date: "{zoned}"', _PARSE_EXCEPTION) from None
    return int(moment.timestamp()) * 1000 + int(match[7].ljust(3, "0"))


def duration_ms(text: str) -> int:
    """Parse a duration in the format `PnDTnHnMn.nS`, raising JavaException if it is invalid."""
    try:
        return durations.duration_ms(text)
    except ValueError as error:
        raise JavaException(str(error), "java.time.format.DateTimeParseException") from None


def _zone(text: str) -> timezone:
    if text == "Z":
        return UTC

    digits = text[1:].replace(":", "").ljust(4, "0")
    offset = timedelta(hours=int(digits[:2]), minutes=int(digits[2:]))
    return timezone(-offset if text[0] == "-" else offset)
