"""Validators for settings, which raise ValueError with the same messages as Kafka."""

from ottla.connect.values.parse_string import BLANKS
from ottla.java.regex import compile_java


def check_no_empty_names(names: list[str]) -> None:
    if not all(names):
        raise ValueError("values must not be empty")


def check_has_entries(entries: list[str]) -> None:
    if not entries:
        raise ValueError("Empty list")


def check_names(names: list[str]) -> None:
    check_has_entries(names)
    check_no_empty_names(names)


def check_not_blank(text: str) -> None:
    if not text.strip(BLANKS):
        raise ValueError("String must be non-empty")


def check_regex(text: str) -> None:
    try:
        compile_java(text)
    except ValueError as error:
        raise ValueError(f"Invalid regex: {error}") from None


def split_pair(text: str) -> list[str]:
    """Split `name:other` into its parts, dropping trailing empty parts as Java's `split` does."""
    return text.rstrip(":").split(":")


def check_regexes(patterns: list[str]) -> None:
    for pattern in patterns:
        check_regex(pattern)
