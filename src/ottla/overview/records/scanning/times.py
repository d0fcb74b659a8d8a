"""Parses the times that users enter."""

import re
from datetime import tzinfo

from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.overview.units import parse_duration
from ottla.schemas.iso_times import parse_iso_timestamp


def parse_time(text: str, now_ms: int, zone: tzinfo | None) -> int:
    """Parse `15m`, `15m ago`, a date or a timestamp into epoch milliseconds. Raises ReadRefused.

    Args:
        zone: The time zone to use if the text doesn't specify one. None means the local time zone.
    """
    text = text.strip()
    # Unlike in a retention period, mistaking `m` for months loses nothing here.
    ago = re.sub("m$", "min", text.removesuffix(" ago"))
    if (ago_ms := parse_duration(ago)) is not None:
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
