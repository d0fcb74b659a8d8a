"""Exports a record as one line of JSON, and parses such lines back into records."""

from base64 import b64decode, b64encode
from collections.abc import Sequence
from typing import Annotated, Any, Final

from msgspec import Meta, MsgspecError, Raw, Struct, json

from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER
from ottla.overview.records.decoding.decoding import Content, DisplayRecord, Format
from ottla.overview.records.decoding.display import visible
from ottla.protocol.records.records import Header
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import Message
from ottla.schemas.json_text import describe_depth

_NULL: Final = Raw(b"null")


class ExportedPart(Struct, frozen=True):
    """A key or value to produce, which may still need to be encoded with a schema."""

    data: bytes | None
    needs_schema: bool = False
    """Whether `data` is JSON that was decoded with a schema."""


class ExportedRecord(Struct, frozen=True):
    """A record without a partition or offset, since the destination topic assigns those."""

    key: ExportedPart
    value: ExportedPart
    headers: Sequence[Header] = ()
    timestamp_ms: int | None = None


class _Header(Struct, rename="camel"):
    name: str
    value: Raw
    value_format: Format | None = None


class _Line(Struct, rename="camel"):
    value: Raw
    value_format: Format | None = None
    key: Raw = _NULL
    key_format: Format | None = None
    key_text: str | None = None
    headers: tuple[_Header, ...] = ()
    timestamp: Annotated[int, Meta(le=2**63 - 1)] = -1


_decode_line: Final = json.Decoder(_Line).decode
_decode_string: Final = json.Decoder(str).decode


def format_json_line(topic: str, record: DisplayRecord) -> bytes:
    """Return a record as a line of JSON, embedding JSON values and encoding binary data as Base64."""
    line = {
        "topic": topic,
        "partition": record.partition,
        "offset": record.offset,
        "timestamp": record.timestamp_ms,
        **({"transaction": record.transaction} if record.transaction else {}),
        **_fields("key", record.key),
        **_exact_key(record.key),
        **_fields("value", record.value),
        "headers": [{"name": name, **_fields("value", value)} for name, value in record.headers],
    }
    return visible(json.encode(line).decode()).encode() + b"\n"


def _fields(name: str, content: Content | None) -> dict[str, Any]:
    if content is None:
        return {name: None}
    more = {"Format": content.format, "SchemaId": content.schema_id, "Problem": content.problem}
    return {name: _value(content)} | {
        name + key: value if isinstance(value, int) else "".join(value)
        for key, value in more.items()
        if value
    }


def _exact_key(key: Content | None) -> dict[str, str]:
    """Preserve the exact text of a JSON key that contains whitespace.

    This matters because the key's bytes determine the partition.
    """
    if key is None or key.format != "JSON" or key.data is None or _value(key) == Raw(key.text):
        return {}
    return {"keyText": key.text}


def _value(content: Content) -> object:
    if content.format == "binary":
        return b64encode(content.data or b"").decode()
    try:
        return Raw(json.format(content.text, indent=-1)) if content.is_json else content.text
    except (MsgspecError, RecursionError):  # decoded Avro can contain NaN
        return content.text


def parse_json_line(text: bytes) -> ExportedRecord:
    """Parse a line written by `format_json_line`. Only `value` is required. Raises ValueError."""
    try:
        line = _decode_line(text)
        key = _part(line.key, line.key_format)
        if line.key_text and json.decode(line.key_text) == json.decode(line.key):  # unless the key was edited
            key = ExportedPart(line.key_text.encode())

        value = _part(line.value, line.value_format)
        needs_new_id = {KEY_HEADER: key.needs_schema, VALUE_HEADER: value.needs_schema}
        headers = [
            (header.name, _part(header.value, header.value_format).data)
            for header in line.headers
            if not needs_new_id.get(header.name)
        ]
    except RecursionError:
        raise ValueError(f"It {describe_depth(text)}.") from None
    except (MsgspecError, Hl7Error) as error:
        raise ValueError(f"This is not a record as `tail --json` prints it: {error}") from None
    return ExportedRecord(key, value, headers, timestamp_ms=line.timestamp if line.timestamp >= 0 else None)


def _part(raw: Raw, format_: Format | None) -> ExportedPart:
    if format_ == "masked":
        raise ValueError("The record is masked.")
    data = bytes(raw)
    if data == b"null":
        return ExportedPart(None)

    needs_schema = format_ in ("Avro", "Protobuf", "JSON Schema")
    if needs_schema or not data.startswith(b'"'):
        return ExportedPart(data, needs_schema)

    text = _decode_string(data)
    if format_ == "HL7" and not text.isascii():
        return ExportedPart(Message.from_text(text).to_bytes())  # in its declared character set
    return ExportedPart(b64decode(text, validate=True) if format_ == "binary" else text.encode())
