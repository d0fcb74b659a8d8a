"""Derives columns, summaries and search links from a message that has already been masked."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

from ottla.overview.records.decoding.decoding import Content, DisplayRecord
from ottla.overview.records.decoding.display import format_preview
from ottla.overview.records.masking.rules import MASK
from ottla.overview.records.matching.fields import Fields, parse_path
from ottla.overview.records.matching.json_values import format_value
from ottla.overview.records.matching.keys import key_text
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.schemas.hl7.message import Message
from ottla.schemas.hl7.names import NO_NAMES, SEGMENT_NAMES

_HL7_SUMMARY: Final = ("MSH-9", "MSH-10", "PID-3.1")
"""The message type, the control id and the patient id."""
_TEXT_MAX: Final = 240
_VALUES_MAX: Final = 20
_FIELDS_MAX: Final = 300
_HOUR_MS: Final = 3_600_000


class FieldValue(NamedTuple):
    """A field value, ready for display."""

    text: str
    condition: str
    """The `PATH=VALUE` condition that matches this value, or "" if the value can't be searched for."""


class Field(NamedTuple):
    """A field path and its values in one message, up to the display limit."""

    path: str
    values: list[FieldValue]
    name: str = ""
    """The field's name in the HL7 standard."""


class Row(NamedTuple):
    """A row in a message list."""

    record: DisplayRecord
    fields: list[Field]
    """The columns that the user chose or, if there are none, a summary of the HL7 message."""


def rows_of(records: Iterable[DisplayRecord], columns: Sequence[str]) -> list[Row]:
    rows = []
    for record in records:
        fields = Fields(record)
        paths = columns or [path for path in _HL7_SUMMARY if fields.at(path)]
        rows.append(Row(record, [_field(path, fields.texts(path)) for path in paths]))
    return rows


def all_fields(record: DisplayRecord) -> list[Field]:
    """Return a message's fields that have a value, up to the display limit."""
    fields = Fields(record)
    if fields.hl7:
        names = dict(islice(_hl7_paths(fields.hl7), _FIELDS_MAX))
        found = [_field(path, fields.texts(path))._replace(name=name) for path, name in names.items()]
        return [field for field in found if field.values]

    scalars = defaultdict[str, list[str]](list)
    for path, value in islice(fields.scalars(), _FIELDS_MAX):
        scalars[path].append(format_value(value))
    return [_json_field(fields, path, texts) for path, texts in scalars.items() if any(texts)]


def _json_field(fields: Fields, path: str, texts: list[str]) -> Field:
    """Return a field under a path that finds it. If there is none, as for the name `a.b`, omit the links."""
    for spelling in (path, f".{path}"):
        with suppress(ReadRefused):
            if "=" not in path and parse_path(spelling) == spelling and (found := fields.texts(spelling)):
                return _field(spelling, found)
    return Field(path, [value._replace(condition="") for value in _field(path, texts).values])


def key_term(record: DisplayRecord) -> str:
    """Return the search term that matches a message's key, or "" if the key can't be searched for."""
    text = key_text(record.key)
    return text if _fits_link(text) else ""


def search_start(record: DisplayRecord) -> str:
    """Return the start time for a search linked from this message: an hour before its timestamp.

    The default period, the last hour, would miss an older message and the events that led to it.
    """
    return f"{max(0, record.timestamp_ms - _HOUR_MS):013d}"


def _hl7_paths(message: Message) -> Iterable[tuple[str, str]]:
    for segment in message.segments:
        name = segment.fields[0]
        names = SEGMENT_NAMES.get(name, NO_NAMES).by_number
        for number in range(3 if name == "MSH" else 1, len(segment.fields)):
            if segment.fields[number]:
                yield f"{name}-{number}", names[number].key.replace("_", " ") if number in names else ""


def _field(path: str, texts: list[str]) -> Field:
    values = [
        FieldValue(
            format_preview(Content("text", text), _TEXT_MAX), f"{path}={text}" if _fits_link(text) else ""
        )
        for text in texts[:_VALUES_MAX]
    ]
    if len(texts) > _VALUES_MAX:
        values.append(FieldValue("…", ""))
    return Field(path, values)


def _fits_link(text: str) -> bool:
    return 0 < len(text) <= _TEXT_MAX and text.isprintable() and MASK not in text
