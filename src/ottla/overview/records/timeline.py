"""Searches several topics at once, and returns their records in timestamp order."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.ports import wall_ms
from ottla.overview.findings import NotFound
from ottla.overview.records.decoding.decoding import Decoder, DisplayRecord
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.masking.masking import DisplayMasks
from ottla.overview.records.matching.search import Matcher, Search
from ottla.overview.records.scanning.chunks import RecordFilter
from ottla.overview.records.scanning.cursor import Cursor, ReadRefused
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.merge import merge_step
from ottla.overview.records.scanning.opening import Selection, extend, fetch_log_ends, open_cursor
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.records.scanning.topic_scan import TopicScan
from ottla.overview.text import Text
from ottla.protocol.errors import AuthorizationFailed

_BUFFERED_RECORDS_MAX: Final = 20_000
"""The number of fetched matches to buffer. The limit is shared among all partitions, so that a step has room
for some matches from each partition."""
_TRANSACTION_WAIT_S = 2
"""How long to wait for open transactions. Even a brief one hides the acknowledged records that follow it."""
_NO_MASKS: Final = DisplayMasks({})


class Timeline:
    """A search in progress. Its methods raise KafkaError if the cluster is unavailable.

    If a topic is missing or access to it is denied, the search produces a notice and continues with the other
    topics.
    """

    def __init__(
        self,
        cluster: Cluster,
        search: Search,
        schemas: Schemas,
        masks: DisplayMasks = _NO_MASKS,
        *,
        is_single_topic: bool = False,
    ) -> None:
        """Set up a search.

        With `is_single_topic`, the topic's NotFound, AuthorizationFailed and ReadRefused errors are raised
        instead of being turned into notices.
        """
        self._cluster = cluster
        self._search = search
        self._schemas = schemas
        self._masks = masks
        self._is_single_topic = is_single_topic
        self._scans: dict[str, TopicScan] = {}
        self._matchers: dict[str, Matcher] = {}
        self._notices: dict[Text, set[str]] = {}
        """The topics that each notice applies to."""
        self.cursors: dict[str, Cursor] = {}
        self.found_paths: defaultdict[str, set[str]] = defaultdict(set)
        """For each topic, the search's field paths that occur in at least one scanned record."""
        self.fetched_topics: set[str] = set()
        self.denied_topics: set[str] = set()

    @property
    def remaining(self) -> int:
        """The number of offsets left to scan."""
        return sum(cursor.remaining for cursor in self.cursors.values())

    async def open(self, topics: Iterable[str], selection: Selection) -> None:
        """Start a search over the records that the topics currently contain."""
        # Look up all the ends first, so that the waits for each topic's transactions overlap.
        leaders = await self._find_leaders(topics)
        log_ends = {}
        for topic in leaders:
            with self._guard(topic):
                log_ends[topic] = await fetch_log_ends(leaders[topic], selection, _TRANSACTION_WAIT_S)

        for topic, ends in log_ends.items():
            with self._guard(topic):
                self.cursors[topic], notices = await open_cursor(leaders[topic], selection, ends)
                self._add_notices(topic, notices)

    def seek(self, cursors: dict[str, Cursor]) -> None:
        """Continue the search from the given cursors."""
        self.cursors = cursors
        self._scans.clear()

    async def extend(self, topics: Iterable[str], selection: Selection) -> None:
        """Add the records that have arrived since the last call. New topics are read from the beginning."""
        self._scans.clear()
        allowed = (topic for topic in topics if topic not in self.denied_topics)  # brokers log every denial
        for topic, leaders in (await self._find_leaders(allowed)).items():
            if topic not in self.cursors:
                self.cursors[topic] = Cursor(
                    topic_id=leaders.topic.id,
                    is_backwards=False,
                    is_committed_only=selection.is_committed_only,
                    ranges={},
                    opened_ms=wall_ms(),
                )
            with self._guard(topic):
                self._add_notices(topic, await extend(leaders, self.cursors[topic], selection))

    async def step(self, limit: int) -> list[DisplayRecord]:
        """Scan for a fraction of a second, and return up to `limit` matching records."""
        await self._prepare_scans(limit)
        scans = dict(self._scans)
        matches = await merge_step(self._scans, limit, self._guard)

        for topic, scan in scans.items():
            self._add_notices(topic, [*scan.pop_notices(), *self._matchers[topic].notices])
            if scan.has_fetched:
                self.fetched_topics.add(topic)
            if self._masks:
                scan.cursor.hide_record_sizes()

        return await run_in_thread(
            lambda: [self._matchers[record.topic].decoder.show(record) for record in matches]
        )

    def pop_notices(self) -> list[Text]:
        """Return the reasons why records may have been missed since the last call."""
        notices = self._notices
        self._notices = {}
        if self._is_single_topic:
            return list(notices)
        return [
            Text("{topics}: {notice}", topics=", ".join(sorted(topics)), notice=notice)
            for notice, topics in notices.items()
        ]

    async def _prepare_scans(self, limit: int) -> None:
        """Create any missing scans, and give every scan up-to-date leaders.

        The leaders are looked up on each step, because the caller may have been blocked for hours, for
        example by a pager.
        """
        unfinished = [topic for topic, cursor in self.cursors.items() if cursor.remaining]
        partitions = sum(
            unread.size > 0 for cursor in self.cursors.values() for unread in cursor.ranges.values()
        )

        for topic, leaders in (await self._find_leaders(unfinished)).items():
            cursor = self.cursors[topic]
            if topic not in self._scans:
                decoder = Decoder(self._schemas, self._masks.of(topic), self._masks)
                matcher = self._matchers[topic] = Matcher(self._search, decoder, self.found_paths[topic])
                share = min(limit, 1 + _BUFFERED_RECORDS_MAX // partitions)
                record_filter = RecordFilter(matcher.matching, share, cursor.is_committed_only)
                self._scans[topic] = TopicScan(leaders, cursor, record_filter)
            self._scans[topic].leaders = leaders
            with self._guard(topic):
                self._scans[topic].check_same_topic()

    async def _find_leaders(self, topics: Iterable[str]) -> dict[str, Leaders]:
        names = list(topics)
        await self._cluster.refresh(names)
        silent_brokers = set[int]()  # shared, so that a hung broker only times out once
        leaders = {}
        for topic in names:
            with self._guard(topic):
                leaders[topic] = Leaders.from_view(self._cluster, topic, silent_brokers)
        return leaders

    @contextmanager
    def _guard(self, topic: str) -> Iterator[None]:
        """Turn an error that affects only one topic into a notice, and stop reading that topic."""
        try:
            yield
        except (AuthorizationFailed, NotFound, ReadRefused) as error:
            if self._is_single_topic:
                raise
            if isinstance(error, AuthorizationFailed):
                self.denied_topics.add(topic)
            self._add_notices(topic, [_reason(error)])
            self._scans.pop(topic, None)
            self.cursors.pop(topic, None)

    def _add_notices(self, topic: str, notices: Iterable[Text]) -> None:
        for notice in notices:
            self._notices.setdefault(notice, set()).add(topic)


def _reason(error: AuthorizationFailed | NotFound | ReadRefused) -> Text:
    if isinstance(error, AuthorizationFailed):
        return Text("Not searched, because you don't have the Read permission.")
    if isinstance(error, NotFound):
        return Text("Not searched, because there is no such topic.")
    return error.text
