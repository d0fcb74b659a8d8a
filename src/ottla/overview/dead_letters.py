"""Finds a cluster's open dead letters, and requests their replay or discards them."""

import asyncio
import re
from array import array
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping
from heapq import merge
from itertools import chain
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, LetterId, ReplayObstacle
from ottla.client.dead_letters.fetching import fetch, fetch_letters
from ottla.client.dead_letters.id_set import IdSet
from ottla.client.dead_letters.states import SUFFIX, DeadLetterStatus, State, StateRecord, StateTopic
from ottla.client.serdes.schema_ids import KEY_HEADER
from ottla.overview.findings import Finding, NotFound, Severity, Suggestion
from ottla.overview.records.masking.masking import ORIGIN_HEADERS
from ottla.overview.text import Text
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import AuthorizationFailed, KafkaError
from ottla.protocol.ids import TopicPartition

ORDER_WARNING: Final = Text(
    "A replayed message arrives after newer messages with the same key, and can overwrite their changes. "
    "Only the consumer that failed receives it."
)
WAITING_HINT: Final = Text(
    "A replay waits until its consumer runs with Ottla, reads the original topic, and has access to the "
    "dead-letter topic and its state topic. If it keeps waiting, see the consumer's log."
)
DISCARD_WARNING: Final = Text(
    "A replay was requested. The consumer won't try again, but a call in progress may still succeed."
)
OBSTACLES: Final = {
    ReplayObstacle.NO_READER: Text(
        "It doesn't identify a consumer that accepts replays. It is from a consumer without a group, a "
        "connector without context headers, or a program other than Ottla."
    ),
    ReplayObstacle.NO_CONTENT: Text(
        "It does not contain the whole message. Send the message again from its source."
    ),
    ReplayObstacle.ORIGINAL_GONE: Text("It only refers to the original message, which has been deleted."),
    ReplayObstacle.UNPARSED: Text(
        "The source could not parse it. Correct it, and send it to the source again."
    ),
    ReplayObstacle.STORES_OFFSETS: Text(
        "The consumer stores its own offsets, and does not declare accepts_replays."
    ),
    ReplayObstacle.NO_INPUT: Text(
        "The failure came from a timer or a held-back result, not from a message in a topic."
    ),
    ReplayObstacle.PARTLY_PROCESSED: Text("Other steps may have processed it, and would count it twice."),
    ReplayObstacle.NOT_ACCEPTED: Text(
        "The share group did not accept the last replay. Fix the cause, and try again."
    ),
    ReplayObstacle.TABLE: Text(
        "A table must stay consistent with its topic. Write the correct value to that topic."
    ),
    ReplayObstacle.UNREADABLE: Text(
        "The consumer can't read the original message. "
        "For a connector, its producer needs Read on that topic."
    ),
    ReplayObstacle.OTHER_TOPIC: Text(
        "It refers to a topic that the source doesn't use. Either it was forged, or the source's settings "
        "have changed."
    ),
}
_ALREADY_WAITING: Final = Text("A replay has already been requested.")
_TOO_MANY: Final = Text("Too many replays are waiting. Try again when the consumer has handled them.")
_WAITING_MAX: Final = 50_000
"""The maximum number of pending replays per topic, because every reader process keeps them in memory."""
_USUAL_NAME: Final = re.compile(r"dead|dlq|dlt|fail|error", re.IGNORECASE)
_RETRY_NAME: Final = re.compile(r"-retry(-\d+)*$")
"""Matches Spring's retry topics, whose records carry dead-letter headers but are still being processed."""


class OpenLetter(NamedTuple):
    """A dead letter that hasn't been replayed or discarded yet."""

    id: LetterId
    reader: str
    origin: TopicPartition
    origin_offset: int | None
    source_position: str
    """The position at which a source connector read the record. Like `message`, it may contain personal
    data."""
    failed_at_ms: int
    attempts: int | None
    error_class: str
    message: str
    response_code: str
    response: str
    """The beginning of the response that a sink received. Unlike `response_code`, it may contain personal
    data."""
    state: State
    obstacle: Text | None
    """Why the dead letter can't be replayed, or why the reader rejected the last replay."""
    can_replay: bool
    key_record: RawRecord
    """The dead letter, stripped down to its key and the headers needed to decode and mask that key."""


