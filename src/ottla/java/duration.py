"""Parses durations in the `java.time.Duration` format."""

import re
from typing import Final

_DURATION: Final = re.compile(
    r"([-+]?)P(?:([-+]?\d+)D)?(?:T(?=.)(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+)(?:[.,](\d{0,9}))?S)?)?",
    re.IGNORECASE,
)


def duration_ms(text: str) -> int:
    """Parse a `PnDTnHnMn.nS` duration into milliseconds. Raises ValueError."""
    parts = _DURATION.fullmatch(text)
    if parts is None or not any(parts.groups()[1:5]):
        raise ValueError("Text cannot be parsed to a Duration")

    days, hours, minutes, seconds = (int(part or 0) for part in parts.groups()[1:5])
    fraction = int((parts[6] or "").ljust(3, "0")[:3])
    milliseconds = (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000
    milliseconds += -fraction if (parts[5] or "").startswith("-") else fraction
    return -milliseconds if parts[1] == "-" else milliseconds
