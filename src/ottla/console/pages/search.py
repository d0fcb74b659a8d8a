"""The Search page: a timeline of matching messages across topics.

As on a topic's Messages tab, each request reads one step and returns a cursor for `messages.js`.
"""

from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.console.pages.message_filters import (
    START,
    Reading,
    given_cursor,
    offset_ranges,
    parse_filters,
    render_reading,
    row_limit,
    used_filters,
)
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.records.cursor import TimelineCursor
from ottla.overview.records.decoding import Shown
from ottla.overview.records.timeline import Timeline
from ottla.overview.records.topic_patterns import ResolvedTopics, parse_topic_patterns, resolve_topics
from ottla.web.messages import Response

_DEFAULTS: Final = {"topics": "*", "since": "1h", "order": "oldest"}
_TOPICS_AT_ONCE: Final = 50
"""With more topics, the page loads without rows, and its script requests the first step."""


async def search_messages(request: ConsoleRequest) -> Response:
    for name, default in _DEFAULTS.items():
        request.query[name] = request.query.get(name, "").strip() or default
    if given_cursor(request) in ("", START):
        cursor = TimelineCursor(opened_ms=wall_ms())
        topics = await resolve_topics(request.cluster, parse_topic_patterns(request.query["topics"]))
    else:
        cursor = TimelineCursor.from_text(given_cursor(request))
        topics = ResolvedTopics(names=[], notices=[], internal=[], excluded=[])
    reading = await _read(request, cursor, topics)
    return await render_reading(
        request,
        "search.html",
        reading,
        topic=None,
        skipped=topics.internal and topics.internal_hint,
        is_live=False,
        is_search=True,
    )


async def _read(request: ConsoleRequest, cursor: TimelineCursor, new_topics: ResolvedTopics) -> Reading:
    selection, search = parse_filters(request, cursor.opened_ms)  # "1h" means the same time in every step
    if len(new_topics.names) > _TOPICS_AT_ONCE and not given_cursor(request):
        return Reading([], [], None, search)
    timeline = Timeline(
        request.cluster, search, request.watcher.services.record_schemas, request.config.masks
    )
    timeline.seek(cursor.topics)
    async with request.watcher.readers:
        await timeline.open(new_topics.names, selection)
        records = await timeline.step(row_limit(request))
    cursor.found_paths.update(*timeline.found_paths.values())
    await _audit(request, timeline, records)
    return Reading(records, new_topics.notices + timeline.take_notices(), cursor, search)


async def _audit(request: ConsoleRequest, timeline: Timeline, records: list[Shown]) -> None:
    """Record each scanned topic, even one without a match: finding nothing is information too."""
    for topic in sorted(timeline.fetched_topics | timeline.denied_topics):
        shown = [record for record in records if record.topic == topic]
        refusal = {"error": "TOPIC_AUTHORIZATION_FAILED"} if topic in timeline.denied_topics else {}
        await request.audit(
            "messages.search",
            topic=topic,
            filters=used_filters(request),
            count=len(shown),
            offsets=offset_ranges(shown),
            **refusal,
        )


PAGES: Final = [
    Page("GET", "/search", search_messages),
    Page("POST", "/search", search_messages, only_reads=True),
]
