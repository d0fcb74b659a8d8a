"""The Search page: a timeline of matching messages across topics.

As on a topic's Messages tab, each POST reads one step and returns a cursor for `messages.js`.
"""

from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.console.pages.message_filters import (
    EXPORTED_PER_STEP,
    START,
    Filters,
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
from ottla.console.request import ConsoleRequest, InvalidFields, Page
from ottla.overview.records.decoding.decoding import DisplayRecord
from ottla.overview.records.scanning.counts import estimate_counts
from ottla.overview.records.scanning.cursor import TOPICS_MAX, TimelineCursor
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.timeline import Timeline
from ottla.overview.records.topic_patterns import ALL_EXCLUDED, ResolvedTopics, resolve_topics
from ottla.overview.records.uncommitted import mark_uncommitted
from ottla.overview.text import Text
from ottla.overview.units import parse_duration
from ottla.web.messages import Response

_DEFAULTS: Final = {"topics": "*", "period": "1h", "order": "oldest"}
_AUDITED_DENIALS_MAX: Final = 50
"""The maximum number of denied topics to list in an audit entry, since a forged cursor could contain
thousands."""


async def search_messages(request: ConsoleRequest) -> Response:
    try:
        _accept_filters(request)
        if awaits_filters(request) or not request.parameters:
            return render_form(request, "search.html", errors={})
        return await (_start(request) if cursor_parameter(request) in ("", START) else _continue(request))
    except InvalidFields as error:
        return render_errors(request, "search.html", error)


async def export_timeline(request: ConsoleRequest) -> Response:
    _accept_filters(request)
    is_new = cursor_parameter(request) in ("", START)
    cursor = TimelineCursor(opened_ms=wall_ms()) if is_new else await _parse_cursor(request)
    filters = _parse_filters(request, cursor)
    topics = await _resolve_topics(request, filters) if is_new else None

    reading = await _read(request, cursor, filters, topics, "messages.export", EXPORTED_PER_STEP)
    return await render_export(request, reading)


def _accept_filters(request: ConsoleRequest) -> None:
    try:
        accept_filters(request, (*_DEFAULTS, "exclude"))
    finally:  # the form needs its defaults even if it only shows an error
        for name, default in _DEFAULTS.items():
            request.query[name] = request.query.get(name, "").strip() or default


async def _start(request: ConsoleRequest) -> Response:
    """Start a search by estimating each topic's record count and reading the first step."""
    cursor = TimelineCursor(opened_ms=wall_ms())
    filters = _parse_filters(request, cursor)
    search = filters.search
    topics = await _resolve_topics(request, filters)
    if not is_step(request):
        return await _render(request, Reading([], [], None, search), topics=topics, counts=[])

    async with request.watcher.readers:
        listed = topics.names + topics.excluded
        counts = await estimate_counts(request.cluster, listed, search.since_ms, search.until_ms)
    largest_first = sorted(counts.items(), key=lambda item: (-(item[1] or 0), item[0]))

    reading = await _read(request, cursor, filters, topics, "messages.search", row_limit(request))
    return await _render(request, reading, topics=topics, counts=largest_first)


async def _continue(request: ConsoleRequest) -> Response:
    cursor = await _parse_cursor(request)
    filters = _parse_filters(request, cursor)
    if is_step(request):
        reading = await _read(request, cursor, filters, None, "messages.search", row_limit(request))
    else:
        reading = Reading([], [], cursor, filters.search)
    return await _render(request, reading, topics=None, counts=[])


async def _parse_cursor(request: ConsoleRequest) -> TimelineCursor:
    return await run_in_thread(TimelineCursor.from_text, cursor_parameter(request))


async def _render(request: ConsoleRequest, reading: Reading, **values: object) -> Response:
    return await render_results(
        request, "search.html", reading, topic=None, is_live=False, is_search=True, **values
    )


def _parse_filters(request: ConsoleRequest, cursor: TimelineCursor) -> Filters:
    """Parse the filters. Durations are relative to the first step, so every step covers the same period."""
    if (period_ms := parse_duration(request.query["period"])) is None:
        raise _invalid("period", Text("Choose a period."))
    return parse_filters(request, cursor.opened_ms, period_ms)


async def _resolve_topics(request: ConsoleRequest, filters: Filters) -> ResolvedTopics:
    topics = await resolve_topics(request.cluster, filters.topics, filters.exclusions)
    if topics.is_all_excluded:
        raise _invalid("exclude", ALL_EXCLUDED)
    if len(topics.names) > TOPICS_MAX:
        raise _invalid("topics", Text("Select at most {count} topics.", count=TOPICS_MAX))
    return topics


def _invalid(name: str, error: Text) -> InvalidFields:
    return InvalidFields(error, {name: error})


async def _read(
    request: ConsoleRequest,
    cursor: TimelineCursor,
    filters: Filters,
    new_topics: ResolvedTopics | None,
    action: str,
    limit: int,
) -> Reading:
    """Read and audit one step. The first step opens `new_topics`."""
    timeline = Timeline(
        request.cluster, filters.search, request.watcher.services.record_schemas, request.config.masks
    )
    timeline.seek(cursor.topics)

    async with request.watcher.readers:
        await timeline.open(new_topics.names if new_topics else [], filters.selection)
        first_cursor = cursor.to_text() if new_topics else ""
        records = await timeline.step(limit)
        if not filters.selection.is_committed_only:
            records = await mark_uncommitted(request.cluster, records)
    cursor.found_paths.update(*timeline.found_paths.values())

    await _audit(request, action, timeline, records)
    notices = (new_topics.notices if new_topics else []) + timeline.pop_notices()
    return Reading(records, notices, cursor, filters.search, first_cursor)


async def _audit(
    request: ConsoleRequest, action: str, timeline: Timeline, records: list[DisplayRecord]
) -> None:
    """Audit every scanned topic, even those without a match, since an empty result also reveals something."""
    filters = used_filters(request)
    shown_topics = {record.topic for record in records}  # access may be revoked partway through a step
    for topic in sorted((timeline.fetched_topics - timeline.denied_topics) | shown_topics):
        shown = [record for record in records if record.topic == topic]
        await request.audit(
            action, topic=topic, filters=filters, count=len(shown), offsets=offset_ranges(shown)
        )

    if denied := sorted(timeline.denied_topics):
        await request.audit(
            action,
            topics=denied[:_AUDITED_DENIALS_MAX],
            topic_count=len(denied),
            filters=filters,
            error="TOPIC_AUTHORIZATION_FAILED",
        )


PAGES: Final = [
    Page("GET", "/search", search_messages),
    Page("POST", "/search", search_messages, only_reads=True),
    Page("POST", "/search/export", export_timeline, only_reads=True),
]
