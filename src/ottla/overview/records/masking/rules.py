"""Defines the syntax of masking rules, and size limits for the values that they apply to."""

import re
from collections.abc import Iterable
from typing import Any, Final

from msgspec import MsgspecError, Raw, json

MASK: Final = "•••"
HEADER: Final = "header:"
HL7_RULE: Final = re.compile(r"([A-Z][A-Z0-9]{2})(?:-([1-9]\d{0,3})(?:\.([1-9]\d{0,3}))?)?")
_LIKE_HL7_RULE: Final = re.compile(r"[A-Za-z][A-Za-z0-9]{2}(\[\d*\])?[-.]\d")
_FIELD_RULE: Final = re.compile(r"[\w@$-]+(\.[\w@$-]+)*")
PARTS_MAX: Final = 500_000
"""The maximum number of parts in a parsed value. This limits memory use, as each part takes about 100
bytes."""
_decode_json: Final = json.Decoder(float_hook=Raw).decode

Places = dict[str, set[tuple[int, int]]]
"""Maps an HL7 segment name to (field number, component number) pairs, where 0 is a wildcard."""


class Unmaskable(Exception):
    """The rules can't be applied to the data, so all of it must be hidden."""


def parsed(data: str | bytes) -> Any:
    """Parse JSON, preserving the exact digits of its numbers. Raises Unmaskable."""
    encoded = data.encode(errors="replace") if isinstance(data, str) else data
    if len(encoded) > PARTS_MAX and sum(map(encoded.count, b",[{")) > PARTS_MAX:
        raise Unmaskable
    try:
        return _decode_json(encoded)
    except (MsgspecError, ValueError, RecursionError):
        raise Unmaskable from None


def is_path(rule: str) -> bool:
    """Return whether a rule names a field. A rule such as `BMI` is both a field and an HL7 segment."""
    return bool(_FIELD_RULE.fullmatch(rule)) and not _LIKE_HL7_RULE.match(rule)


def hl7_positions(rules: Iterable[str]) -> Places:
    places: Places = {}
    for match in filter(None, map(HL7_RULE.fullmatch, rules)):
        places.setdefault(match[1], set()).add((int(match[2] or 0), int(match[3] or 0)))
    return places
