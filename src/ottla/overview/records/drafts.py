"""Converts records to editable text, and converts the edited text back to bytes."""

import json as standard_json
import re
from base64 import b64decode, b64encode
from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Final, NamedTuple
from urllib.parse import quote, unquote

from msgspec import MsgspecError, Raw, json

from ottla.client.serdes.schema_ids import id_prefix
from ottla.client.serdes.serde import RegistryError
from ottla.overview.records.decoding.decoding import Content, DisplayRecord
from ottla.overview.records.decoding.display import format_full, visible
from ottla.overview.records.decoding.registered import NoSchema, Schemas, decode_avro_tree
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.protocol.records.records import Header
from ottla.schemas.hl7.charsets import declared_encoding, decode
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import Message
from ottla.schemas.json_text import depth_of

_EDITED_MAX: Final = 2**20
_BASE64: Final = ":base64"
_ESCAPED_IN_NAMES: Final = re.compile(r'[%=\0-\x1f]|^[\s{["]|\s$|:(?=base64$|\s|//)').sub
_OTHER_SEPARATOR: Final = re.compile(r"[:\s]")
"""In a line without `=`, these characters suggest that a value was intended, as in `ward:ICU`."""
_OTHER_HEADER_SYNTAX: Final = re.compile(r'\s*[{["]|[^=]*:(\s|//)')
"""Matches JSON, HTTP's `name: text` and `name:URL`, which would otherwise become a header's name."""


class Draft(NamedTuple):
    """An editable key or value."""

    format: str = "text"
    """One of `text`, `json`, `schema`, `hl7`, `base64` or `null`. Empty if the user has to choose."""
    text: str = ""
    schema: str = ""
    """Either a schema id, or a subject whose latest version should be used."""
    stored: str = ""
    """The original bytes in Base64, for formats whose text doesn't determine them."""
    unedited: str = ""
    """The `digest` of the draft that was made from `stored`."""

    @property
    def digest(self) -> str:
        """A hash of the format and the text, which ignores the line endings that browsers change."""
        return sha256(f"{self.format} {self.text}".replace("\r\n", "\n").encode()).hexdigest()


class SchemaMismatch(ReadRefused):
    """A draft doesn't match its schema. Only the draft's author may be shown its `unknown_fields`."""

    def __init__(self, reason: str, unknown_fields: Sequence[str] = ()) -> None:
        super().__init__(Text("This does not match the schema: {reason}", reason=reason))
        self.unknown_fields = unknown_fields


def draft_of(content: Content | None) -> Draft:
    """Return the editable form of a key or value. Raises ReadRefused."""
    if content is None:
        return Draft("null")
    if max(len(content.text), len(content.data or b"")) > _EDITED_MAX:
        raise ReadRefused(Text("The message is too large to edit here."))

    if content.is_json or (content.format == "HL7" and not _has_controls(content)):
        format_ = "json" if content.is_json else "hl7"
        if content.schema_id:
            format_ = "schema"
        return Draft(
            format_,
            format_full(content, 2**30)[0],
            str(content.schema_id) if isinstance(content.schema_id, int) else "",
        )
    if content.data is not None and not _is_typable(content):
        return Draft("base64", b64encode(content.data).decode())
    return Draft("text", content.text)


def example_draft(subject: str, schemas: Schemas) -> Draft:
    """Return a draft for a subject's latest schema, with an example value if one can be built.

    May block while waiting for the registry.
    """
    from ottla.overview.records.schema_examples import example_text  # needs optional dependencies

    assert schemas.registry is not None, "the caller has found the subject in the registry"
    try:
        return Draft("schema", example_text(schemas.registry.latest_blocking(subject)[1]))
    except (RegistryError, ValueError):  # `encode` reports the problem when the draft is submitted
        return Draft("schema")


def key_draft(key: Content | None) -> Draft:
    """Return a draft that preserves a key's exact bytes, since partitioning and compaction use them."""
    draft = draft_of(key)
    if key is None or draft.format not in ("json", "hl7", "text"):
        return draft
    if key.text and _is_typable(key) and not _has_outer_line_break(key.text):
        return Draft("text", key.text)
    return Draft("base64", b64encode(key.data or key.text.encode()).decode())


def lossless_draft(
    draft: Draft,
    content: Content | None,
    schemas: Schemas,
    *,
    is_key: bool = False,
    has_id_header: bool = False,
) -> Draft:
    """Return a draft that encodes back to the same value if it is left unedited.

    The displayed JSON isn't always enough. It loses the branch names in Avro unions, and it loses a Protobuf
    message's type and unknown fields. `has_id_header` means that the schema id is stored in a header, whereas
    `encode` would put the id in front of the data.

    May block while waiting for the registry. Raises ReadRefused.
    """
    if content is None:
        return draft
    if content.schema_id is None:
        if content.data is None or draft.format not in ("json", "hl7"):
            return draft
        return draft._replace(stored=b64encode(content.data).decode(), unedited=draft.digest)

    try:
        schema = schemas.find(content.schema_id)
        prefix = id_prefix(content.schema_id)
    except NoSchema as error:
        raise ReadRefused(error.text) from None
    assert content.data is not None, "masked records can't be edited"

    if has_id_header:
        return Draft("base64", b64encode(content.data).decode())
    if schema.kind == "JSON" and not is_key:
        return draft

    from ottla.client.schemas.as_json import read_message

    stored = content.data.removeprefix(prefix)
    candidates = [draft]
    if schema.kind == "AVRO":
        tree = decode_avro_tree(schema, stored, has_labels=True)
        text = standard_json.dumps(tree, indent=2, default=lambda data: data.decode("latin-1"))
        candidates.append(draft._replace(text=text))

    is_unordered = schema.kind == "PROTOBUF" and not is_key
    for candidate in candidates:
        with suppress(ReadRefused):
            written = (encode(candidate, schemas) or b"").removeprefix(prefix)
            if written == stored or (
                is_unordered and read_message(schema, written) == read_message(schema, stored)
            ):
                return candidate
    return Draft("base64", b64encode(content.data).decode())


