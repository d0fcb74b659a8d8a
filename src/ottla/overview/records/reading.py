"""Reads one topic in short steps, without a group. Only the cursor is kept between steps."""

from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.chunks import RecordFilter
from ottla.overview.records.cursor import Cursor
from ottla.overview.records.decoding import Decoder, DisplayRecord
from ottla.overview.records.leaders import Leaders
from ottla.overview.records.merge import merge_step
from ottla.overview.records.search import Matcher, Search
from ottla.overview.records.threads import in_thread
from ottla.overview.records.topic_scan import TopicScan
from ottla.overview.text import Text

_EVERYTHING: Final = Search()


class Step(NamedTuple):
    """The result of one step."""

    records: list[DisplayRecord]
    notices: list[Text]
    """Why records may be missing."""


async def read_step(
    leaders: Leaders, cursor: Cursor, decoder: Decoder, search: Search = _EVERYTHING, *, limit: int
) -> Step:
    """Return up to `limit` matching records, and advance the cursor. `cursor.remaining` is 0 at the end.

    Raises ReadRefused, ApiError, NotFound, CallTimedOut.
    """
    matcher = Matcher(search, decoder, cursor.found_paths)
    found, notices = await read_raw_step(
        leaders, cursor, RecordFilter(matcher.matching, limit, cursor.is_committed_only)
    )
    if decoder.mask:
        cursor.hide_record_sizes()
    shown = await in_thread(lambda: [decoder.show(record) for record in found]) if found else []
    return Step(shown, [*notices, *matcher.notices])


async def read_raw_step(
    leaders: Leaders, cursor: Cursor, record_filter: RecordFilter
) -> tuple[list[RawRecord], list[Text]]:
    """Like `read_step`, but return the undecoded records, and why records may be missing."""
    scan = TopicScan(leaders, cursor, record_filter)
    scan.check_same_topic()
    found = await merge_step({leaders.topic.name: scan}, record_filter.limit)
    return found, scan.take_notices()