class Requested(NamedTuple):
    """The result of a replay request."""

    accepted: int
    refused: Counter[Text]
    """How many dead letters were rejected for each reason."""


class DeadLetterTopic:
    """An index of the dead letters in one topic. Methods raise KafkaError."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.name = name
        self._cluster = cluster
        self._states = StateTopic(cluster, name)
        self._refreshing = asyncio.Lock()
        self._reset()

    def _reset(self) -> None:
        self.id = self._states.letters_id
        self._by_reader = defaultdict[str, IdSet](IdSet)
        self._origins: dict[int, dict[TopicPartition, array[int]]] = defaultdict(dict)
        """Flattened (dead letter offset, original offset) pairs, keyed by dead-letter partition and then by
        origin."""
        self._starts: dict[int, int] = {}
        self.ends: dict[int, int] = {}
        """For each partition, the offset up to which the index is complete."""

    async def refresh(self) -> None:
        """Index any new records. If cancelled, the next call resumes where it left off. Raises NotFound."""
        async with self._refreshing:
            await self._states.read_to_end()
            if self.id != self._states.letters_id:
                self._reset()
            if not self.id:
                raise NotFound(Text("There is no topic {name}.", name=self.name))

            for partition in self._cluster.view.partitions_of(self.name):
                await self._read_partition(partition)

    async def _read_partition(self, partition: int) -> None:
        end = None
        while end is None or self.ends[partition] < end:
            offset = self.ends.get(partition, 0)
            fetched = await fetch(self._cluster, TopicPartition(self.name, partition), offset)
            for letter in map(DeadLetter, fetched.records):
                self._by_reader[letter.reader].add(letter.id)
                is_held_back = letter.context.get("offset") == "-1"
                if (origin_offset := -1 if is_held_back else letter.number("offset")) is not None:
                    pairs = self._origins[partition].setdefault(letter.origin, array("q"))
                    pairs.extend((letter.id.offset, origin_offset))
            self._starts[partition] = fetched.log_start_offset
            self.ends[partition] = fetched.next_offset
            end = fetched.last_stable_offset if end is None else min(end, fetched.last_stable_offset)

        for ids in self._by_reader.values():
            ids.discard_before(LetterId(partition, self._starts[partition]))
        for pairs in self._origins[partition].values():
            del pairs[: 2 * bisect_left(pairs[::2], self._starts[partition])]

    def letters_of(self, origin: TopicPartition, offset: int) -> dict[LetterId, str]:
        """Return a record's dead letters, both open and closed, mapped to their readers."""
        letter_ids = [
            LetterId(partition, pairs[index])
            for partition, origins in sorted(self._origins.items())
            if (pairs := origins.get(origin))
            for index in range(0, len(pairs), 2)
            if pairs[index + 1] == offset
        ]
        return {id_: reader for id_ in letter_ids for reader, ids in self._by_reader.items() if id_ in ids}

    def is_open(self, id_: LetterId) -> bool:
        return id_ not in self._states.closed

    def is_discarded(self, id_: LetterId) -> bool:
        return id_ in self._states.discarded

    def open_counts(self) -> dict[str, int]:
        """Return each reader's number of open dead letters, including those with a pending replay."""
        return {
            reader: len(self._by_reader[reader] - self._states.closed) for reader in sorted(self._by_reader)
        }

    def open_ids(self, reader: str | None = None) -> Iterator[LetterId]:
        """Iterate over the open dead letters, optionally for one reader, in partition and offset order."""
        closed = self._states.closed
        return merge(*(ids - closed for name, ids in self._by_reader.items() if reader in (None, name)))

    async def expiries_ms(self) -> dict[str, int]:
        """Return, for each reader, when `retention.ms` may delete its oldest open dead letter.

        Times are in milliseconds since the epoch. If the user isn't allowed to read the retention setting,
        the retention is assumed to be 0.
        """
        retention_ms = await self._retention_ms()

        expiries: dict[str, int] = {}
        for reader, ids in list(self._by_reader.items()) if retention_ms >= 0 else ():
            remaining = ids - self._states.closed
            while (first := next(iter(remaining), None)) is not None:
                async for _, letter in fetch_letters(self._cluster, self.name, [first]):
                    if letter is not None:
                        expiry_ms = letter.stored.timestamp + retention_ms
                        expiries[reader] = min(expiry_ms, expiries.get(reader, expiry_ms))
                remaining.discard_before(LetterId(first.partition, 2**63))
        return expiries

    async def _retention_ms(self) -> int:
        resource = ConfigResource(ConfigResourceType.TOPIC, self.name)
        try:
            entries = (await self._cluster.call(describe_configs([resource])))[resource]
        except AuthorizationFailed:
            return 0
        configs = {entry.name: entry.value or "" for entry in entries}
        return int(configs["retention.ms"]) if "delete" in configs["cleanup.policy"] else -1

    def parse_ids(self, texts: Iterable[str], reader: str | None = None) -> list[LetterId]:
        """Parse ids such as `0@17`, raising NotFound for any that isn't an open dead letter."""
        sets = [ids for name, ids in self._by_reader.items() if reader in (None, name)]
        parsed = set()
        for text in texts:
            id_ = LetterId.parse(text)
            if id_ is None or id_ in self._states.closed or not any(id_ in ids for ids in sets):
                raise NotFound(
                    Text(
                        "{topic} has no open dead letter {id}. Nothing was changed.", topic=self.name, id=text
                    )
                )
            parsed.add(id_)
        return sorted(parsed)

    async def describe(self, ids: Iterable[LetterId]) -> AsyncIterator[OpenLetter]:
        """Fetch and describe the given open dead letters."""
        async for id_, letter in fetch_letters(self._cluster, self.name, ids):
            if letter is not None:
                yield _describe_letter(letter, self._states.unclosed.get(id_, DeadLetterStatus(State.OPEN)))
            else:  # removed by compaction or retention
                for reader_ids in self._by_reader.values():
                    reader_ids.discard(id_)

    async def replay(self, ids: Iterable[LetterId]) -> Requested:
        """Request that these open dead letters be redelivered to the readers that failed on them."""
        room = _WAITING_MAX - sum(status.is_waiting for status in self._states.unclosed.values())
        requests: list[StateRecord] = []
        refused = Counter[Text]()
        async for letter in self.describe(ids):
            if not letter.can_replay:
                refused[letter.obstacle or _ALREADY_WAITING] += 1
            elif len(requests) >= room:
                refused[_TOO_MANY] += 1
            else:
                status = DeadLetterStatus(State.REQUESTED, letter.reader, letter.origin)
                requests.append(self._states.record(letter.id, status))

        if requests:
            await self._write(requests)
        return Requested(len(requests), refused)

    async def discard(self, ids: Iterable[LetterId]) -> bool:
        """Close dead letters without replaying them. The records stay in the topic until they expire.

        Returns whether any of them had a pending replay, in which case DISCARD_WARNING applies.
        """
        requested = {id_ for id_, status in self._states.unclosed.items() if status.is_waiting}
        was_requested = False

        def discarded(id_: LetterId) -> StateRecord:
            nonlocal was_requested
            was_requested |= id_ in requested
            return self._states.record(id_, DeadLetterStatus(State.DISCARDED))

        await self._write(map(discarded, ids))
        return was_requested

    async def _write(self, records: Iterable[StateRecord]) -> None:
        """Write state records, plus tombstones for any dead letters that retention has deleted."""
        states = self._states
        known = chain(states.closed, list(states.unclosed))
        expired = (id_ for id_ in known if id_.offset < self._starts.get(id_.partition, 0))
        await states.write(chain(records, chain.from_iterable(map(states.tombstones, expired))))


