"""Formats timestamps using `java.text.SimpleDateFormat` patterns."""

from datetime import UTC, datetime, timedelta

from ottla.cli.java.exceptions import IllegalArgument
from ottla.java.date_format import compile_pattern, format_date


def formatted(pattern: str, wall_ms: int) -> str:
    """Format a wall-clock time in the local time zone.

    Raises:
        IllegalArgument: If the pattern is invalid.
    """
    try:
        parts = compile_pattern(pattern)
    except ValueError as error:
        raise IllegalArgument(str(error)) from None
    return format_date(parts, (datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=wall_ms)).astimezone())
