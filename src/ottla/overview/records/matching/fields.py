"""Looks up values by field path, for filters and columns. See `masking/shown_fields.py` for the syntax.

Records are masked before they get here, so a result can never depend on a hidden field.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from ottla.overview.records.decoding.decoding import DisplayRecord
from ottla.overview.records.decoding.registered import is_decimal_at
from ottla.overview.records.masking.rules import HEADER, HL7_RULE
from ottla.overview.records.masking.shown_fields import canonical_rule, covers
from ottla.overview.records.matching.json_values import NOT_JSON, format_value, parse_json
from ottla.overview.records.matching.keys import key_text
from ottla.overview.records.matching.parsed_values import ParsedValue, payload_of
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.schemas.hl7.message import Message, Segment, part_of

_LITERAL_PATH: Final = re.compile(r"(\.[^.\[\]]+)+")
"""A leading dot allows JSON names that contain spaces or look like mistyped HL7, such as `.icd-10`."""
_ABSENT: Final = object()
_PATH_MAX: Final = 200
"""The length at which listed paths are truncated, so that one long name isn't copied for every field nested
under it."""


def parse_path(text: str) -> str:
    """Return a field path in its canonical form. Raises ReadRefused."""
    text = text.strip()
    if _LITERAL_PATH.fullmatch(text):
        return text
    try:
        return canonical_rule(text)
    except ValueError:
        raise ReadRefused(
            Text(
                "Invalid field path '{path}'. Use a path without indexes, such as patient.id or PID-3.1. "
                "Put a dot before an unusual JSON name, as in .icd-10.",
                path=text,
            )
        ) from None


def parse_paths(text: str) -> tuple[str, ...]:
    """Parse a comma-separated list of field paths. Raises ReadRefused."""
    return tuple(map(parse_path, text.split(",")))


class Fields:
    """Looks up fields in one record, parsing its value at most once."""

    def __init__(self, record: DisplayRecord) -> None:
        self._record = record
        self._value = ParsedValue(record.value)

    @property
    def hl7(self) -> Message | None:
        return self._value.hl7

    @property
    def problem(self) -> Text | None:
        """Why the value couldn't be parsed. This is only set after an attempt has failed."""
        return self._value.problem

    def at(self, path: str) -> list[Any]:
        """Return the values at a valid path, one for each array element, HL7 segment or repetition."""
        return [value for value in self._slots(path) if value is not _ABSENT]

    def comparable(self, path: str) -> list[Any]:
        """Return the values that a condition can match, including an HL7 field's first component.

        For example, users will search for the patient `P-42`, but PID-3 contains `P-42^^^NORTH^MR`.
        Avro decimals are also returned as numbers, so that 12.5 matches "12.50".
        """
        avro_type = self._record.value and self._record.value.avro_type
        if avro_type and is_decimal_at(avro_type, path.removeprefix(".").split(".")):
            values = self.at(path)
            numbers = (parse_json(value) for value in values if isinstance(value, str))
            return values + [number for number in numbers if number is not NOT_JSON]

        place = HL7_RULE.fullmatch(path)
        is_hl7_field = place and place[2] and not place[3] and self.hl7
        return self.at(path) + (self.at(f"{path}.1") if is_hl7_field else [])

    def texts(self, path: str) -> list[str]:
        """Return the values at a path as text, with "" for each element or segment that lacks the field.

        The blanks keep columns aligned, so that test results line up with test names, for example.
        """
        texts = ["" if value is _ABSENT else format_value(value) for value in self._slots(path)]
        return texts if any(texts) else []

    def column(self, path: str) -> str:
        return ", ".join(self.texts(path))

    def _slots(self, path: str) -> list[Any]:
        if path == "key":
            return [key_text(self._record.key) or _ABSENT]
        if path.startswith(HEADER):
            headers = (value for name, value in self._record.headers if covers(path, HEADER + name))
            return [key_text(value) or _ABSENT for value in headers]
        if (place := HL7_RULE.fullmatch(path)) and (message := self.hl7):
            return [
                text or _ABSENT
                for segment in message.all(place[1])
                for text in _hl7_values(message, segment, int(place[2] or 0), int(place[3] or 0))
            ]
        tree = self._value.tree
        return [] if tree is NOT_JSON else _json_slots(tree, path.removeprefix(".").split("."))

    def scalars(self) -> Iterator[tuple[str, Any]]:
        """Yield the path and value of each scalar in a JSON value."""
        if isinstance(self._value.tree, dict | list):
            yield from _leaves(payload_of(self._value.tree))


def _json_slots(tree: Any, names: list[str]) -> list[Any]:
    # Accept paths that include the envelope, such as `payload.ward`, because masks use that form.
    is_outer_field = isinstance(tree, dict) and names[0] in tree
    values = _flattened([tree if is_outer_field else payload_of(tree)])
    for name in names:
        if name == "*":
            return [leaf for _, leaf in _leaves(values)]
        values = _flattened(
            [value.get(name, _ABSENT) if isinstance(value, dict) else _ABSENT for value in values]
        )
    return values


def _hl7_values(message: Message, segment: Segment, field: int, component: int) -> list[str]:
    """Return a field's repetitions, or one component of each repetition.

    A `field` of 0 selects the whole segment, and a `component` of 0 selects the whole field.
    """
    delimiters = message.delimiters
    is_header = segment is message.header  # its first two fields are the delimiters themselves
    if not field:
        return [delimiters.field.join(["MSH", *segment.fields[2:]] if is_header else segment.fields)]
    if is_header and field <= 2:
        return [segment.field(field)]

    texts = segment.field(field).split(delimiters.repetition)
    if component:
        texts = [part_of(text, delimiters.component, component) for text in texts]
    return [delimiters.unescape(text, message.encoding) for text in texts]


def _flattened(values: list[Any]) -> list[Any]:
    """Replace arrays with their elements, at any depth."""
    flat = []
    stack = values[::-1]
    while stack:
        value = stack.pop()
        if isinstance(value, list):
            stack += reversed(value)
        else:
            flat.append(value)
    return flat


def _leaves(tree: Any) -> Iterator[tuple[str, Any]]:
    """Yield each scalar with its path, avoiding recursion because values can be deeply nested."""
    stack = [("", tree)]
    while stack:
        path, value = stack.pop()
        if isinstance(value, dict):
            stack += [(f"{path}.{name}"[:_PATH_MAX], child) for name, child in reversed(value.items())]
        elif isinstance(value, list):
            stack += [(path, child) for child in reversed(value)]
        else:
            yield path if path == ".key" else path.removeprefix("."), value
