"""Parses HL7 v2 messages of any type, and writes them back byte for byte."""

import codecs
import re
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Final, NamedTuple, Self

from ottla.schemas.hl7.charsets import charset_name, declared_encoding, decode
from ottla.schemas.hl7.delimiters import Delimiters, delimiters_of
from ottla.schemas.hl7.errors import SEGMENT_SEQUENCE_ERROR, Hl7Error
from ottla.schemas.hl7.names import SEGMENT_NAMES

BLANKS: Final = "\r\n \t\0\x1a"
EVERY: Final = 0
"""Stands for `[*]` in a path, which selects every occurrence or repetition."""
_HEADER: Final = re.compile(rb"(\xef\xbb\xbf)?([\r\n \t]*)(MSH[!-~][^\r\n]*)")
_PATH: Final = re.compile(
    r"([A-Z][A-Z0-9]{2})(?:\[([1-9]\d*|\*)\])?-([1-9]\d*)"
    r"(?:(?:\[([1-9]\d*|\*)\])?(?:\.([1-9]\d*))?(?:\.([1-9]\d*))?|(\.\*))"
)
_NAME: Final = re.compile("[A-Z][A-Z0-9]{2}")
_PREAMBLE: Final = ("SFT", "UAC", "ARV", "NTE")
_OPENING_SEGMENTS: Final = ("EVN", "PID", "ORC", "OBR", "EQU", "SCH", "MFI", "MSA", "QPD", "QRD")
"""Segments that begin a message's content, so the segments after them don't depend on earlier ones."""
_LINE_END: Final = re.compile(f"([\r\n][{BLANKS}]*)")


class FieldPath(NamedTuple):
    """The location of a value, such as `PID-5.1` or `OBX[2]-5[1].1.1`. All numbers start at 1."""

    segment: str
    occurrence: int
    field: int
    repetition: int
    component: int
    subcomponent: int
    is_whole: bool
    """Whether the path selects the whole field, with all its repetitions and components, as `OBX-5.*`
    does."""
    depth: int
    """The deepest level that the path names, from 0 for the field to 3 for a subcomponent."""

    @property
    def is_delimiter(self) -> bool:
        return self.segment == "MSH" and self.field <= 2


@lru_cache(maxsize=1024)
def parse_path(text: str, *, allows_every: bool = False) -> FieldPath:
    """Parse a path such as `PID-5.1`. Raises ValueError."""
    if (found := _PATH.fullmatch(text)) is None:
        raise ValueError("Expected a field path such as PID-7, PID-5.1, PID-3[2].4.1 or OBX[2]-5")
    if "[*]" in text and not allows_every:
        raise ValueError("[*] is only allowed in a path that is being set or tested. Write a number instead")

    occurrence, field, repetition, component, subcomponent = (
        EVERY if number == "*" else int(number or 1) for number in found.groups()[1:6]
    )
    depth = max((level for level in (1, 2, 3) if found[3 + level]), default=0)
    return FieldPath(found[1], occurrence, field, repetition, component, subcomponent, bool(found[7]), depth)


class Segment(NamedTuple):
    """A segment, which is one line of a message."""

    fields: list[str]
    """The raw fields, still containing their delimiters and escape sequences.

    `fields[0]` is the segment's name, so `fields[3]` of a PID segment is PID-3.
    """
    end: str = "\r"

    def field(self, number: int) -> str:
        return self.fields[number] if number < len(self.fields) else ""


