"""Cheap checks that rule out a value before the much more expensive step of splitting it into fields.

A check only returns False if the full comparison couldn't succeed, so it never changes the result. Checks
only see masked text, because otherwise the response time would reveal whether a hidden field contains the
search term.
"""

import re
from decimal import Decimal
from typing import Final

from ottla.overview.records.decoding import Content
from ottla.overview.records.json_values import parse_json
from ottla.overview.records.mask_rules import HEADER, HL7_RULE

_HAS_SHORT_ESCAPE: Final = re.compile(r'["\\/\b\f\n\r\t]').search
_EXPONENT: Final = re.compile(r"[eE](?<=[0-9][eE])[-+]?[0-9]+\s*(?:[,}\]]|\Z)").search


def is_in_value(path: str) -> bool:
    """Return whether a path refers to the value, rather than to the key or a header."""
    return path != "key" and not path.startswith(HEADER)


class PathCheck:
    """Tests whether a record might contain a field."""

    def __init__(self, path: str) -> None:
        self._is_in_value = is_in_value(path)
        names = path.removeprefix(".").split(".")
        names = names[: names.index("*")] if "*" in names else names
        self._quoted_names = [f'"{name}"' for name in names if not _HAS_SHORT_ESCAPE(name)]
        place = HL7_RULE.fullmatch(path)
        self.segment = place[1] if place else ""
        """The HL7 segment that the path names, if any."""

    def may_occur(self, value: Content | None) -> bool:
        if not self._is_in_value:
            return True
        if value is None:
            return False

        text = value.text
        if value.format == "HL7":
            return self.segment in text if self.segment else not self._quoted_names
        if not value.is_json or "\\u" in text or (self.segment and "MSH" in text):
            return True
        return all(map(text.__contains__, self._quoted_names))


class ConditionCheck:
    """Tests whether a field in a record's value might equal a term."""

    def __init__(self, path: str, term: str) -> None:
        self._path = PathCheck(path)
        parsed = parse_json(term.strip())
        self._is_number = type(parsed) in (int, Decimal)
        self._needle = _common_part(term.strip(), parsed)
        self._has_short_escape = bool(_HAS_SHORT_ESCAPE(self._needle))

    def may_match(self, value: Content | None) -> bool:
        if value is None:
            return False
        return (self._needle in value.text or self._may_be_disguised(value)) and self._path.may_occur(value)

    def _may_be_disguised(self, value: Content) -> bool:
        """Return whether the value might contain the term in a different spelling, such as with escapes."""
        text = value.text
        if value.format == "HL7":
            start = text.index("MSH") + 3
            delimiters = text[start : start + 6]
            escape = delimiters[3:4]
            return text.count(escape) > 1 and (
                f"{escape}X" in text or any(character in self._needle for character in f"{delimiters}\n")
            )

        return bool(
            not value.is_json  # it may still have fields, or be malformed, which must be reported
            or ("\\" in text and (self._has_short_escape or "\\u" in text))
            or (self._is_number and _EXPONENT(text))
            or (self._path.segment and "MSH" in text)  # the JSON form stores a field's components separately
        )


def _common_part(term: str, parsed: object) -> str:
    """Return a substring that every value equal to the term must contain.

    This doesn't hold for values that are written with escapes or an exponent.
    """
    if isinstance(parsed, dict | list):
        return ""
    if type(parsed) not in (int, Decimal):
        return term
    if "e" in term.lower():
        return ""

    digits = term.removeprefix("-")  # -0 equals 0
    return digits.rstrip("0").removesuffix(".") if "." in digits else digits
