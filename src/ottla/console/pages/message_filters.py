"""The filters and result rendering shared by a topic's Messages tab and the Search page.

A GET with a filter must never read records. Any site can open such a URL in the user's browser and time the
response, which would reveal whether a patient is in a topic. Instead, the page loads without results, and its
script requests them with a POST, which the `Origin` check protects.

Search terms are often patient names or ids, so they are only accepted in the body of a POST, never in a URL.
A POST without a cursor returns the page for its filters, and a POST with one returns the next rows.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from datetime import UTC
from functools import partial
from http import HTTPStatus
from typing import Final, NamedTuple, TypeVar
from urllib.parse import urlencode

from msgspec import json

from ottla.client.runtime.ports import wall_ms
from ottla.console.rendering import contents, message_rows
from ottla.console.request import ConsoleRequest, InvalidFields
from ottla.overview.records.decoding.decoding import DisplayRecord
from ottla.overview.records.export import format_json_line
from ottla.overview.records.matching.fields import parse_paths
from ottla.overview.records.matching.search import Search, parse_condition
from ottla.overview.records.matching.words import Word
from ottla.overview.records.scanning.cursor import Cursor, ReadRefused, TimelineCursor
from ottla.overview.records.scanning.opening import LEFT_OUT, Selection
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.scanning.times import parse_time
from ottla.overview.records.topic_patterns import parse_topic_patterns
from ottla.overview.text import Text
from ottla.web.messages import Response

ROWS = 50
EXPORTED_PER_STEP: Final = 5_000
START: Final = "start"
SEARCHES: Final = ("word", "q", "key", "where", "value", "header")
_SHARED_FILTERS: Final = (*SEARCHES, "fields", "since", "until", "partition", "offset", "uncommitted")
_FILTERS: Final = (*_SHARED_FILTERS, "exclude")
_PAGING: Final = ("cursor", "limit", "filtered")
"""The parameters that aren't part of the search. `filtered` says that the browser has the filters."""
_UNKNOWN_PARAMETERS: Final = Text(
    "This link has parameters that this page doesn't accept, so nothing was searched. Enter the search again."
)
_LIST_MAX: Final = 20
"""The maximum number of columns, conditions or wildcards, since each one adds work per record or topic."""
_TOPIC_NAMES_MAX: Final = 500
Parsed = TypeVar("Parsed")


class Filters(NamedTuple):
    """A search's parsed query parameters."""

    selection: Selection
    search: Search
    topics: list[str]
    """Topic names and patterns. Like `exclusions`, these are used only by the Search page."""
    exclusions: list[str]


class Reading(NamedTuple):
    """The result of one read step, with the cursor for the next."""

    records: list[DisplayRecord]
    notices: list[Text]
    cursor: Cursor | TimelineCursor | None
    """Where to resume, or None if reading hasn't started."""
    search: Search
    first_cursor: str = ""
    """In the first step, the cursor before anything was read. It lets an export cover the same offsets."""

    @property
    def has_more(self) -> bool:
        return self.cursor is None or self.cursor.remaining > 0

    @property
    def cursor_text(self) -> str:
        return START if self.cursor is None else self.cursor.to_text()

    @property
    def progress(self) -> float:
        return 0 if self.cursor is None else self.cursor.progress

    @property
    def hints(self) -> list[Text]:
        if self.cursor is None or self.cursor.remaining == self.cursor.total:
            return []
        return self.search.missing_path_hints(self.cursor.found_paths)

    def is_lasting(self, notice: Text) -> bool:
        """Return whether a live view should keep showing this notice.

        This applies to the notice about skipped records, because those records will never appear.
        """
        return notice is LEFT_OUT


def accept_filters(request: ConsoleRequest, own_names: Collection[str] = ()) -> None:
    """Add the filters from a POST's body to the request's query.

    Raises InvalidFields for an unknown parameter or a term in the URL, because ignoring either would show
    records that the user meant to filter out.
    """
    has_terms_in_url = any(map(request.query_values, SEARCHES))
    request.add_form_to_query()
    if has_terms_in_url or request.query.keys() - {*_SHARED_FILTERS, *_PAGING, "order", *own_names}:
        raise InvalidFields(_UNKNOWN_PARAMETERS, {"link": _UNKNOWN_PARAMETERS})


