"""Time zone lookup for connector settings."""

from datetime import UTC, tzinfo
from zoneinfo import ZoneInfo


def time_zone(name: str) -> tzinfo:
    """Look up a time zone by name, raising ValueError if it is unknown."""
    try:
        return UTC if name == "UTC" else ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise ValueError("Use the name of a time zone, such as UTC or Europe/Madrid") from None
