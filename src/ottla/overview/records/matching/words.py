"""Finds a word, such as a patient id, in a key, value or header of any format."""

import json
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from ottla.overview.records.decoding.decoding import Content, possible_texts
from ottla.overview.records.decoding.display import visible
from ottla.overview.records.matching.keys import ExactKey
from ottla.overview.records.matching.parsed_values import hl7_readings
from ottla.overview.records.matching.prechecks import TermCheck, may_be_hl7
from ottla.schemas.hl7.charsets import declared_encoding
from ottla.schemas.hl7.delimiters import delimiters_of
from ottla.schemas.hl7.errors import Hl7Error

_JSON_ESCAPE: Final = r'\\(?:u[0-9a-fA-F]{4}|["\\/bfnrt])'
_JSON_ESCAPES: Final = re.compile(f"{_JSON_ESCAPE}(?:{_JSON_ESCAPE})*+")
"""Matches a run of escapes, so that surrogate pairs stay together."""
_HL7_HEADER: Final = re.compile(r"MSH([^\w\s])([^\w\s]{3,5}?)(?:\1[^\r\n]{0,4096}|[\r\n])")
_LINE_BREAKS: Final = re.compile(r"[\r\n\t]+")
_NESTING_MAX: Final = 3
"""How many levels of escaping to undo. JSON often embeds other JSON as a string, for example in an envelope,
and each level adds escapes."""


class Excerpt(NamedTuple):
    """A match and the text around it, as one printable line."""

    before: str
    match: str
    after: str


class Word:
    """A case-sensitive term that must not have an ASCII letter or digit on either side.

    `P-4` is found in `Patient/P-4` and `lab_P-4_1.pdf`, but not in `P-44`.
    """

    def __init__(self, text: str) -> None:
        text = text.strip()
        # The literal comes first so that `re` can skip ahead to it instead of trying every position. The
        # lookbehind then steps over the literal by length, because comparing it again would take quadratic
        # time on repetitive text.
        self.pattern = re.compile(
            f"{re.escape(text)}(?![A-Za-z0-9])(?<![A-Za-z0-9].{{{len(text)}}})", re.DOTALL
        )
        self._check = TermCheck(text)
        key = ExactKey(text)
        self._integer = key if key.is_integer else None

    def is_in(self, content: Content | None) -> bool:
        if content is None:
            return False
        return self._find(content) is not None or bool(self._integer and self._integer.matches(content))

    def excerpt(self, content: Content, before_max: int, after_max: int) -> Excerpt | None:
        """Return the first match, with up to `before_max` and `after_max` characters of context."""
        if (match := self._find(content)) is None:
            return None

        text = match.string
        start = max(0, match.start() - before_max)
        end = match.end() + after_max
        parts = (
            "…" * (start > 0) + text[start : match.start()],
            match[0],
            text[match.end() : end] + "…" * (end < len(text)),
        )
        return Excerpt(*(visible(_LINE_BREAKS.sub(" ⏎ ", part)) for part in parts))

    def _find(self, content: Content) -> re.Match[str] | None:
        if content.format == "masked":
            return None
        if content.format != "binary" and not self._check.may_occur(content.text):
            return None
        return next(filter(None, map(self.pattern.search, _readings(content))), None)


def _readings(content: Content) -> Iterator[str]:
    """Yield each text that a user could see in the content, starting with the cheapest."""
    for text in possible_texts(content.data or b"") if content.format == "binary" else [content.text]:
        yield from _without_escapes(text)
    if content.is_json and may_be_hl7(content):
        yield from hl7_readings(content)


def _without_escapes(text: str) -> Iterator[str]:
    """Yield the text unchanged, and then with its HL7 and JSON escapes resolved."""
    for _ in range(_NESTING_MAX + 1):
        yield text
        if "MSH" in text:
            yield from _without_hl7_escapes(text)

        if "\\" not in text:
            return
        resolved = _JSON_ESCAPES.sub(lambda match: json.loads(f'"{match[0]}"'), text)
        if resolved == text:
            return
        text = resolved


def _without_hl7_escapes(text: str) -> Iterator[str]:
    """Resolve the escapes in an HL7 message, which may be embedded in other text."""
    if (header := _HL7_HEADER.search(text)) is None:
        return
    try:
        delimiters = delimiters_of(header[1] + header[2])
    except Hl7Error:
        return  # the text only resembles HL7

    if text.count(delimiters.escape_character) > 1:  # the first one is in MSH-2
        declared = declared_encoding(header[0])
        for encoding in [declared] if declared else ["utf-8", "latin-1"]:
            yield delimiters.unescape(text, encoding)
