"""Parses a decoded value as JSON or as an HL7 message, for searching and display."""

import re
from collections.abc import Iterator
from functools import cached_property
from typing import Any, Final

from ottla.overview.records.decoding.decoding import Content, as_text
from ottla.overview.records.masking.rules import PARTS_MAX
from ottla.overview.records.matching.json_values import NOT_JSON, parse_json
from ottla.overview.text import Text
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.json_form import from_json, is_json_form
from ottla.schemas.hl7.message import Message

_UNREADABLE: Final = Text("The value is malformed or too large to split into fields.")
_HL7_START: Final = re.compile(r"\ufeff?\s*MSH[^\w\s]{3}").match
_JSON_FORM_NAMES: Final = frozenset({"segments", "start", "end", "encoding"})


class ParsedValue:
    """A value that has already been masked, and is parsed at most once."""

    def __init__(self, value: Content | None) -> None:
        self._value = value
        self.problem: Text | None = None
        """Why the value couldn't be parsed. This is only set after an attempt has failed."""

    @cached_property
    def tree(self) -> Any:
        """The parsed JSON, the text of a value that isn't JSON, or NOT_JSON."""
        value = self._value
        if value is None or value.format == "masked":
            return NOT_JSON
        # JSON that contains NaN, a byte order mark or Latin-1 text is displayed unformatted, but its fields
        # can still be searched.
        text = (value.text or as_text(value.data or b"")).removeprefix("\ufeff")
        if not (value.is_json or text.lstrip().startswith("{")):
            return NOT_JSON if value.format == "binary" else text

        tree = parse_json(text)
        if tree is NOT_JSON:
            self.problem = _UNREADABLE
        return tree

    @cached_property
    def hl7(self) -> Message | None:
        """The value as an HL7 message, or None.

        The message can be text or JSON, with or without Connect's envelope.
        """
        value = self._value
        content: Any = value.text if value and value.format == "HL7" else payload_of(self.tree)
        if isinstance(content, str) and content.startswith('"MSH'):  # JsonConverter without schemas
            content = parse_json(content)

        try:
            if not (isinstance(content, str) and _HL7_START(content)):
                return from_json(content) if isinstance(content, dict) and is_json_form(content) else None
            if sum(map(content.count, "|~\r\n")) <= PARTS_MAX:
                return Message.from_text(content)
        except Hl7Error:
            pass
        self.problem = _UNREADABLE
        return None


def payload_of(tree: Any) -> Any:
    """Unwrap a value from Connect's envelope, whose schema may already have been removed by a mask."""
    is_envelope = isinstance(tree, dict) and tree.keys() - {"schema"} == {"payload"}
    return tree["payload"] if is_envelope else tree


def hl7_readings(content: Content) -> Iterator[str]:
    """Yield the text of an HL7 message in any form, first with its escape sequences and then without."""
    if message := ParsedValue(content).hl7:
        text = message.to_text()
        yield text
        yield message.delimiters.unescape(text, message.encoding)


def as_segments(content: Content | None) -> Content | None:
    """Return HL7's JSON form as HL7 text for display, or None for any other content.

    JSON that has other fields beside the message also returns None, because the text would hide them.
    """
    if not (content and content.is_json and '"MSH"' in content.text):
        return None

    parsed = ParsedValue(content)
    tree = payload_of(parsed.tree)
    if is_json_form(tree) and tree.keys() <= _JSON_FORM_NAMES and parsed.hl7:
        return content._replace(format="HL7", text=parsed.hl7.to_text())
    return None
