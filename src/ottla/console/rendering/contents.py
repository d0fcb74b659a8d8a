"""Formats record keys and values for display in templates."""

import re
from typing import Final

from ottla.overview.records.decoding.decoding import Content, DisplayRecord
from ottla.overview.records.decoding.display import format_full, format_preview, revealed_key, tokens, visible
from ottla.overview.records.matching.parsed_values import as_segments
from ottla.overview.records.matching.words import Word

_LINE_MAX = 240
_FULL_MAX = 200_000
_COLOURED_MAX = 50_000
_SEARCHED_MAX: Final = 20_000
"""How many characters of a value to search when looking for a match to highlight."""
_BEFORE_MATCH: Final = 22
_HEADERS_MAX: Final = 200

Pieces = list[tuple[str, str]]
"""A list of (CSS class, text) pairs. The `match` class is rendered as a `<mark>` element."""


def readable(content: Content | None) -> Content | None:
    """Return HL7's JSON form as segments, and any other content unchanged."""
    return as_segments(content) or content


def key(record: DisplayRecord) -> Content | None:
    """Return a record's key, with its invisible characters spelled out."""
    return record.key and revealed_key(record.key)


def line(content: Content, *needles: str | None, word: Word | None = None) -> Pieces:
    """Return a one-line excerpt of the content that includes the first search match."""
    if word and (pieces := word_line(content, word)):
        return pieces

    pattern = "|".join(re.escape(needle) for needle in needles if needle)
    text = format_preview(content, _SEARCHED_MAX if pattern else _LINE_MAX)
    if not pattern or (match := re.search(pattern, text, re.IGNORECASE)) is None:
        return _highlight(content, text[: _LINE_MAX + 1])
    return _excerpt_around(content, match)


def word_line(content: Content | None, word: Word | None) -> Pieces:
    """Return a one-line excerpt around a word, or an empty list if the content doesn't contain the word."""
    if not (content and word and word.is_in(content)):
        return []

    excerpt = word.excerpt(content, _BEFORE_MATCH, _LINE_MAX)
    if excerpt is None:  # the content is an integer
        return [("match", format_preview(content, _LINE_MAX))]
    if content.format != "binary" and (match := word.pattern.search(format_preview(content, _SEARCHED_MAX))):
        return _excerpt_around(content, match)
    return [("", excerpt.before), ("match", excerpt.match), ("", excerpt.after)]


def header_line(record: DisplayRecord, word: Word | None) -> Pieces:
    """Return an excerpt of the header that contains a word, unless the key or value contains it too."""
    if word is None or word.is_in(record.key) or word.is_in(record.value):
        return []
    for name, value in record.headers:
        if pieces := word_line(value, word):
            return [("json-name", f"{visible(name[:_LINE_MAX])}: "), *pieces]
    return []


def _excerpt_around(content: Content, match: re.Match[str]) -> Pieces:
    text = match.string
    start = max(0, match.start() - _BEFORE_MATCH)
    end = match.end() + _LINE_MAX
    coloured = _highlight(content, text[:end])
    before = _slice_pieces(coloured, start, match.start())
    after = _slice_pieces(coloured, match.end(), end)
    return [("", "…" * (start > 0)), *before, ("match", match[0]), *after]


def _slice_pieces(pieces: Pieces, start: int, end: int) -> Pieces:
    """Slice the pieces as if they were a single string, keeping their CSS classes."""
    kept = []
    position = 0
    for kind, text in pieces:
        if part := text[max(0, start - position) : max(0, end - position)]:
            kept.append((kind, part))
        position += len(text)
    return kept


def headers(record: DisplayRecord) -> list[tuple[str, str | None]]:
    """Return the names and values of a record's headers, up to the display limit."""
    first = record.headers[:_HEADERS_MAX]
    return [(visible(name[:_LINE_MAX]), value and format_preview(value, 2_000)) for name, value in first]


def block(content: Content) -> tuple[Pieces, bool]:
    """Return the content as multi-line text, along with whether it was truncated."""
    text, is_cut = format_full(content, _FULL_MAX)
    return _highlight(content, text), is_cut


def json_pieces(text: str) -> Pieces:
    """Split JSON, or one line of it, for syntax highlighting."""
    return [(kind and f"json-{kind}", part) for kind, part in tokens(text) if part]


def _highlight(content: Content, text: str) -> Pieces:
    if len(text) > _COLOURED_MAX:
        return [("", text)]
    if content.is_json:
        return json_pieces(text)
    if content.format == "HL7":
        parts = re.split(r"(?m)((?:^|(?<=⏎ ))[A-Z][A-Z0-9]{2}\b)", text)
        return [("json-name" * (index % 2), part) for index, part in enumerate(parts) if part]
    return [("", text)]
