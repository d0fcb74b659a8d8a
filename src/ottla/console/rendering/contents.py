"""Lays out keys and values for templates."""

import re
from typing import Final

from ottla.overview.records.decoding import Content, DisplayRecord
from ottla.overview.records.display import in_full, one_line, tokens, visible
from ottla.overview.records.words import Word

_LINE_MAX = 240
_FULL_MAX = 200_000
_COLOURED_MAX = 50_000
_SEARCHED_MAX: Final = 20_000
"""How many characters of a value are searched for the match that a row shows."""
_BEFORE_MATCH: Final = 22
_HEADERS_MAX: Final = 200

Pieces = list[tuple[str, str]]
"""Strings with their CSS classes. The class `match` stands for a `<mark>`."""


def line(content: Content, *needles: str | None, word: Word | None = None) -> Pieces:
    """Return a one-line excerpt of the content that includes the first search match."""
    if word and (pieces := word_line(content, word)):
        return pieces

    pattern = "|".join(re.escape(needle) for needle in needles if needle)
    text = one_line(content, _SEARCHED_MAX if pattern else _LINE_MAX)
    if not pattern or (found := re.search(pattern, text, re.IGNORECASE)) is None:
        return _coloured(content, text[: _LINE_MAX + 1])
    return _around(content, found)


def word_line(content: Content | None, word: Word | None) -> Pieces:
    """Return a one-line excerpt around a word, or nothing if the content doesn't contain it."""
    if not (content and word and word.is_in(content)):
        return []

    excerpt = word.excerpt(content, _BEFORE_MATCH, _LINE_MAX)
    if excerpt is None:  # an integer
        return [("match", one_line(content, _LINE_MAX))]
    if content.format != "binary" and (found := word.pattern.search(one_line(content, _SEARCHED_MAX))):
        return _around(content, found)
    return [("", excerpt.before), ("match", excerpt.match), ("", excerpt.after)]


def header_line(record: DisplayRecord, word: Word | None) -> Pieces:
    """Return the header that contains a word, if neither the key nor the value does."""
    if word is None or word.is_in(record.key) or word.is_in(record.value):
        return []
    for name, value in record.headers:
        if pieces := word_line(value, word):
            return [("json-name", f"{visible(name[:_LINE_MAX])}: "), *pieces]
    return []


def _around(content: Content, found: re.Match[str]) -> Pieces:
    text = found.string
    start = max(0, found.start() - _BEFORE_MATCH)
    end = found.end() + _LINE_MAX
    coloured = _coloured(content, text[:end])
    before = _between(coloured, start, found.start())
    after = _between(coloured, found.end(), end)
    return [("", "…" * (start > 0)), *before, ("match", found[0]), *after]


def _between(pieces: Pieces, start: int, end: int) -> Pieces:
    """Slice the text of the pieces."""
    kept = []
    at = 0
    for kind, text in pieces:
        if part := text[max(0, start - at) : max(0, end - at)]:
            kept.append((kind, part))
        at += len(text)
    return kept


def headers(record: DisplayRecord) -> list[tuple[str, str | None]]:
    """Return the names and values of the first headers."""
    first = record.headers[:_HEADERS_MAX]
    return [(visible(name[:_LINE_MAX]), value and one_line(value, 2_000)) for name, value in first]


def block(content: Content) -> tuple[Pieces, bool]:
    """Return the content as multi-line text, and whether the text is truncated."""
    text, is_cut = in_full(content, _FULL_MAX)
    return _coloured(content, text), is_cut


def _coloured(content: Content, text: str) -> Pieces:
    if len(text) > _COLOURED_MAX:
        return [("", text)]
    if content.is_json:
        return [(kind and f"json-{kind}", part) for kind, part in tokens(text) if part]
    if content.format == "HL7":
        parts = re.split(r"(?m)((?:^|(?<=⏎ ))[A-Z][A-Z0-9]{2}\b)", text)
        return [("json-name" * (at % 2), part) for at, part in enumerate(parts) if part]
    return [("", text)]
