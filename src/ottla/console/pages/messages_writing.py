"""Pages for producing a message, whether new, edited or an exact copy."""

import asyncio
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from msgspec import Struct

from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER
from ottla.console.pages.messages import audit_and_read_record, check_not_masked, mask_of, shown
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.phrases import join_truncated
from ottla.overview.records.drafts import (
    Draft,
    SchemaMismatch,
    check_key,
    draft_of,
    encode,
    example_draft,
    format_headers,
    key_draft,
    lossless_draft,
    parse_headers,
)
from ottla.overview.records.masking.rules import MASK
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.single_record import has_usual_partition, write_record
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_REGISTRY_WAIT_S: Final = 5


class _SchemaVersion(Struct):
    subject: str
    version: int


async def new_message(request: ConsoleRequest) -> Response:
    await Leaders.of(request.cluster, request.parts["topic"])
    key, value = await asyncio.gather(_first_draft(request, "key"), _first_draft(request, "value"))
    return _form(request, key, value, headers="")


async def edit_message(request: ConsoleRequest) -> Response:
    """Show the form for editing a message."""
    stored = (await audit_and_read_record(request, "messages.read")).record
    if mask_of(request, stored):
        text = Text("The form would lose this topic's hidden fields. Produce a new message instead.")
        raise HttpError(HTTPStatus.FORBIDDEN, text)

    record = await shown(request, stored)
    leaders = await Leaders.of(request.cluster, stored.topic)
    schemas = request.watcher.services.record_schemas
    names = dict(stored.headers)
    key = await run_in_thread(
        lambda: lossless_draft(
            key_draft(record.key), record.key, schemas, is_key=True, has_id_header=KEY_HEADER in names
        )
    )
    value = await run_in_thread(
        lambda: lossless_draft(
            draft_of(record.value), record.value, schemas, has_id_header=VALUE_HEADER in names
        )
    )

    partition = None if has_usual_partition(leaders, stored) else stored.partition
    return _form(request, key, value, format_headers(record), partition=partition)


async def produce(request: ConsoleRequest) -> Response:
    topic = request.parts["topic"]
    form = request.form
    _check_target(request, topic)
    if request.config.masks and any(MASK in value for value in form.values()):
        text = Text("Replace each {mask}. Masked values are never copied.", mask=MASK)
        raise HttpError(HTTPStatus.BAD_REQUEST, text)

    drafts = [_submitted_draft(request, part) for part in ("key", "value")]
    check_key(drafts[0])
    key, value = [await _encode(request, draft) for draft in drafts]
    headers = parse_headers(form.get("headers", ""))
    number = request.int_parameter("partition", -1)
    ids = zip((KEY_HEADER, VALUE_HEADER), drafts, strict=True)
    outdated = [name for name, draft in ids if draft.format == "schema"]  # `encode` embeds its own schema id

    await request.audit("messages.produce", topic=topic, tombstone=value is None)
    position = await write_record(
        await Leaders.of(request.cluster, topic),
        key=key if key or drafts[0].format == "base64" else None,
        value=value,
        headers=[header for header in headers if header[0] not in outdated],
        partition=None if number < 0 else number,
    )
    return await _confirm_write(request, topic, *position)


async def copy_message(request: ConsoleRequest) -> Response:
    """Produce a copy of a message, with the same key, value and headers.

    A copy within the same topic goes to the original's partition.
    """
    target = request.form["to"].strip()
    record = (await audit_and_read_record(request, "messages.copy", to=target)).record
    check_not_masked(request, record)
    _check_target(request, target)

    position = await write_record(
        await Leaders.of(request.cluster, target),
        key=record.key,
        value=record.value,
        headers=record.headers,
        partition=record.partition if target == record.topic else None,
    )
    return await _confirm_write(request, target, *position)


def _submitted_draft(request: ConsoleRequest, part: str) -> Draft:
    form = request.form
    details = {name: form.get(f"{part}_{name}", "") for name in ("schema", "stored", "unedited")}
    return Draft(form[f"{part}_format"], form.get(part, ""), **details)


