"""Splits strings like Java's `String.split`, which drops trailing empty strings."""


def split(text: str, separator: str) -> list[str]:
    return drop_trailing_empty(text.split(separator))


def drop_trailing_empty(parts: list[str]) -> list[str]:
    """Drop trailing empty parts. A single part is always kept, even if it is empty."""
    if len(parts) == 1:
        return parts

    count = len(parts)
    while count and not parts[count - 1]:
        count -= 1
    return parts[:count]
