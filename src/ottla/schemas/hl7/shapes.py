"""Keeps the JSON shape of each field and component fixed, whatever a sender puts in it.

Content that doesn't fit the shape moves to a neighbouring key. For example, the surname `de Mar&de&Mar`
becomes `{"family": "de Mar", "family_parts": {"2": "de", "3": "Mar"}}`.
"""

from collections.abc import Mapping
from typing import Any, Final

from ottla.schemas.hl7.names import Name

PARTS: Final = "_parts"
REPETITIONS: Final = "_repetitions"


def to_json_entries(key: str, value: Any, name: Name) -> dict[str, Any]:
    """Return the JSON entries for a value: its own key, plus any neighbouring keys that it needs."""
    if isinstance(value, str):
        return {key: value}
    if isinstance(value, list) and not name.is_list:
        return to_json_entries(key, value[0], name) | to_json_entries(
            key + REPETITIONS, value[1:], name._replace(is_list=True)
        )
    if name.parts is not None:
        return {key: value}
    text, parts = _split(value)
    return {key: text, key + PARTS: parts} if any(parts) else {key: text}


def from_json_entries(entries: Mapping[str, Any]) -> dict[str, Any]:
    """Undo `to_json_entries` for all entries of an object.

    If a key was removed, its neighbours are dropped too.
    """
    values = {key: value for key, value in entries.items() if not key.endswith((PARTS, REPETITIONS))}
    for key in values if len(values) < len(entries) else ():
        values[key] = _join(values[key], entries.get(key + PARTS))
        if repetitions := entries.get(key + REPETITIONS):
            values[key] = [values[key], *_join(repetitions, entries.get(key + REPETITIONS + PARTS))]
    return values


def _split(value: Any) -> tuple[Any, Any]:
    """Split a value into its first string and its remaining parts. A list is split into two lists."""
    if isinstance(value, str):
        return value, {}
    if isinstance(value, list):
        pairs = list(map(_split, value))
        return [text for text, _ in pairs], [parts for _, parts in pairs]
    return value.get("1", ""), {key: part for key, part in value.items() if key != "1"}


def _join(text: Any, parts: Any) -> Any:
    if not parts:
        return text
    if isinstance(text, list):
        return [_join(item, parts[index] if index < len(parts) else None) for index, item in enumerate(text)]
    return parts if text == "" and f"1{PARTS}" not in parts else {**parts, "1": text}
