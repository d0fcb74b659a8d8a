"""Removes what is no longer true from the type headers of a record that has been rewritten.

Connect's sources list the types of a key or a row in a header, such as `id=int32&born=date`, or `=int32` for
a whole key or value. Some types tell a sink how to decode: under `weight=decimal:2`, the text `high` is
Base64 for -79851.19. Such a type must not outlive the data that it was written for.
"""

import re
from functools import lru_cache
from typing import Any, Final
from urllib.parse import unquote_plus

import msgspec

from ottla.protocol.records.records import Header

KEY_HEADER: Final = "__ottla.key.types"
VALUE_HEADER: Final = "__ottla.value.types"
_is_encoded: Final = re.compile(
    rb"(?:date|[a-z]+-[mun]s|decimal:-?[0-9]+|bytes|bits|float32)(?:\[\])*"
).fullmatch
Parts = tuple[bytes | None, bytes | None]
"""A record's key and value."""


def without_outdated_types(headers: tuple[Header, ...], old: Parts, new: Parts) -> tuple[Header, ...]:
    """Return the headers for a record whose key and value were `old`, and are now `new`."""
    kept = []
    for name, text in headers:
        if name not in (KEY_HEADER, VALUE_HEADER) or not text:
            kept.append((name, text))
            continue

        part = 0 if name == KEY_HEADER else 1
        if current := text if old[part] == new[part] else _still_true(text, old[part], new[part]):
            kept.append((name, current))
    return tuple(kept)


def _still_true(text: bytes, old: bytes | None, new: bytes | None) -> bytes:
    if text.startswith(b"="):
        return b""
    if not (encoded := _encoded_fields(text)) or not (old_rows := _rows(old)):
        return text

    new_rows = _rows(new)
    outdated = {
        entry
        for entry, name in encoded.items()
        for row in new_rows
        if row.get(name) is not None and all(row[name] != old_row.get(name) for old_row in old_rows)
    }
    return b"&".join(entry for entry in text.split(b"&") if entry not in outdated)


@lru_cache(256)
def _encoded_fields(text: bytes) -> dict[bytes, str]:
    """Return the entries whose type makes a sink decode or round a field, each with its field's name."""
    entries = {entry: entry.partition(b"=") for entry in text.split(b"&")}
    return {
        entry: unquote_plus(name.decode(errors="replace"))
        for entry, (name, _, logical) in entries.items()
        if _is_encoded(logical)
    }


def _rows(data: bytes | None) -> list[dict[str, Any]]:
    """Return a JSON object, and the rows in it if it is a change event. Other data has no rows."""
    try:
        value = msgspec.json.decode(data or b"", type=dict[str, Any])
    except (ValueError, RecursionError):
        return []
    return [row for row in (value, value.get("before"), value.get("after")) if isinstance(row, dict)]
