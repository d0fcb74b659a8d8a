"""Converts records to editable text, and converts the edited text back to bytes."""

import json as standard_json
import re
from base64 import b64decode, b64encode
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple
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
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import Message
from ottla.schemas.json_text import depth_of

if TYPE_CHECKING:
    pass

_EDITED_MAX: Final = 2**20
_BASE64: Final = ":base64"
_ESCAPED_IN_NAMES: Final = re.compile(r'[%=\0-\x1f]|^[\s{["]|\s$|:(?=base64$|\s)').sub
_OTHER_HEADER_SYNTAX: Final = re.compile(r'\s*[{["]|[^=]*:\s')
"""Matches JSON and HTTP's `name: text`, which would otherwise become a header's name."""


class Draft(NamedTuple):
    """An editable key or value."""

    format: str = "text"
    """One of `text`, `json`, `schema`, `hl7`, `base64` or `null`."""
    text: str = ""
    schema: str = ""
    """Either a schema id, or a subject whose latest version should be used."""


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
    if key.text and _is_typable(key):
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
    if content is None or content.schema_id is None:
        return draft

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
            lines.append(name)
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
        if _OTHER_HEADER_SYNTAX.match(line):
            raise ReadRefused(Text("Write each header on its own line as name=text, such as ward=ICU."))

        name, equals, value = line.partition("=")
        data = _from_base64(value) if name.endswith(_BASE64) else value.encode()
        headers.append((unquote(name.removesuffix(_BASE64).strip()), data if equals else None))
    return headers


def encode(draft: Draft, schemas: Schemas) -> bytes | None:
    """Encode a draft as bytes. May block while waiting for the registry. Raises ReadRefused."""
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
                return Message.from_text(text.strip().replace("\n", "\r") + "\r").to_bytes()
            case "json":
                return _compact(text)
            case "schema":
                return _with_schema(_compact(text), draft.schema.strip(), schemas)
    except Hl7Error as error:
        raise ReadRefused(Text("This is not HL7: {reason}", reason=str(error))) from None
    raise ReadRefused(Text("Choose a format."))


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
    except (RegistryError, ValueError) as error:
        reason = describe_broken_rule(error) if isinstance(error, BrokenRule) else str(error)
        raise ReadRefused(Text("This does not match the schema: {reason}", reason=reason)) from None
    except re.error:
        raise ReadRefused(Text("The schema has a pattern that the console can't check.")) from None


def _as_id(name: str) -> int | None:
    return int(name) if name.isdecimal() and len(name) < 10 else None
