"""Cheap checks that rule out a value before the much more expensive step of parsing it.

A check only returns False if the full comparison couldn't succeed, so it never changes the result. Checks
only see masked text, because otherwise the response time would reveal whether a hidden field contains the
search term.
"""

import json
import re
from decimal import Decimal
from functools import lru_cache
from typing import Final

from ottla.overview.records.decoding.decoding import Content
from ottla.overview.records.masking.rules import HEADER, HL7_RULE
from ottla.overview.records.matching.json_values import parse_json
from ottla.schemas.hl7.message import BLANKS

_ESCAPES: Final = re.compile(r'\\(?=(u[0-9a-fA-F]{4}|["\\/bfnrt]|X(?:[0-9a-fA-F]{2})++))').findall
"""Finds JSON's escapes and HL7's hexadecimal ones, also where an outer string has doubled the backslash."""
_ESCAPES_CACHED: Final = 256
_EXPONENTS: Final = [re.compile(rf"{e}(?<=[0-9]{e})[-+]?[0-9]+\s*(?:[,}}\]]|\Z)").search for e in "eE"]
"""One search for each letter, because `re` skips to a literal much faster than to a character class."""
_IS_DIGITS: Final = re.compile(r"[-0-9.]+").fullmatch

_SPLIT_AT_DELIMITERS: Final = re.compile(r"[|^~\\&#\x00-\x1f]").split
_ADDED_BY_HL7: Final = r"\F\S\R\E\T\.br\X0D\X0B\X1C\UNICODE UTF-8".casefold()
"""What a message's text can contain although its JSON doesn't: escape sequences, and a corrected MSH-18."""
_STANDARD_MSH_2: Final = r"\^~\\++(?:&|\\++u0026)#?"
_UNUSUAL_DELIMITERS: Final = (
    re.compile(rf'MSH(?!\|{_STANDARD_MSH_2}\||"\s*[,}}])[^\w\s]').search,
    re.compile(r'field_separator"(?!\s*:\s*"\|")').search,
    re.compile(rf'encoding_characters"(?!\s*:\s*"{_STANDARD_MSH_2}")').search,
)
"""Searches for a message that doesn't use the standard delimiters, in HL7's text and in its JSON form."""


class TermCheck:
    """Tests whether a text might contain a term, once its escapes are resolved or it is rebuilt as HL7.

    HL7's JSON form stores the components of `P-8^^^NORTH` separately, and its text escapes the `&` in `A&B`.
    In both, we therefore look for each piece between the term's delimiters.
    """

    def __init__(self, term: str, *, ignores_case: bool = False) -> None:
        self._ignores_case = ignores_case
        self._whole = _Piece(term, ignores_case)
        pieces = (piece.strip(BLANKS) for piece in _SPLIT_AT_DELIMITERS(term))
        self._pieces = [
            _Piece(piece, ignores_case) for piece in pieces if piece.casefold() not in _ADDED_BY_HL7
        ]

    def may_occur(self, text: str) -> bool:
        folded = text.casefold() if self._ignores_case else text
        if "MSH" not in text:
            return self._whole.text in folded or self._whole.may_be_escaped(text)

        for piece in self._pieces:
            if not (piece.text in folded or piece.may_be_escaped(text) or piece.may_have_exponent(text)):
                return any(search(text) for search in _UNUSUAL_DELIMITERS)
        return True


class _Piece:
    """A string that a text may contain literally, or in another spelling."""

    def __init__(self, text: str, ignores_case: bool) -> None:
        self.text = text.casefold() if ignores_case else text
        self._ignores_case = ignores_case
        self._is_digits = bool(_IS_DIGITS(text))
        self._may_hide = lru_cache(_ESCAPES_CACHED)(self._encodes_own_character)

    def may_be_escaped(self, text: str) -> bool:
        return "\\" in text and any(map(self._may_hide, _ESCAPES(text)))

    def may_have_exponent(self, text: str) -> bool:
        """Return whether the piece could be part of a JSON number such as 1e3, which HL7 writes as 1000."""
        return self._is_digits and _has_exponent(text)

    def _encodes_own_character(self, escape: str) -> bool:
        """Return whether an escape, given without its backslash, may stand for a character of the piece."""
        if escape[0] == "X":
            data = bytes.fromhex(escape[1:])
            if not data.isascii() or b"\x1b" in data:  # the meaning depends on the character set
                return True
            characters = data.decode()
        else:
            characters = json.loads(f'"\\{escape}"')

        if escape[0] == "u":
            # No ordinary writer escapes these, but they could spell "MSH", or an escape in a nested string.
            if characters.isascii() and (characters.isalnum() or characters in "\\_"):
                return True
            if "\ud800" <= characters <= "\udfff":  # half of a character
                return max(self.text, default="") >= "\ud800"
        return not set(self.text).isdisjoint(characters.casefold() if self._ignores_case else characters)


_HEADER_SEGMENT: Final = _Piece("MSH", ignores_case=False)


def may_be_hl7(content: Content) -> bool:
    """Return whether the content might be an HL7 message, in any form."""
    return "MSH" in content.text or _HEADER_SEGMENT.may_be_escaped(content.text)


def _has_exponent(text: str) -> bool:
    return any(search(text) for search in _EXPONENTS)


def is_in_value(path: str) -> bool:
    """Return whether a path refers to the value, rather than to the key or a header."""
    return path != "key" and not path.startswith(HEADER)


class PathCheck:
    """Tests whether a record might contain a field."""

    def __init__(self, path: str) -> None:
        self._is_in_value = is_in_value(path)
        names = path.removeprefix(".").split(".")
        names = names[: names.index("*")] if "*" in names else names
        self._names = [_Piece(name, ignores_case=False) for name in names]
        place = HL7_RULE.fullmatch(path)
        self._segment = _Piece(place[1], ignores_case=False) if place else None

    def may_occur(self, value: Content | None) -> bool:
        if not self._is_in_value:
            return True
        if value is None:
            return False

        text = value.text
        if value.format == "HL7":
            return self._segment.text in text if self._segment else not self._names
        if not value.is_json:
            return True
        if self._segment and may_be_hl7(value):
            return self._segment.text in text or self._segment.may_be_escaped(text)
        return all(f'"{name.text}"' in text or name.may_be_escaped(text) for name in self._names)


class ConditionCheck:
    """Tests whether a field in a record's value might equal a term."""

    def __init__(self, path: str, term: str) -> None:
        self._path = PathCheck(path)
        parsed = parse_json(term.strip())
        self._is_number = type(parsed) in (int, Decimal)
        self._term = TermCheck(_common_part(term.strip(), parsed))

    def may_match(self, value: Content | None) -> bool:
        if value is None:
            return False
        if not (value.is_json or value.format == "HL7"):
            return True  # it may still have fields, or be malformed, which must be reported

        may_contain_term = self._term.may_occur(value.text) or (
            self._is_number and value.is_json and _has_exponent(value.text)
        )
        return may_contain_term and self._path.may_occur(value)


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
