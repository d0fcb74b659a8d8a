"""Converts an HL7 message to readable JSON, and back to the same bytes.

Empty parts are omitted, except for an empty last part, which is needed to restore trailing delimiters.
"""

import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

from ottla.schemas.hl7.charsets import check_encoding, declared_encoding
from ottla.schemas.hl7.delimiters import STANDARD, Delimiters, delimiters_of
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import BLANKS, Message, Segment
from ottla.schemas.hl7.names import NO_NAMES, SEGMENT_NAMES, Name, Names
from ottla.schemas.hl7.shapes import from_json_entries, to_json_entries

_UNNAMED: Final = Name("")
_GAPS_MAX: Final = 2**22
"""The maximum number of empty parts in a message built from JSON. Empty parts fill the gaps between the field
and component numbers that the JSON uses."""
_EXPONENT_MAX: Final = 400
_NOT_PARTS: Final = ("segment", "end", "spelling", "field_separator", "encoding_characters")
_SEGMENT_NAME: Final = re.compile("[A-Z][A-Z0-9]{2}")
_SHAPE: Final = (
    'The value is not an HL7 message. Its JSON has the form {"segments": [{"segment": "MSH", ...}]}.'
)


def to_json(message: Message) -> dict[str, Any]:
    """Convert a message to its JSON form, as dicts, lists and strings."""
    form = _Form(message.delimiters, message.encoding)
    end = message.header.end
    result: dict[str, Any] = {"segments": [form.read_segment(segment, end) for segment in message.segments]}

    if end != "\r":
        result["end"] = end
    if message.start:
        result["start"] = message.start
    declared = _declared(message.header, message.start)
    if message.encoding != (declared or "utf-8") or _falsely_declares_ascii(message, declared):
        result["encoding"] = message.encoding
    return result


def from_json(value: Mapping[str, Any]) -> Message:
    """Build a message from its JSON form, which a program may have created or edited. Raises Hl7Error."""
    try:
        header = value["segments"][0]
        start = value.get("start", "")
        delimiters = delimiters_of(
            header.get("field_separator", "|") + header.get("encoding_characters", STANDARD.characters[1:])
        )
        first = _Form(delimiters, "utf-8").write_segment(header, "\r")
        encoding = _declared(first, start) or value.get("encoding") or "utf-8"
        check_encoding(encoding)

        form = _Form(delimiters, encoding)
        segments = [form.write_segment(segment, value.get("end", "\r")) for segment in value["segments"]]
        names = [segment.fields[0] for segment in segments]
        is_invalid = start.strip(f"\ufeff{BLANKS}") or not all(segment.end for segment in segments[:-1])
        if is_invalid or names[0] != "MSH" or "MSH" in names[1:]:
            raise Hl7Error(_SHAPE)
    except (LookupError, TypeError, AttributeError, ValueError):
        raise Hl7Error(_SHAPE) from None

    message = Message(segments, delimiters, encoding, start)
    if "encoding" not in value and _falsely_declares_ascii(message, _declared(message.header, start)):
        return message.in_encoding(encoding)
    return message


def is_json_form(value: object) -> bool:
    """Return whether a value appears to be a message in JSON form."""
    match value:
        case {"segments": [{"segment": "MSH"}, *_]}:
            return True
    return False


def as_message(value: object) -> Message:
    """Convert a record's value (JSON, a string or bytes) to a message. Raises Hl7Error."""
    if isinstance(value, bytes):
        return Message.parse(value)
    if isinstance(value, str):
        return Message.from_text(value)
    if isinstance(value, Mapping):
        return from_json(value)
    raise Hl7Error(_SHAPE)


def _falsely_declares_ascii(message: Message, declared: str | None) -> bool:
    """Return whether MSH-18 declares ASCII even though the message contains other characters."""
    names_ascii = bool(message.header.field(18)) and declared is None
    return names_ascii and not message.to_text().isascii()


def _declared(header: Segment, start: str) -> str | None:
    if start.startswith("\ufeff"):
        return "utf-8"
    return declared_encoding(header.fields[1].join(["MSH", *header.fields[2:]]))


@lru_cache(128)
def _finder_of(characters: str) -> Callable[[str], object]:
    """Return a search for these characters, and for the control characters that a value must escape."""
    return re.compile(f"[\n\x0b\x1c{re.escape(characters)}]").search