def is_step(request: ConsoleRequest) -> bool:
    """Return whether the page's script is asking for the next rows, as opposed to the whole page."""
    return request.http.method == "POST" and "cursor" in request.form


def awaits_filters(request: ConsoleRequest) -> bool:
    return "filtered" in request.query


def used_filters(request: ConsoleRequest) -> list[str]:
    """Return the names of the active filters. Their values must never appear in the audit trail."""
    return [name for name in _FILTERS if request.query_values(name)]


def cursor_parameter(request: ConsoleRequest) -> str:
    return request.query.get("cursor", "")


def row_limit(request: ConsoleRequest) -> int:
    return max(1, min(ROWS, request.int_parameter("limit", ROWS)))


def parse_filters(request: ConsoleRequest, now_ms: int, period_ms: int | None = None) -> Filters:
    """Parse the filters. Raises InvalidFields, with an error for each invalid parameter.

    Without `since`, the search covers the `period_ms` before `until`, or before now.
    """
    query = {name: value.strip() for name, value in request.query.items()}
    errors: dict[str, str] = {}

    def parsed(name: str, parse: Callable[[str], Parsed], text: str | None = None) -> Parsed | None:
        text = query.get(name) if text is None else text
        try:
            return parse(text) if text else None
        except ReadRefused as error:
            errors[name] = error.text
            return None

    time = partial(parse_time, now_ms=now_ms, zone=UTC)
    since_ms = parsed("since", time)
    until_ms = parsed("until", time)
    if since_ms is None and period_ms is not None:
        since_ms = max(0, (now_ms if until_ms is None else until_ms) - period_ms)
    if since_ms is not None and until_ms is not None and until_ms <= since_ms:
        errors["until"] = Text("Until must be later than From.")

    selection = Selection(
        is_backwards=query.get("order") not in ("oldest", "live"),
        partition=parsed("partition", partial(_whole_number, "partition")),
        offset=parsed("offset", partial(_whole_number, "offset")),
        since_ms=since_ms,
        is_committed_only=not query.get("uncommitted"),
    )

    texts = request.query_values("where")
    conditions = [
        parsed(f"where-{index}", parse_condition, text) for index, text in enumerate(texts[:_LIST_MAX])
    ]
    if len(texts) > _LIST_MAX:
        errors["where-0"] = Text("Use at most {count} conditions.", count=_LIST_MAX)

    search = Search(
        word=query.get("word", ""),
        text=query.get("q", ""),
        key=request.query.get("key") or None,
        value=query.get("value", ""),
        header=query.get("header", ""),
        since_ms=since_ms,
        until_ms=until_ms,
        where=tuple(filter(None, conditions)),
        columns=parsed("fields", _columns) or (),
    )
    topics = parsed("topics", _topic_patterns) or ["*"]
    exclusions = parsed("exclude", _topic_patterns) or []

    if errors:
        raise InvalidFields(next(iter(errors.values())), errors)
    return Filters(selection, search, topics, exclusions)


def _whole_number(name: str, text: str) -> int:
    if not (text.isdecimal() and len(text) < 19):
        raise ReadRefused(Text("{name} must be a whole number.", name=name))
    return int(text)


def _columns(text: str) -> tuple[str, ...]:
    if text.count(",") >= _LIST_MAX:
        raise ReadRefused(Text("Choose at most {count} columns.", count=_LIST_MAX))
    return parse_paths(text)


def _topic_patterns(text: str) -> list[str]:
    patterns = parse_topic_patterns(text)
    if len(patterns) > _TOPIC_NAMES_MAX or sum("*" in pattern for pattern in patterns) > _LIST_MAX:
        raise ReadRefused(
            Text(
                "List at most {names} topics, of which at most {patterns} may contain *.",
                names=_TOPIC_NAMES_MAX,
                patterns=_LIST_MAX,
            )
        )
    return patterns


