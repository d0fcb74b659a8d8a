"""Pages for listing, searching, viewing and exporting a topic's messages.

Each request performs one read step and returns a cursor, which `messages.js` uses to request the next step.
"""

from http import HTTPStatus
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.client.runtime.ports import wall_ms
from ottla.console.pages.message_filters import (
    EXPORTED_PER_STEP,
    ROWS,
    SEARCHES,
    START,
    Reading,
    accept_filters,
    awaits_filters,
    cursor_parameter,
    is_step,
    offset_ranges,
    parse_filters,
    render_errors,
    render_export,
    render_form,
    render_results,
    row_limit,
    used_filters,
)
from ottla.console.rendering import contents, message_rows
from ottla.console.request import ConsoleRequest, InvalidFields, Page
from ottla.overview.records.decoding.decoding import Decoder, DisplayRecord
from ottla.overview.records.export import format_json_line
from ottla.overview.records.masking.shown_fields import DisplayMask
from ottla.overview.records.matching.parsed_values import as_segments
from ottla.overview.records.reading import read_step
from ottla.overview.records.scanning.cursor import Cursor
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import cursor_at_end, extend, open_cursor
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.single_record import Found, read_record
from ottla.overview.records.uncommitted import mark_uncommitted
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_EXPORT: Final = "messages.export"
_PARTITIONS_AT_ONCE: Final = 200
"""If a topic has more partitions than this, the page loads empty and its script requests the first step."""


async def list_messages(request: ConsoleRequest) -> Response:
    """Return the page, or just the next rows for a request from its script."""
    topic = request.parts["topic"]
    try:
        accept_filters(request)
        if awaits_filters(request):
            return render_form(request, "messages.html", errors={}, topic=topic)

        is_live = request.query.get("order") == "live"
        is_search = any(map(request.query_values, SEARCHES))
        action = "messages.search" if is_search else "messages.read"
        reading = await _read(request, action, row_limit(request), is_live=is_live)
    except InvalidFields as error:
        return render_errors(request, "messages.html", error, topic=topic)

    return await render_results(
        request,
        "messages.html",
        reading,
        topic=topic,
        is_live=is_live,
        is_search=is_search or reading.search.until_ms is not None,  # only a scan can count these matches
        mask=request.config.masks.of(topic),
    )


async def export_messages(request: ConsoleRequest) -> Response:
    accept_filters(request)
    return await render_export(request, await _read(request, _EXPORT, EXPORTED_PER_STEP, is_live=False))


async def show_message(request: ConsoleRequest) -> Response:
    found = await audit_and_read_record(request, "messages.read")
    topic = request.parts["topic"]
    record = await shown(request, found.record)
    return request.render(
        "message.html",
        topic=topic,
        record=record,
        fields=await run_in_thread(message_rows.all_fields, record),
        segments=await run_in_thread(as_segments, record.value),
        links=message_rows,
        transaction=found.transaction,
        mask=mask_of(request, found.record),
        contents=contents,
    )


async def download_message(request: ConsoleRequest) -> Response:
    """Download a record as JSON, or as its raw value if the `bytes` query parameter is present."""
    stored = (await audit_and_read_record(request, _EXPORT)).record
    record = await shown(request, stored)
    name = f"{request.parts['topic']}-{record.partition}-{record.offset}"
    topic = request.parts["topic"]

    if "bytes" not in request.query:
        return _file(f"{name}.json", format_json_line(topic, record))
    check_not_masked(request, stored)
    return _file(f"{name}.bin", (record.value and record.value.data) or b"")


async def audit_and_read_record(request: ConsoleRequest, action: str, **details: object) -> Found:
    """Audit the access, then read the record identified by the URL path."""
    topic = request.parts["topic"]
    numbers = [request.parts["partition"], request.parts["offset"]]
    if not all(number.isascii() and number.isdecimal() and len(number) < 19 for number in numbers):
        raise HttpError(HTTPStatus.NOT_FOUND)
    partition, offset = map(int, numbers)

    await request.audit(action, topic=topic, offsets={partition: [offset, offset]}, **details)
    async with request.watcher.readers:
        return await read_record(await Leaders.of(request.cluster, topic), partition, offset)


async def shown(request: ConsoleRequest, record: RawRecord) -> DisplayRecord:
    return await run_in_thread(_decoder(request).show, record)


def mask_of(request: ConsoleRequest, record: RawRecord) -> DisplayMask | None:
    return _decoder(request).of(record).mask


def check_not_masked(request: ConsoleRequest, record: RawRecord) -> None:
    """Deny access to a masked record's raw bytes.

    Even copying the record is denied, because the copy would reveal its size.
    """
    if mask_of(request, record):
        text = Text("This topic has masked fields, so its stored bytes can't be copied or downloaded.")
        raise HttpError(HTTPStatus.FORBIDDEN, text)


def _decoder(request: ConsoleRequest) -> Decoder:
    masks = request.config.masks
    return Decoder(request.watcher.services.record_schemas, masks.of(request.parts["topic"]), masks)


async def _read(request: ConsoleRequest, action: str, limit: int, *, is_live: bool) -> Reading:
    """Read the next records, and log their offsets in the audit trail before returning them."""
    topic = request.parts["topic"]
    selection, search, *_ = parse_filters(request, wall_ms())
    details = {"topic": topic, "filters": used_filters(request)}
    request.audited = action, details  # so that a rejected request is audited too

    cursor_text = cursor_parameter(request)
    leaders = await Leaders.of(request.cluster, topic)
    partition_count = len(leaders.topic.partitions)
    cursor = None if cursor_text in ("", START) else Cursor.from_text(cursor_text, partition_count)
    if cursor is not None:  # every step must count a duration such as 1h from the same moment
        selection, search, *_ = parse_filters(request, cursor.opened_ms)

    is_page = not (is_step(request) or action == _EXPORT)
    if is_page and (used_filters(request) or partition_count > _PARTITIONS_AT_ONCE):
        return Reading([], [], cursor, search)  # the page's script continues with a POST

    first_cursor = ""
    if cursor is not None:
        backlog_max = None if search.has_filters else ROWS
        notices = await extend(leaders, cursor, selection, backlog_max) if is_live else []
        if not cursor.remaining:
            return Reading([], notices, cursor, search)
    else:
        cursor, notices = await open_cursor(leaders, selection)
        cursor = cursor_at_end(cursor) if is_live else cursor
        first_cursor = cursor.to_text()

    async with request.watcher.readers:
        step = await read_step(leaders, cursor, _decoder(request), search, limit=limit)
        if not cursor.is_committed_only:
            step = step._replace(records=await mark_uncommitted(request.cluster, step.records))
    await request.audit(action, **details, count=len(step.records), offsets=offset_ranges(step.records))
    return Reading(step.records, notices + step.notices, cursor, search, first_cursor)


def _file(name: str, data: bytes) -> Response:
    headers = {"Content-Disposition": f'attachment; filename="{name}"'}
    return Response(HTTPStatus.OK, data, "application/octet-stream", headers)


PAGES: Final = [
    Page("GET", "/topics/{topic}/messages", list_messages),
    Page("POST", "/topics/{topic}/messages", list_messages, only_reads=True),
    Page("POST", "/topics/{topic}/export", export_messages, only_reads=True),
    Page("GET", "/topics/{topic}/messages/{partition}/{offset}", show_message),
    Page("POST", "/topics/{topic}/messages/{partition}/{offset}/download", download_message, only_reads=True),
]
