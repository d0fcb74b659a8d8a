"""Parts of sentences that several subjects need."""

from collections.abc import Iterable

from ottla.overview.text import Text


def listed(names: Iterable[object], most: int = 5) -> str:
    """Join names, like `orders-0, orders-1 and 3 more`."""
    words = [str(name) for name in names]
    if len(words) <= most:
        return ", ".join(words)
    return Text("{names} and {count} more", names=", ".join(words[:most]), count=len(words) - most)


def all_of(names: Iterable[object]) -> str:
    """Join names with `and`."""
    *others, last = map(str, names)
    return Text("{first} and {last}", first=", ".join(others), last=last) if others else last


def one_of(names: Iterable[object]) -> str:
    """Join names with `or`."""
    *others, last = map(str, names)
    return Text("{first} or {last}", first=", ".join(others), last=last) if others else last
