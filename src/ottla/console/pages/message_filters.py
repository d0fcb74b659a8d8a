"""The filters and result rendering shared by a topic's Messages tab and the Search page.

A GET with a filter must never read records. Any site can open such a URL in the user's browser and time the
response, which would reveal whether a patient is in a topic. Instead, the page loads without results, and its
script requests them with a POST, which the `Origin` check protects.
"""

from collections.abc import Callable, Iterable, Mapping
from datetime import UTC
from functools import partial
from typing import Final, NamedTuple, TypeVar

from ottla.console.rendering import contents, message_rows
from ottla.console.request import ConsoleRequest, InvalidFields
from ottla.overview.records.decoding.decoding import DisplayRecord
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
START: Final = "start"
SEARCHES: Final = ("word", "q", "key", "where", "value", "header")
_FILTERS: Final = (*SEARCHES, "fields", "since", "until", "partition", "offset", "uncommitted", "exclude")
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


def used_filters(request: ConsoleRequest) -> list[str]:
    """Return the names of the active filters. Their values must never appear in the audit trail."""
    return [name for name in _FILTERS if request.query_values(name)]


def cursor_parameter(request: ConsoleRequest) -> str:
    return (request.form if request.http.method == "POST" else request.query).get("cursor", "")


def row_limit(request: ConsoleRequest) -> int:
    return max(1, min(ROWS, request.int_parameter("limit", ROWS)))


def parse_filters(request: ConsoleRequest, now_ms: int, default_since_ms: int | None = None) -> Filters:
    """Parse the query parameters. Raises InvalidFields, with an error for each invalid parameter."""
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
    since_ms = parsed("since", time) if query.get("since") else default_since_ms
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
        until_ms=parsed("until", time),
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
        "message_rows.html" if request.http.method == "POST" else page,
        reading=reading,
        rows=await run_in_thread(render_rows),  # rendering large values would block other users
        filters=used_filters(request),
        errors={},
        conditions_max=_LIST_MAX,
        page_rows=ROWS,
        topic=topic,
        is_live=is_live,
        **values,
    )


def render_errors(request: ConsoleRequest, page: str, error: InvalidFields, **values: object) -> Response:
    """Render the page with each error next to its filter, or re-raise the error for script requests."""
    if request.http.method == "POST":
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
