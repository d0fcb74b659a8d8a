"""Shared helpers for formatting lists, durations and sizes in messages."""

from collections.abc import Iterable

from ottla.overview.text import Text


def join_truncated(names: Iterable[object], most: int = 5) -> str:
    """Join up to `most` names and count the rest, as in `orders-0, orders-1 and 3 more`."""
    words = [str(name) for name in names]
    if len(words) <= most:
        return ", ".join(words)
    return Text("{names} and {count} more", names=", ".join(words[:most]), count=len(words) - most)


def join_with_and(names: Iterable[object]) -> str:
    """Join names with `and`."""
    *others, last = map(str, names)
    return Text("{first} and {last}", first=", ".join(others), last=last) if others else last


def join_with_or(names: Iterable[object]) -> str:
    """Join names with `or`."""
    *others, last = map(str, names)
    return Text("{first} or {last}", first=", ".join(others), last=last) if others else last


def format_duration(duration_ms: int) -> str:
    """Format a duration with the largest unit that fits, such as `5 min`."""
    amount, unit = in_largest_unit(duration_ms)
    return f"{amount:.1f} {unit}" if unit == "s" and amount < 10 else f"{amount:.0f} {unit}"


def in_largest_unit(duration_ms: float) -> tuple[float, str]:
    """Convert a duration to the largest unit that gives a value of at least 2, or to seconds."""
    amount = duration_ms / 1000
    unit = "s"
    for factor, larger in ((60, "min"), (60, "h"), (24, "d")):
        if amount < 2 * factor:
            break
        amount = amount / factor
        unit = larger
    return amount, unit


def format_size(size: int) -> str:
    """Format a size in bytes using a suitable unit and at most three digits."""
    amount, decimals, unit = in_three_digits(size)
    return f"{amount:.{decimals}f} {unit}"


def in_three_digits(size: float) -> tuple[float, int, str]:
    """Convert a size in bytes to a suitable unit. Return the amount, the decimals to show, and the unit."""
    unit = "B"
    for larger in ("kB", "MB", "GB", "TB", "PB"):
        if size < 999.5:
            break
        size = size / 1000
        unit = larger
    return size, int(unit != "B" and size < 99.95), unit


def joined(first: Text, *others: Text) -> Text:
    """Join sentences so that each can still be translated."""
    return Text("{first} {rest}", first=first, rest=joined(*others)) if others else first
