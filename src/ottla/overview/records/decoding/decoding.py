"""Detects the format of keys, values and headers, then decodes and masks them.

Display, search and export only ever see this module's output. For a masked topic, that output doesn't include
stored bytes, sizes, or errors that depend on the content.
"""

import json as standard_json
import re
from codecs import BOM_UTF16_BE, BOM_UTF16_LE
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

from msgspec import MsgspecError, Raw, json

from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, schema_id_of
from ottla.client.serdes.serde import RegistryError
from ottla.overview.records.decoding.registered import NoSchema, Schemas, avro_type, decode_tree, type_name
from ottla.overview.records.masking.masking import ORIGIN_HEADERS, DisplayMasks, can_quote_record
from ottla.overview.records.masking.rules import MASK, Unmaskable, parsed
from ottla.overview.records.masking.shown_fields import DisplayMask
from ottla.overview.text import Text
from ottla.schemas.hl7.charsets import declared_encoding, decode
from ottla.schemas.hl7.errors import Hl7Error

if TYPE_CHECKING:
    from ottla.schemas.avro.types import Type

Format = Literal["JSON", "Avro", "Protobuf", "JSON Schema", "HL7", "text", "binary", "masked"]
_FORMATS: Final[dict[str, Format]] = {"AVRO": "Avro", "PROTOBUF": "Protobuf", "JSON": "JSON Schema"}
_JSON_START: Final = re.compile(rb"\s*[\[{]").match
_HL7_START: Final = re.compile(rb"(\xef\xbb\xbf)?\s*MSH[^\w\s]{3}").match
_CONTROL: Final = re.compile(rb"[\x00-\x08\x0e-\x1a]").search
_EMPTY_JSON: Final = re.compile(
    r'(?:"(?:segment|field_separator|encoding_characters)":"(?:[^"\\]|\\.)*+"'
    rf'|"(?:[^"\\]|\\.)*+":|"{MASK}"|[][{{}},])*+'
).fullmatch
"""Matches masked JSON in which only field names and punctuation remain, including the JSON form of HL7."""
_EMPTY_HL7: Final = re.compile(r"MSH[^\w\s]+\r(?:\w{3}\r)*+").fullmatch
_check_json: Final = json.Decoder(Raw).decode


class Content(NamedTuple):
    """A decoded key, value or header value."""

    format: Format
    text: str
    """The decoded text, which is empty for binary data."""
    data: bytes | None = None
    """The stored bytes. In a masked topic this is None, except for binary data that no rule applies to."""
    schema_id: int | str | None = None
    problem: Text | None = None
    """Why the data couldn't be decoded."""
    type_name: str = ""
    """The name of the type in the registered schema, such as `Admitted`."""
    avro_type: "Type | None" = None
    """The Avro type, which tells decimals from strings, since the text has quotes around both."""

    @property
    def is_json(self) -> bool:
        return self.format in ("JSON", "Avro", "Protobuf", "JSON Schema")

    @property
    def number(self) -> int | None:
        """The integer value, if the data could have come from Kafka's IntegerSerializer or LongSerializer."""
        is_number = self.format == "binary" and self.data is not None and len(self.data) in (4, 8)
        return int.from_bytes(self.data or b"", signed=True) if is_number else None


class DisplayRecord(NamedTuple):
    """A decoded and masked record. A null key or value is represented as None."""

    topic: str
    partition: int
    offset: int
    timestamp_ms: int
    key: Content | None
    value: Content | None
    headers: tuple[tuple[str, Content | None], ...]
    size: int | None
    """The combined size of the key and value in bytes, or None in a masked topic."""
    is_dead_letter: bool
    transaction: Literal["aborted", "open"] | None = None
    """Why a `read_committed` consumer doesn't receive the record. Only `mark_uncommitted` sets this."""


_MASKED: Final = Content("masked", MASK)
_UNMASKABLE: Final = _MASKED._replace(
    problem=Text("It is hidden entirely, because the masking rules can't be applied to it.")
)


