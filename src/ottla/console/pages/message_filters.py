"""The filters and the results that a topic's Messages tab shares with the Search page."""

from collections.abc import Iterable
from datetime import UTC
from http import HTTPStatus
from typing import Final, NamedTuple

from ottla.console.rendering import contents, message_rows
from ottla.console.request import ConsoleRequest
from ottla.overview.records.cursor import Cursor, TimelineCursor
from ottla.overview.records.decoding import Shown
from ottla.overview.records.fields import parse_paths
from ottla.overview.records.opening import LEFT_OUT, Selection
from ottla.overview.records.search import Search, parse_condition
from ottla.overview.records.threads import in_thread
from ottla.overview.records.times import parse_time
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.messages import Response

ROWS = 50
START: Final = "start"
SEARCHES: Final = ("q", "key", "where", "value", "header")
_FILTERS: Final = (*SEARCHES, "fields", "since", "until", "partition", "offset", "uncommitted")


class Reading(NamedTuple):
    """The result of one step, and the cursor for the next step."""

    records: list[Shown]
    notices: list[Text]
    cursor: Cursor | TimelineCursor | None
    """None if reading has not begun."""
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
        """Return whether a live view keeps showing a notice, because the missing records never appear."""
        return notice is LEFT_OUT


def used_filters(request: ConsoleRequest) -> list[str]:
    """Return the names of the filters in use. Their values must stay out of the audit trail."""
    return [name for name in _FILTERS if request.query_values(name)]


def given_cursor(request: ConsoleRequest) -> str:
    return (request.form if request.http.method == "POST" else request.query).get("cursor", "")


def row_limit(request: ConsoleRequest) -> int:
    return max(1, min(ROWS, request.whole_number("limit", ROWS)))


def parse_filters(request: ConsoleRequest, now_ms: int) -> tuple[Selection, Search]:
    """Read the query parameters. Raises HttpError, ReadRefused."""
    query = {name: request.query.get(name, "").strip() for name in _FILTERS}
    since_ms, until_ms = (
        parse_time(query[name], now_ms, UTC) if query[name] else None for name in ("since", "until")
    )
    for name in ("partition", "offset"):
        if query[name] and not (query[name].isdecimal() and len(query[name]) < 19):
            raise HttpError(HTTPStatus.BAD_REQUEST, Text("{name} must be a whole number.", name=name))
    selection = Selection(
        is_backwards=request.query.get("order") not in ("oldest", "live"),
        partition=int(query["partition"]) if query["partition"] else None,
        offset=int(query["offset"]) if query["offset"] else None,
        since_ms=since_ms,
        is_committed_only=not query["uncommitted"],
    )
    search = Search(
        text=query["q"],
        key=request.query.get("key") or None,
        value=query["value"],
        header=query["header"],
        since_ms=since_ms,
        until_ms=until_ms,
        where=tuple(map(parse_condition, request.query_values("where"))),
        columns=parse_paths(query["fields"]) if query["fields"] else (),
    )
    return selection, search


async def render_reading(request: ConsoleRequest, page: str, reading: Reading, **values: object) -> Response:
    """Render the page with its first rows, or only further rows if its script asks."""
    return request.render(
        "message_rows.html" if request.http.method == "POST" else page,
        reading=reading,
        found=await in_thread(message_rows.rows_of, reading.records, reading.search.columns),
        filters=used_filters(request),
        contents=contents,
        links=message_rows,
        page_rows=ROWS,
        **values,
    )


def offset_ranges(records: Iterable[Shown]) -> dict[int, list[int]]:
    """Return the lowest and the highest offset of each partition, for the audit trail."""
    found: dict[int, list[int]] = {}
    for record in records:
        low, high = found.get(record.partition, (record.offset, record.offset))
        found[record.partition] = [min(low, record.offset), max(high, record.offset)]
    return found
