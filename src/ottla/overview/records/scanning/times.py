"""Parses the times and durations that users enter."""

import re
from datetime import tzinfo
from typing import Final

from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.schemas.iso_times import parse_iso_timestamp

_DURATION: Final = re.compile(r"(\d{1,6}) ?(s|m|min|h|d)")
_UNITS_S: Final = {"s": 1, "m": 60, "min": 60, "h": 3600, "d": 86_400}


def parse_duration(text: str) -> int | None:
    """Parse a duration such as `15m` into milliseconds, returning None if the text isn't a duration."""
    match = _DURATION.fullmatch(text)
    return int(match[1]) * _UNITS_S[match[2]] * 1000 if match else None


def parse_time(text: str, now_ms: int, zone: tzinfo | None) -> int:
    """Parse `15m`, `15m ago`, a date or a timestamp into epoch milliseconds. Raises ReadRefused.

    Args:
        zone: The time zone to use if the text doesn't specify one. None means the local time zone.
    """
    text = text.strip()
    if (ago_ms := parse_duration(text.removesuffix(" ago"))) is not None:
        return max(0, now_ms - ago_ms)
    if re.fullmatch(r"[0-9]{13}", text):  # 12 or 14 digits are more likely a date, as in 20260211213015
        return int(text)

    try:
        time = parse_iso_timestamp(text)
        return max(0, round(time.replace(tzinfo=time.tzinfo or zone).timestamp() * 1000))
    except (ValueError, OverflowError, OSError):
        raise ReadRefused(
            Text(
                "Invalid time '{text}'. Use a duration such as 15m, or a date such as 2026-03-01 14:30.",
                text=text,
            )
        ) from None