class Summary(NamedTuple):
    """A summary of a cluster's open dead letters."""

    counts: Mapping[str, Mapping[str, int]]
    """The number of open dead letters by topic and reader."""
    unread: Mapping[str, str]
    """The topics that couldn't be counted, mapped to the reason."""
    expiries_ms: Mapping[str, Mapping[str, int]]
    """When retention may delete the oldest open dead letter, by topic and reader."""


class DeadLetterTopics:
    """Discovers and indexes a cluster's dead-letter topics.

    Ottla's readers mark a dead-letter topic by creating a state topic for it. Brokers and Java clients don't,
    so their dead-letter topics are recognized by two signs: the name follows a convention, and the first
    record is a dead letter. Other topics are never read.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._topics: dict[str, DeadLetterTopic] = {}
        self._has_letters: dict[bytes, bool] = {}
        """Whether each topic's first record is a dead letter, by topic id."""

    async def open(self, name: str) -> DeadLetterTopic:
        """Return an up-to-date index for any topic. Raises NotFound or KafkaError."""
        topic = self._topics.setdefault(name, DeadLetterTopic(self._cluster, name))
        try:
            await topic.refresh()
        finally:
            if not topic.id:
                self._topics.pop(name, None)
        return topic

    async def summary(self, timeout_s: float | None = None) -> Summary:
        """Count the open dead letters. Raises KafkaError.

        If the count times out, the next call resumes where this one stopped.
        """
        names = set((await self._cluster.refresh(None)).topics)
        self._topics = {name: topic for name, topic in self._topics.items() if name in names}
        counts = {}
        expiries_ms = {}
        unread: dict[str, str] = {}

        async def count(name: str) -> None:
            try:
                async with asyncio.timeout(timeout_s):
                    if name + SUFFIX in names or await self._begins_with_letter(name):
                        topic = await self.open(name)
                        counts[name] = topic.open_counts()
                        if any(counts[name].values()):
                            expiries_ms[name] = await topic.expiries_ms()
            except TimeoutError:
                unread[name] = Text("It hasn't been read to the end yet.")
            except (KafkaError, NotFound) as error:
                unread[name] = str(error)

        candidates = (name for name in names if name + SUFFIX in names or _has_usual_name(name))
        await asyncio.gather(*(count(name) for name in candidates if not name.endswith(SUFFIX)))
        return Summary(dict(sorted(counts.items())), dict(sorted(unread.items())), expiries_ms)

    async def findings(self, timeout_s: float) -> list[Finding]:
        """Return a finding for each topic with open dead letters, plus one if the count is incomplete."""
        why = Suggestion(Text("To find out why:"), ("dead-letters", self._cluster.address))
        unknown = Finding(Severity.INFO, Text("Some dead letters could not be counted."), why)
        try:
            summary = await self.summary(timeout_s)
        except KafkaError:
            return [unknown]

        advice = Text("Fix the cause, then replay or discard them. To list them:")
        findings = [
            Finding(
                Severity.INFO,
                Text(
                    "{topic} has {n} open dead letter.|{topic} has {n} open dead letters.",
                    topic=name,
                    n=count,
                ),
                Suggestion(advice, ("dead-letters", name, self._cluster.address)),
            )
            for name, counts in summary.counts.items()
            if (count := sum(counts.values()))
        ]
        return [*findings, unknown] if summary.unread else findings

    async def _begins_with_letter(self, name: str) -> bool:
        topic_id = self._cluster.view.topic_id(name)
        for partition in self._cluster.view.partitions_of(name):
            if topic_id in self._has_letters:
                break
            if records := (await fetch(self._cluster, TopicPartition(name, partition), 0)).records:
                self._has_letters[topic_id] = bool(DeadLetter(records[0]).context)
        return self._has_letters.get(topic_id, False)


def _has_usual_name(topic: str) -> bool:
    return bool(_USUAL_NAME.search(topic)) and not _RETRY_NAME.search(topic)


def _describe_letter(letter: DeadLetter, status: DeadLetterStatus) -> OpenLetter:
    obstacle = letter.obstacle or status.obstacle
    position = (letter.context.get(name, "null") for name in ("source.partition", "source.offset"))
    key_headers = [
        (name, data) for name, data in letter.stored.headers if name in ORIGIN_HEADERS or name == KEY_HEADER
    ]

    return OpenLetter(
        id=letter.id,
        reader=letter.reader,
        origin=letter.origin,
        origin_offset=letter.number("offset"),
        source_position=" ".join(part for part in position if part != "null"),
        failed_at_ms=letter.failed_at_ms,
        attempts=letter.attempts,
        error_class=letter.error_class,
        message=letter.message,
        response_code=letter.response_code,
        response=letter.response,
        state=status.state,
        obstacle=OBSTACLES[obstacle] if obstacle else None,
        can_replay=letter.obstacle is None and not status.is_waiting,
        key_record=letter.stored._replace(value=None, headers=tuple(key_headers)),
    )
