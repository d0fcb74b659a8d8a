"""Pages for producing a message, whether new, edited or an exact copy."""

import asyncio
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER
from ottla.console.pages.messages import audit_and_read_record, check_not_masked, mask_of, shown
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.records.drafts import (
    Draft,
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

_REGISTRY_WAIT_S: Final = 0.7
_EXAMPLE_WAIT_S: Final = 5
"""Longer than the wait for the registry, because a Protobuf schema has to be compiled."""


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
    schemas = request.watcher.services.record_schemas
    _check_target(request, topic)
    if request.config.masks and any(MASK in value for value in form.values()):
        text = Text("Replace each {mask}. Masked values are never copied.", mask=MASK)
        raise HttpError(HTTPStatus.BAD_REQUEST, text)

    drafts = [
        Draft(form[f"{part}_format"], form.get(part, ""), form.get(f"{part}_schema", ""))
        for part in ("key", "value")
    ]
    key, value = [await run_in_thread(encode, draft, schemas) for draft in drafts]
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
    """Return an example from the topic's schema if the registry responds in time, or else an empty draft."""
    subject = f"{request.parts['topic']}-{part}"
    service = request.watcher.services.schemas
    draft = Draft()

    with suppress(HttpError, TimeoutError):
        async with asyncio.timeout(_REGISTRY_WAIT_S):
            has_schema = service.urls and await service.call("GET", "subjects", subject, "versions")
        if has_schema:
            draft = Draft("schema")
            async with asyncio.timeout(_EXAMPLE_WAIT_S):
                draft = await run_in_thread(example_draft, subject, request.watcher.services.record_schemas)
    return draft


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
