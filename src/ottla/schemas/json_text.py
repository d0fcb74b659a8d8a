"""Reads and writes the JSON text of schemas, and limits how deeply JSON is nested."""

import re
from itertools import accumulate
from typing import Any, Final

from msgspec import MsgspecError, json

from ottla.schemas.errors import InvalidSchema

_DEPTH_MAX: Final = 128
_BRACKET_OR_STRING: Final = re.compile(rb'([][{}])|"(?:[^"\\]|\\.)*+"?')
_DEPTH_CHANGES: Final = {b"[": 1, b"{": 1, b"]": -1, b"}": -1, b"": 0}


def read_json(text: str) -> Any:
    """Parse JSON, rejecting excessive nesting. Raises InvalidSchema."""
    too_deep = InvalidSchema(f"it is nested more than {_DEPTH_MAX} levels deep.")
    try:
        value = json.decode(text)
    except RecursionError:
        raise too_deep from None
    except (MsgspecError, UnicodeError) as error:
        raise InvalidSchema(f"{error}.") from None

    level = [value]
    for _ in range(_DEPTH_MAX):
        level = [inner for parent in level for inner in _children(parent)]
        if not level:
            return value
    raise too_deep


def describe_depth(text: str | bytes) -> str:
    """Say why JSON has raised RecursionError, as the end of a sentence."""
    return f"is nested {depth_of(text):,} levels deep, which is too deep"


def depth_of(text: str | bytes) -> int:
    brackets = _BRACKET_OR_STRING.findall(text.encode(errors="replace") if isinstance(text, str) else text)
    return max(accumulate(map(_DEPTH_CHANGES.__getitem__, brackets)), default=0)


def write_json(value: Any, *, is_sorted: bool = False) -> str:
    return json.encode(value, order="sorted" if is_sorted else None).decode()


def _children(value: Any) -> Any:
    if isinstance(value, dict):
        return value.values()
    return value if isinstance(value, list) else ()