def format_headers(record: DisplayRecord) -> str:
    """Format a record's headers as editable text that `parse_headers` can read back."""
    lines = []
    for name, content in record.headers:
        name = _ESCAPED_IN_NAMES(lambda match: quote(match[0]), name)  # noqa: PLW2901
        if content is None:
            lines.append(_OTHER_SEPARATOR.sub(lambda match: quote(match[0]), name))
        elif _is_typable(content) and "\n" not in content.text:
            lines.append(f"{name}={content.text}")
        else:
            lines.append(f"{name}{_BASE64}={b64encode(content.data or content.text.encode()).decode()}")
    return "\n".join(lines)


def parse_headers(text: str) -> list[Header]:
    """Parse lines such as `name=text`, `name:base64=AAE=`, or just `name` for null. Raises ReadRefused.

    Names are percent-encoded as in a URL, so `%3D` stands for `=`.
    """
    headers: list[Header] = []
    for line in filter(str.strip, text.replace("\r\n", "\n").split("\n")):
        name, equals, value = line.partition("=")
        if _OTHER_HEADER_SYNTAX.match(line) or (not equals and _OTHER_SEPARATOR.search(name.strip())):
            raise ReadRefused(Text("Write each header on its own line as name=text, such as ward=ICU."))

        data = _from_base64(value) if name.endswith(_BASE64) else value.encode()
        headers.append((unquote(name.removesuffix(_BASE64).strip()), data if equals else None))
    return headers


def check_key(key: Draft) -> None:
    """Reject a key with a stray line break, which would make it a different key. Raises ReadRefused."""
    if key.format == "text" and _has_outer_line_break(key.text):
        raise ReadRefused(
            Text("The key starts or ends with a line break. Remove it, or enter the key as Base64.")
        )


def encode(draft: Draft, schemas: Schemas) -> bytes | None:
    """Encode a draft as bytes. May block while waiting for the registry. Raises ReadRefused."""
    if draft.unedited == draft.digest:
        return _from_base64(draft.stored)

    text = draft.text.replace("\r\n", "\n")
    try:
        match draft.format:
            case "null":
                return None
            case "text":
                return text.encode()
            case "base64":
                return _from_base64(text)
            case "hl7":
                return _hl7(text.strip().replace("\n", "\r") + "\r", _from_base64(draft.stored))
            case "json":
                return _compact(text)
            case "schema":
                return _with_schema(_compact(text), draft.schema.strip(), schemas)
    except Hl7Error as error:
        raise ReadRefused(Text("This is not HL7: {reason}", reason=str(error))) from None
    raise ReadRefused(Text("Choose a format."))


def _hl7(text: str, original: bytes) -> bytes:
    """Encode HL7 in the character set that it declares, or else in that of the original. Raises Hl7Error."""
    message = Message.from_text(text)
    _, encoding = decode(original, None, "utf-8")
    if encoding == "utf-8" or declared_encoding(text.partition("\r")[0]):
        return message.to_bytes()

    try:
        return text.encode(encoding)
    except UnicodeError:
        raise ReadRefused(
            Text("The message is in Latin-1. To use other characters, set MSH-18 to UNICODE UTF-8.")
        ) from None


def _has_outer_line_break(text: str) -> bool:
    return text != text.strip("\r\n")


def _has_controls(content: Content) -> bool:
    """Return whether an HTML form would alter any of the content, apart from its line endings."""
    text = content.text.replace("\r", "")
    return content.data is not None and visible(text) != text


def _is_typable(content: Content) -> bool:
    return content.format != "binary" and "\r" not in content.text and visible(content.text) == content.text


def _compact(text: str) -> bytes:
    try:
        json.decode(text, type=Raw)
        return json.format(text, indent=-1).encode()
    except RecursionError:
        raise ReadRefused(
            Text("The JSON is nested {depth} levels deep, which is too deep.", depth=f"{depth_of(text):,}")
        ) from None
    except MsgspecError as error:
        raise ReadRefused(Text("This is not JSON: {reason}", reason=str(error))) from None


def _from_base64(text: str) -> bytes:
    try:
        return b64decode("".join(text.split()), validate=True)
    except ValueError:
        raise ReadRefused(Text("This is not Base64.")) from None


def _with_schema(text: bytes, name: str, schemas: Schemas) -> bytes:
    if (registry := schemas.registry) is None or not name:
        raise ReadRefused(Text("This needs a schema registry, and the subject or the id of a schema."))

    from ottla.client.schemas.as_json import BrokenRule, from_json  # needs optional dependencies
    from ottla.overview.records.broken_rules import describe_broken_rule

    try:
        if (id_ := _as_id(name)) is not None:
            schema = registry.find_to_write(id_)
        else:
            (id_, _), schema = registry.latest_blocking(name)
    except (RegistryError, ValueError) as error:
        raise ReadRefused(Text("The schema is not available: {reason}", reason=str(error))) from None

    try:
        return id_prefix(id_) + from_json(schema, text, is_readable=True)
    except BrokenRule as error:
        unknown_fields = error.limit if error.rule == "additionalProperties" else ()
        raise SchemaMismatch(describe_broken_rule(error), unknown_fields) from None
    except (RegistryError, ValueError) as error:
        raise SchemaMismatch(str(error)) from None
    except re.error:
        raise ReadRefused(Text("The schema has a pattern that the console can't check.")) from None


def _as_id(name: str) -> int | None:
    return int(name) if name.isdecimal() and len(name) < 10 else None