async def render_results(
    request: ConsoleRequest,
    page: str,
    reading: Reading,
    *,
    topic: str | None,
    is_live: bool,
    **values: object,
) -> Response:
    """Render the full page, or just the next rows for a request from its script."""

    def render_rows() -> str:
        return request.templates.render_part(
            "message_table_rows.html",
            request=request,
            found=message_rows.rows_of(reading.records, reading.search.columns),
            search=reading.search,
            word=Word(reading.search.word) if reading.search.word else None,
            topic=topic,
            is_live=is_live,
            contents=contents,
            links=message_rows,
        )

    return request.render(
        "message_rows.html" if is_step(request) else page,
        reading=reading,
        rows=await run_in_thread(render_rows),  # rendering large values would block other users
        filters=used_filters(request),
        errors={},
        shared_filters=_shared_filters(request, reading, is_live=is_live),
        earlier_filters="" if is_live else _earlier_filters(request, reading.search),
        conditions_max=_LIST_MAX,
        page_rows=ROWS,
        topic=topic,
        is_live=is_live,
        **values,
    )


def _shared_filters(request: ConsoleRequest, reading: Reading, *, is_live: bool) -> str:
    """Return the filters with fixed times, so that a shared link shows the same period later on."""
    until_ms = reading.search.until_ms
    since_ms = reading.search.since_ms
    if until_ms is None and since_ms is not None and not is_live:
        until_ms = max(since_ms + 1, reading.cursor.opened_ms if reading.cursor else wall_ms())
    return _filters_with(request, since=_time_text(since_ms), until=_time_text(until_ms), period="")


def _earlier_filters(request: ConsoleRequest, search: Search) -> str:
    """Return the filters for the messages before the time or offset that the user jumped to, if any."""
    if offset := int(request.query.get("offset", "").strip() or 0):
        return _filters_with(request, offset=str(max(0, offset - ROWS)), since="", order="oldest")
    if search.since_ms and (request.query.get("since") or request.query.get("until")):
        return _filters_with(request, since="", until=_time_text(search.since_ms), order="newest")
    return ""


def _filters_with(request: ConsoleRequest, **changes: str) -> str:
    kept = [(name, value) for name, value in request.parameters if name not in (*changes, *_PAGING)]
    return urlencode([(name, value) for name, value in (*kept, *changes.items()) if value], errors="replace")


def _time_text(time_ms: int | None) -> str:
    return "" if time_ms is None else f"{time_ms:013d}"


async def render_export(request: ConsoleRequest, reading: Reading) -> Response:
    """Return the next chunk of an export: a status line, followed by one line per record."""
    state = {
        "cursor": reading.cursor_text if reading.has_more else "",
        "progress": reading.progress,
        "count": len(reading.records),
        "notices": [request.templates.language.translated(notice) for notice in reading.notices],
    }
    lines = await run_in_thread(
        lambda: [format_json_line(record.topic, record) for record in reading.records]
    )
    return Response(HTTPStatus.OK, b"".join([json.encode(state), b"\n", *lines]), "application/x-ndjson")


def render_errors(request: ConsoleRequest, page: str, error: InvalidFields, **values: object) -> Response:
    """Render the page with each error next to its filter, or re-raise the error for a step."""
    if is_step(request):
        raise error

    return render_form(request, page, errors=error.field_errors, **values)._replace(status=error.status)


def render_form(request: ConsoleRequest, page: str, errors: Mapping[str, str], **values: object) -> Response:
    """Render the page with only its filters, so that its script doesn't request any results."""
    return request.render(
        page, reading=None, filters=used_filters(request), errors=errors, conditions_max=_LIST_MAX, **values
    )


def offset_ranges(records: Iterable[DisplayRecord]) -> dict[int, list[int]]:
    """Return the lowest and highest offset in each partition, for the audit trail."""
    ranges: dict[int, list[int]] = {}
    for record in records:
        low, high = ranges.get(record.partition, (record.offset, record.offset))
        ranges[record.partition] = [min(low, record.offset), max(high, record.offset)]
    return ranges