class _Form:
    """Converts one message's segments to and from JSON. Components are level 0, and subcomponents level 1."""

    def __init__(self, delimiters: Delimiters, encoding: str) -> None:
        self._delimiters = delimiters
        self._encoding = encoding
        self._gaps = 0
        self._levels = (delimiters.component, delimiters.subcomponent or "\r")  # CR never occurs in a value
        self._escape = delimiters.escape_character or "\r"
        self._is_special = _finder_of(delimiters.characters[1:5])
        self._may_differ = _finder_of(self._escape)

    def read_segment(self, segment: Segment, usual_end: str) -> dict[str, Any]:
        fields = segment.fields
        spelling = {}
        result: dict[str, Any] = {"segment": fields[0]}

        names = SEGMENT_NAMES.get(fields[0], NO_NAMES).by_number
        first = 1
        last = len(fields) - 1
        if fields[0] == "MSH":
            result["field_separator"] = fields[1]
            result["encoding_characters"] = fields[2]
            first = 3

        for number, field in enumerate(fields[first:], first):
            if not field and number < last:
                continue
            name = names.get(number, _UNNAMED)
            key = name.key or str(number)
            if name.parts is None and not name.is_list and not self._is_special(field):
                result[key] = field
                continue
            value = self._read_field(field, name)
            result |= to_json_entries(key, value, name)
            if self._may_differ(field) and (self._escape == "\r" or self._write_field(value, name) != field):
                spelling[key] = field

        if spelling:
            result["spelling"] = spelling
        if segment.end != usual_end:
            result["end"] = segment.end
        return result

    def _read_field(self, field: str, name: Name) -> Any:
        separator = self._delimiters.repetition
        if not name.is_list and separator not in field:
            return self._read(field, name.parts, 0)
        repetitions = field.split(separator) if field else []
        return [self._read(repetition, name.parts, 0) for repetition in repetitions]

    def _read(self, text: str, names: Names | None, level: int) -> Any:
        component, subcomponent = self._levels
        if names is None and subcomponent not in text and (level or component not in text):
            return self._delimiters.unescape(text, self._encoding) if self._escape in text else text

        parts = text.split(self._levels[level]) if text else []
        known = (names or NO_NAMES).by_number
        result: dict[str, Any] = {}
        last = len(parts)
        for number, part in enumerate(parts, 1):
            if not part and number < last:
                continue
            name = known.get(number, _UNNAMED)
            key = name.key or str(number)
            if subcomponent in part or self._escape in part:
                result |= to_json_entries(key, self._read(part, None, 1), name)
            else:
                result[key] = part
        return result

    def write_segment(self, value: Mapping[str, Any], usual_end: str) -> Segment:
        segment = value["segment"]
        end = value.get("end", usual_end)
        spelling = value.get("spelling", {})
        if not _SEGMENT_NAME.fullmatch(segment) or end.strip(BLANKS) or end[:1] not in "\r\n":
            raise Hl7Error(_SHAPE)

        names = SEGMENT_NAMES.get(segment, NO_NAMES)
        fields = {}
        for key, field in from_json_entries(value).items():
            if key not in _NOT_PARTS:
                name = names.by_number.get(number := _number(key, names), _UNNAMED)
                is_spelled = key in spelling and self._is_spelling_of(spelling[key], field, name)
                fields[number] = spelling[key] if is_spelled else self._write_field(field, name)

        if segment == "MSH":
            fields |= {1: self._delimiters.field, 2: self._delimiters.characters[1:]}
        return Segment([segment, *self._in_order(fields)], end)

    def _is_spelling_of(self, text: str, value: Any, name: Name) -> bool:
        """Return whether the original `text` of a field still encodes `value`, and is a single field."""
        return (
            "\r" not in text and self._delimiters.field not in text and self._read_field(text, name) == value
        )

    def _write_field(self, value: Any, name: Name) -> str:
        values = value if isinstance(value, list) else [value]
        return self._delimiters.repetition.join(
            [self._write(repetition, name.parts, 0) for repetition in values]
        )

    def _write(self, value: Any, names: Names | None, level: int) -> str:
        if type(value) in (float, Decimal):
            value = _digits(Decimal(str(value)))
        if value is None or type(value) in (str, int):
            return "" if value is None else self._delimiters.escape(str(value))
        if self._levels[level] == "\r":
            raise Hl7Error("A value has subcomponents, but MSH-2 doesn't define a delimiter for them.")

        known = names or NO_NAMES
        parts = {
            _number(key, known): self._write(part, None, level + 1)
            for key, part in from_json_entries(value).items()
        }
        return self._levels[level].join(self._in_order(parts))

    def _in_order(self, parts: Mapping[int, str]) -> list[str]:
        last = max(parts, default=0)
        self._gaps += last - len(parts)
        if self._gaps > _GAPS_MAX:
            raise Hl7Error("The field numbers are too large.")
        return [parts.get(number, "") for number in range(1, last + 1)]


def _digits(number: Decimal) -> str:
    """Format a number without an exponent, as HL7's type NM requires."""
    if not number.is_finite() or abs(number.adjusted()) > _EXPONENT_MAX:
        raise Hl7Error("A number can't be written in plain decimal notation.")
    return f"{number:f}"


def _number(key: str, names: Names) -> int:
    number = names.numbers.get(key) or (int(key) if key.isdecimal() else 0)
    if not number:
        raise Hl7Error("The JSON has a key that is neither the name nor the number of a field.")
    return number
