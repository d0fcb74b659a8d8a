"""Formats timestamps using `java.text.SimpleDateFormat` patterns."""

from datetime import UTC, datetime, timedelta

from ottla.cli.java.exceptions import IllegalArgument
from ottla.java.date_format import PatternField, compile_pattern, format_date


def date_pattern(option: str | None) -> list[PatternField | str]:
    """Compile the value of `--date-format`, raising IllegalArgument if it is invalid."""
    try:
        return compile_pattern(option or "yyyy-MM-dd HH:mm:ss:SSS")
    except ValueError as error:
        raise IllegalArgument(str(error)) from None


def formatted(pattern: list[PatternField | str], wall_ms: int) -> str:
    """Format a wall-clock time in the local time zone."""
    at = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=wall_ms)
    return format_date(pattern, at.astimezone())