async def _encode(request: ConsoleRequest, draft: Draft) -> bytes | None:
    """Encode a draft. If it doesn't match its schema, say which fields and which version are involved."""
    try:
        return await run_in_thread(encode, draft, request.watcher.services.record_schemas)
    except SchemaMismatch as mismatch:
        text = mismatch.text
        if mismatch.unknown_fields:
            names = join_truncated(mismatch.unknown_fields)
            text = Text("{error} Not in the schema: {names}.", error=text, names=names)

    if pinned := await _pinned_version(request, draft.schema.strip()):
        text = Text(
            "{error} Schema {id} is version {version} of {subject}. To use the latest version, enter "
            "{subject} as the schema.",
            error=text,
            id=draft.schema.strip(),
            version=pinned.version,
            subject=pinned.subject,
        )
    raise HttpError(HTTPStatus.BAD_REQUEST, text)


async def _pinned_version(request: ConsoleRequest, schema: str) -> _SchemaVersion | None:
    """Return the version that a schema id stands for, preferring the topic's own subjects."""
    if not schema.isdecimal():
        return None

    versions = []
    with suppress(HttpError):
        registry = request.watcher.services.schemas
        versions = await registry.get(list[_SchemaVersion], "schemas", "ids", schema, "versions")
    own = [each for each in versions if each.subject.rpartition("-")[0] == request.parts["topic"]]
    return next(iter(own or versions), None)


def _check_target(request: ConsoleRequest, topic: str) -> None:
    """Reject topics that would let a user bypass the console's protections.

    For example, a record in `connect-configs` creates a connector, and a record in `_schemas` can rename a
    masked field.
    """
    request.check_not_audit_topic(topic)
    if request.config.masks and (topic.startswith("_") or "configs" in topic.lower()):
        text = Text(
            "This console masks fields, so it does not write to topics that store schemas or configurations."
        )
        raise HttpError(HTTPStatus.FORBIDDEN, text)


async def _confirm_write(request: ConsoleRequest, topic: str, partition: int, offset: int) -> Response:
    # An audit failure is already logged. Ignore it here, so that the page still confirms the write.
    with suppress(HttpError):
        await request.audit("messages.written", topic=topic, offsets={partition: [offset, offset]})
    text = Text(
        "The message was written to partition {partition} at offset {offset}.",
        partition=partition,
        offset=offset,
    )
    return request.redirect(request.url("topics", topic, "messages", partition, offset), text)


async def _first_draft(request: ConsoleRequest, part: str) -> Draft:
    """Return an example from the topic's schema, or an empty draft if it has none.

    If the registry doesn't say which, the draft has no format, so that the user has to choose one.
    """
    services = request.watcher.services
    if not services.schemas.urls:
        return Draft()

    try:
        async with asyncio.timeout(_REGISTRY_WAIT_S):
            subject = await _find_subject(request, part)
    except (HttpError, TimeoutError):
        return Draft(format="")
    if subject is None:
        return Draft()

    with suppress(TimeoutError):
        async with asyncio.timeout(_REGISTRY_WAIT_S):
            example = await run_in_thread(example_draft, subject, services.record_schemas)
            return example._replace(schema=subject)
    return Draft("schema", schema=subject)


async def _find_subject(request: ConsoleRequest, part: str) -> str | None:
    """Return the subject for a key or a value, which may be named after a record. Raises HttpError."""
    topic = request.parts["topic"]
    registry = request.watcher.services.schemas
    try:
        await registry.call("GET", "subjects", f"{topic}-{part}", "versions")
    except HttpError as error:
        if error.status != HTTPStatus.NOT_FOUND:
            raise
    else:
        return f"{topic}-{part}"

    subjects = await registry.get(list[str], "subjects") if part == "value" else []
    own = [name for name in subjects if name.rpartition("-")[0] == topic and name != f"{topic}-key"]
    return min(own, default=None)


def _form(
    request: ConsoleRequest, key: Draft, value: Draft, headers: str, partition: int | None = None
) -> Response:
    topic = request.parts["topic"]
    return request.render(
        "message_form.html",
        topic=topic,
        key=key,
        value=value,
        headers=headers,
        partition=partition,
        has_registry=bool(request.watcher.services.schemas.urls),
    )


PAGES: Final = [
    Page("GET", "/topics/{topic}/messages/new", new_message),
    Page("POST", "/topics/{topic}/messages/new", produce),
    Page("GET", "/topics/{topic}/messages/{partition}/{offset}/edit", edit_message),
    Page("POST", "/topics/{topic}/messages/{partition}/{offset}/copy", copy_message),
]
