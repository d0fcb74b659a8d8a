"""Reads one topic in short steps without a group, keeping only a cursor between steps."""

from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.decoding.decoding import Decoder, DisplayRecord
from ottla.overview.records.matching.search import Matcher, Search
from ottla.overview.records.scanning.chunks import RecordFilter
from ottla.overview.records.scanning.cursor import Cursor
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.merge import merge_step
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.scanning.topic_scan import TopicScan
from ottla.overview.text import Text

_EVERYTHING: Final = Search()


class Step(NamedTuple):
    """The result of one read step."""

    records: list[DisplayRecord]
    notices: list[Text]
    """Messages that explain why records may be missing."""


async def read_step(
    leaders: Leaders, cursor: Cursor, decoder: Decoder, search: Search = _EVERYTHING, *, limit: int
) -> Step:
    """Return up to `limit` matching records, and advance the cursor. `cursor.remaining` is 0 at the end.

    Raises ReadRefused, ApiError, NotFound or CallTimedOut.
    """
    matcher = Matcher(search, decoder, cursor.found_paths)
    matches, notices = await read_raw_step(
        leaders, cursor, RecordFilter(matcher.matching, limit, cursor.is_committed_only)
    )
    if decoder.mask:
        cursor.hide_record_sizes()
    shown = await run_in_thread(lambda: [decoder.show(record) for record in matches]) if matches else []
    return Step(shown, [*notices, *matcher.notices])


async def read_raw_step(
    leaders: Leaders, cursor: Cursor, record_filter: RecordFilter
) -> tuple[list[RawRecord], list[Text]]:
    """Like `read_step`, but return undecoded records, along with notices about any that are missing."""
    scan = TopicScan(leaders, cursor, record_filter)
    scan.check_same_topic()
    matches = await merge_step({leaders.topic.name: scan}, record_filter.limit)
    return matches, scan.pop_notices()