class Decoder:
    """Decodes one topic's records. Its methods may block while waiting for the schema registry."""

    def __init__(
        self, schemas: Schemas, mask: DisplayMask | None = None, masks: DisplayMasks | None = None
    ) -> None:
        """Create a decoder that applies the given masking rules.

        Args:
            mask: The masking rules for this topic.
            masks: The rules for all topics, which are needed for dead letters that came from other topics.
        """
        self._schemas = schemas
        self.mask = mask
        self._masks = masks
        self._value_mask = mask if mask and not mask.shows_value else None
        self._with_origins = lru_cache(100)(self._new_with_origins)

    def of(self, record: RawRecord) -> "Decoder":
        """Return the decoder to use for a record.

        Dead letters need their own decoder, because the original topic's masking rules also apply to them.
        """
        if not (record.headers and self._masks):
            return self
        origins = [data.decode("latin-1") for name, data in record.headers if name in ORIGIN_HEADERS and data]
        return self._with_origins(record.topic, *origins) if origins else self

    def _new_with_origins(self, *topics: str) -> "Decoder":
        return Decoder(self._schemas, self._masks.of(*topics) if self._masks else None)

    def show(self, record: RawRecord) -> DisplayRecord:
        own = self.of(record)
        return own.decode_with_value(record, own.value(record))

    def decode_with_value(self, record: RawRecord, value: Content | None) -> DisplayRecord:
        """Decode the rest of a record, reusing its value. Call this on the decoder returned by `of`."""
        size = None if self.mask else len(record.key or b"") + len(record.value or b"")
        return DisplayRecord(
            topic=record.topic,
            partition=record.partition,
            offset=record.offset,
            timestamp_ms=record.timestamp,
            key=self.key(record),
            value=value,
            headers=self.headers(record),
            size=size,
            is_dead_letter=bool(record.headers) and any(name in ORIGIN_HEADERS for name, _ in record.headers),
        )

    def key(self, record: RawRecord) -> Content | None:
        if record.key is None:
            return None
        if self.mask and not self.mask.shows_key:
            return _MASKED
        return self._decode(record.key, *schema_id_of(record.key, record.headers, KEY_HEADER), None)

    def value(self, record: RawRecord) -> Content | None:
        if record.value is None:
            return None
        if self.mask and not self.mask.rules:
            return _MASKED
        return self._decode(
            record.value, *schema_id_of(record.value, record.headers, VALUE_HEADER), self._value_mask
        )

    def hides_entirely(self, value: Content) -> bool:
        """Return whether masking has removed everything searchable from a value."""
        if self._value_mask is None:
            return False
        is_empty = _EMPTY_HL7 if value.format == "HL7" else _EMPTY_JSON
        return value.format == "masked" or bool(is_empty(value.text))

    def headers(self, record: RawRecord) -> tuple[tuple[str, Content | None], ...]:
        """Decode the headers, omitting any that the mask doesn't allow."""
        if not record.headers:
            return ()
        return tuple(
            (name, self._header(name, data))
            for name, data in record.headers
            if self.mask is None or self.mask.shows_header(name)
        )

    def _header(self, name: str, data: bytes | None) -> Content | None:
        if self.mask and can_quote_record(name):
            return _MASKED
        return None if data is None else self._plain(data, None)

    def _decode(
        self, data: bytes, id_: int | str | None, content: bytes, mask: DisplayMask | None
    ) -> Content:
        """Decode and mask a key or value. If there is a mask, unstructured text is hidden entirely."""
        if id_ is None:
            return self._plain(data, mask)

        try:
            return self._registered(id_, data, content, mask)
        except Unmaskable:
            return _UNMASKABLE
        except NoSchema as error:
            if mask and not error.is_about_id:
                return _MASKED._replace(problem=error.text)
            problem = error.text
        except (ValueError, MsgspecError, RecursionError, RegistryError):
            problem = Text("It does not match its schema.")
        return _UNMASKABLE if mask else Content("binary", "", data, problem=problem)

    def _registered(self, id_: int | str, data: bytes, content: bytes, mask: DisplayMask | None) -> Content:
        schema = self._schemas.find(id_)
        if schema.kind != "JSON":
            tree = decode_tree(schema, content)
            encode = _ENCODERS[schema.kind]
            text = mask.mask_tree(tree, encode) if mask else encode(tree)
        elif mask:
            text = mask.mask_tree(parsed(content))
        else:
            _check_json(content)
            text = content.decode()

        stored = None if self.mask else data
        return Content(
            _FORMATS[schema.kind],
            text,
            stored,
            id_,
            type_name=type_name(schema, content),
            avro_type=avro_type(schema),
        )

    def _plain(self, data: bytes, mask: DisplayMask | None) -> Content:
        if mask is None:
            format_, text = _recognize(data)
            return Content(format_, text, data if format_ == "binary" or not self.mask else None)

        try:
            if _JSON_START(data):
                return Content("JSON", mask.mask_tree(parsed(data)))
            if _HL7_START(data):
                return Content("HL7", mask.mask_hl7(_hl7_text(data)))
        except Unmaskable:
            pass
        return _UNMASKABLE


def _hl7_text(data: bytes) -> str:
    """Decode HL7 in its declared character set. Raises Unmaskable.

    With the wrong character set, part of a multi-byte character could be mistaken for a delimiter.
    """
    if data.isascii() and b"\x1b" not in data:  # ISO 2022 encodes Japanese as ASCII bytes and escapes
        return data.decode()

    header = data.lstrip().partition(b"\r")[0].partition(b"\n")[0].decode("latin-1")
    try:
        # A header that doesn't start with "MSH" starts with a byte order mark.
        declared = declared_encoding(header) if header.startswith("MSH") else "utf-8"
        return decode(data, declared, "utf-8")[0]
    except Hl7Error:
        raise Unmaskable from None


def _recognize(data: bytes) -> tuple[Format, str]:
    if _HL7_START(data):
        try:
            return "HL7", _hl7_text(data)
        except Unmaskable:
            return "HL7", as_text(data)

    try:
        text = data.decode()
    except UnicodeError:
        return "binary", ""

    if _JSON_START(data):
        try:
            _check_json(data)
        except (MsgspecError, RecursionError):
            pass
        else:
            return "JSON", text
    return ("binary", "") if _CONTROL(data) else ("text", text)


def as_text(data: bytes) -> str:
    """Decode as UTF-8, falling back to Latin-1, which preserves every byte."""
    try:
        return data.decode()
    except UnicodeError:
        return data.decode("latin-1")


def possible_texts(data: bytes) -> list[str]:
    """Decode binary data in each plausible way: UTF-8, Latin-1, and UTF-16 if there is a BOM."""
    texts = [data.decode(errors="replace"), as_text(data)]
    if data.startswith((BOM_UTF16_LE, BOM_UTF16_BE)):
        texts.append(data.decode("utf-16", errors="replace"))
    return list(dict.fromkeys(texts))


def _protobuf_json(tree: Any) -> str:
    return json.encode(tree).decode()


_avro_json: Any = standard_json.JSONEncoder(
    separators=(",", ":"), ensure_ascii=False, default=lambda data: data.decode("latin-1")
).encode
"""Encodes Avro values as JSON, allowing NaN and writing bytes as Latin-1 strings."""
_ENCODERS: Final = {"AVRO": _avro_json, "PROTOBUF": _protobuf_json}
