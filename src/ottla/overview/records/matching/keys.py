"""Compares keys by value rather than by bytes, because serializers encode the same key differently."""

from contextlib import suppress
from typing import Any

from ottla.overview.records.decoding.decoding import Content
from ottla.overview.records.matching.json_values import NOT_JSON, Term, format_value, parse_json


class ExactKey:
    """A key to search for. `42` matches the plain text, the JSON `"42"`, and a 4- or 8-byte integer."""

    def __init__(self, text: str) -> None:
        self._term = Term(text)
        self.is_integer = type(self._term.parsed) is int
        self._encodings = {text.encode(errors="surrogateescape")}
        for size in (4, 8) if self.is_integer else ():
            with suppress(OverflowError):
                self._encodings.add(self._term.parsed.to_bytes(size, signed=True))

    def matches(self, key: Content) -> bool:
        if key.format == "masked":
            return False
        # Compare the raw bytes regardless of the format, because a large integer's bytes can look like text.
        if (key.data or key.text.encode(errors="replace")) in self._encodings:
            return True
        return key.format != "binary" and self._term.equals(_decoded(key))


def key_text(key: Content | None) -> str:
    """Return the search text that matches this key, or "" for a null, masked or opaque key."""
    if key is None or key.format == "masked":
        return ""
    if key.format == "binary":
        return "" if key.number is None else str(key.number)
    return format_value(_decoded(key))


def _decoded(key: Content) -> Any:
    """Return a key without its JSON quotes, and without the envelope that Connect's JsonConverter adds."""
    if not (key.is_json or key.text.startswith('"')):
        return key.text
    value = parse_json(key.text)
    if isinstance(value, dict) and value.keys() == {"schema", "payload"}:
        return value["payload"]
    return key.text if value is NOT_JSON else value