@dataclass(frozen=True, slots=True, repr=False)
class Message:
    r"""A parsed HL7 message, whose first segment is always MSH.

    Example:
        ```python
        message = Message.parse(b"MSH|^~\\&|LAB\rPID|||7||Doe^Jane\r")
        assert message.get("PID-5.2") == "Jane"
        ```
    """

    segments: list[Segment]
    delimiters: Delimiters
    encoding: str = "utf-8"
    start: str = ""
    """Any byte order mark and blank lines that precede the MSH segment."""

    @classmethod
    def parse(cls, data: bytes, default_encoding: str = "utf-8", *, overrides: bool = False) -> Self:
        """Parse a message from bytes. Raises Hl7Error.

        Args:
            default_encoding: Used if MSH-18 is empty or ASCII. With `utf-8`, a message that isn't valid UTF-8
                is read as Latin-1.
            overrides: Use `default_encoding` regardless of MSH-18, and correct MSH-18 to match.
        """
        if (header := _HEADER.match(data)) is None:
            raise Hl7Error("The message does not start with an MSH segment.", SEGMENT_SEQUENCE_ERROR)

        declared = "utf-8" if header[1] else declared_encoding(header[3].decode("latin-1"))
        default = codecs.lookup(default_encoding).name
        text, encoding = decode(data, default if overrides and not header[1] else declared, default)

        start, found, rest = text.partition("MSH")
        segments = _split(found + rest)
        message = cls(segments, delimiters_of("".join(segments[0].fields[1:3])), encoding, start)
        return message.in_encoding(encoding) if overrides and encoding != declared else message

    @classmethod
    def from_text(cls, text: str) -> Self:
        """Parse a string, taking the encoding from MSH-18 or defaulting to UTF-8. Raises Hl7Error."""
        header = _HEADER.match(text[:4096].encode(errors="replace"))
        declared = header and not header[1] and declared_encoding(header[3].decode("latin-1"))
        return cls.parse(_encode(text, declared or "utf-8"))

    @property
    def header(self) -> Segment:
        return self.segments[0]

    def all(self, name: str) -> list[Segment]:
        """Return the segments with this name."""
        return [segment for segment in self.segments if segment.fields[0] == name]

    def get(self, path: str) -> str:
        """Return the string at a `FieldPath`, or "". As in HAPI, omitted numbers default to 1."""
        name, occurrence, number, repetition, component, subcomponent, is_whole, _ = parse_path(path)
        segments = self.all(name)
        field = segments[occurrence - 1].field(number) if occurrence <= len(segments) else ""

        if name == "MSH" and number <= 2:
            return field
        if is_whole:
            return self.delimiters.unescape(field, self.encoding)
        return self.value(part_of(field, self.delimiters.repetition, repetition), component, subcomponent)

    def check_whole(self) -> None:
        """Raise Hl7Error if a segment or the message is continued, so that its values may be incomplete."""
        # With the style I, DSC only points to the next page of a query's results.
        is_fragment = any(dsc.field(1) not in ("", '""') and dsc.field(2) != "I" for dsc in self.all("DSC"))
        if is_fragment or self.all("ADD"):
            raise Hl7Error(
                "Continuation with ADD or DSC is not supported. Send the whole message.",
                SEGMENT_SEQUENCE_ERROR,
            )

        # Some senders put other values in MSH-14, so accept a message that begins like a whole one.
        if self.header.field(14).strip() not in ("", '""'):
            names = (segment.fields[0] for segment in self.segments[1:])
            first = next((name for name in names if name not in _PREAMBLE and name[0] != "Z"), None)
            if first not in _OPENING_SEGMENTS:
                raise Hl7Error(
                    "MSH-14 marks a fragment, which is not supported. Send the whole message.",
                    SEGMENT_SEQUENCE_ERROR,
                )

    def has_other_parts(self, path: str) -> bool:
        """Return whether `get` leaves out a value, although the path doesn't name a component."""
        place = parse_path(path)
        segments = self.all(place.segment)
        if place.is_whole or place.is_delimiter or place.depth > 1 or len(segments) < place.occurrence:
            return False

        delimiters = self.delimiters
        text = segments[place.occurrence - 1].field(place.field)
        if place.depth:
            text = part_of(text, delimiters.repetition, place.repetition)
        separators = delimiters.repetition + delimiters.component + delimiters.subcomponent
        return any(separator in text.rstrip(separators) for separator in separators)

    def value(self, repetition: str, component: int = 1, subcomponent: int = 1) -> str:
        """Return one component or subcomponent of a field's repetition."""
        text = part_of(repetition, self.delimiters.component, component)
        return self.delimiters.unescape(
            part_of(text, self.delimiters.subcomponent, subcomponent), self.encoding
        )

    def with_header_field(self, number: int, field: str) -> Self:
        """Return a copy of the message with one MSH field replaced."""
        fields = self.header.fields + [""] * (number + 1 - len(self.header.fields))
        fields[number] = field
        return replace(self, segments=[Segment(fields, self.header.end), *self.segments[1:]])

    def in_encoding(self, encoding: str, name: str | None = None) -> Self:
        """Return a copy of the message in `encoding`, with MSH-18 set to match.

        If the encoding has no HL7 name, UTF-8 is used instead.
        """
        name = charset_name(encoding) if name is None else name
        if name is None:
            return self.in_encoding("utf-8")
        segments = [
            Segment([self.delimiters.resolve_bytes(field, self.encoding) for field in fields], end)
            for fields, end in self.segments
        ]
        return replace(self, segments=segments, encoding=encoding, start="").with_header_field(18, name)

    def to_text(self) -> str:
        join = self.delimiters.field.join
        (header, end) = self.header
        lines = [join(fields) + end for fields, end in self.segments[1:]]
        return "".join([self.start, join(["MSH", *header[2:]]), end, *lines])

    def to_bytes(self) -> bytes:
        """Encode the message. Raises Hl7Error if its character set can't represent a character."""
        return _encode(self.to_text(), self.encoding)


def _split(text: str) -> list[Segment]:
    """Split a message into segments.

    A line feed only ends a segment if another segment follows. Otherwise, it is part of the value.
    """
    separator = text[3]
    parts = [*_LINE_END.split(text), ""]
    lines: list[list[str]] = []
    for line, end in zip(parts[::2], parts[1::2], strict=True):
        if not lines or _is_segment(line, separator, end_before=lines[-1][-1], header_end=parts[1]):
            lines.append([line, end])
        elif line and (len(lines) == 1 or "\r" in lines[-1][-1]):
            reason = f"Line {len(lines) + 1} is not a segment. In a value, write a line break as \\.br\\."
            raise Hl7Error(reason, SEGMENT_SEQUENCE_ERROR)
        elif line:
            lines[-1] += line, end

    segments = [Segment("".join(line[:-1]).split(separator), line[-1]) for line in lines]
    if any(segment.fields[0] == "MSH" for segment in segments[1:]):
        raise Hl7Error(
            "The data contains several messages. Send each one separately.", SEGMENT_SEQUENCE_ERROR
        )
    segments[0].fields.insert(1, separator)
    return segments


def _is_segment(line: str, separator: str, *, end_before: str, header_end: str) -> bool:
    """Return whether a line starts a segment.

    This can be ambiguous: after a bare line feed, a line such as `NEG|||F` may just continue the previous
    value.
    """
    if not _NAME.match(line) or line[3:4] not in (separator, ""):
        return False
    is_usual_end = "\r" in end_before or ("\r" not in header_end and len(line) > 3)
    return is_usual_end or line[:3] in SEGMENT_NAMES


def part_of(text: str, delimiter: str, number: int) -> str:
    parts = text.split(delimiter) if delimiter else [text]
    return parts[number - 1] if number <= len(parts) else ""


def _encode(text: str, encoding: str) -> bytes:
    try:
        return text.encode(encoding)
    except UnicodeError:
        raise Hl7Error(
            f"The message contains a character that can't be encoded in {encoding}. Change MSH-18."
        ) from None
