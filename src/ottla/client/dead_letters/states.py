"""The state topic, which tracks what has happened to each record in a dead-letter topic.

    open -> requested -> started -> replayed
      ^                     |
      +------ refused ------+            Any dead letter that is not replayed can become discarded.

Operators write `requested` and `discarded`, and the reader that failed writes the other states. The topic is
compacted, has a single partition, and never contains record content. It also stores the entries that are
defined in `reader_entries`.
"""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, fields
from enum import StrEnum
from functools import cache
from typing import Any, Final, NamedTuple

from ottla.client.administering.topics import create_topic
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.core.admin.topics import CLUSTER_DEFAULT
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import LetterId, ReplayObstacle
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.fetching import Fetched, fetch, find_topic
from ottla.client.dead_letters.id_set import IdSet
from ottla.client.dead_letters.reader_entries import KINDS, Entry, ReaderEntries
from ottla.client.producer import Producer
from ottla.client.producing.deliveries import EarlierRecordFailed
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.json_serdes import Json
from ottla.protocol.errors import ApiError, KafkaError
from ottla.protocol.ids import TopicPartition

SUFFIX: Final = ".replay-state"
_TRANSACTION_WAIT_MS: Final = 500
_CLASSES: Final[dict[str, type]] = {kind: class_ for class_, kind in KINDS.items()}


class State(StrEnum):
    """The stage that a dead letter has reached in its life cycle."""

    OPEN = "open"
    REQUESTED = "requested"
    STARTED = "started"
    REPLAYED = "replayed"
    DISCARDED = "discarded"


@dataclass(frozen=True, slots=True)
class DeadLetterStatus:
    """A dead letter's status, stored as a record value in the state topic."""

    state: State
    reader: str = ""
    origin: TopicPartition = TopicPartition("", -1)  # noqa: RUF009  # immutable, so safe to share
    """The record's source partition. Together with `reader`, it determines which process handles a requested
    replay."""
    obstacle: ReplayObstacle | None = None
    """Why the reader rejected the replay, if it did."""

    @property
    def is_waiting(self) -> bool:
        return self.state in (State.REQUESTED, State.STARTED)

    @property
    def is_closed(self) -> bool:
        return self.state in (State.REPLAYED, State.DISCARDED)


@dataclass(slots=True)
class _Key:
    topic_id: str
    """The dead-letter topic's id, which is needed because offsets are reused if the topic is recreated."""
    letter: LetterId
    is_closed: bool
    """Closed states use a separate key, so that a late request can't reopen a dead letter after
    compaction."""


class StateRecord(NamedTuple):
    """An encoded record, ready to be written to a state topic."""

    topic: str
    key: bytes
    value: bytes | None

    async def send(self, producer: Producer) -> None:
        await producer.send(self.topic, self.value, key=self.key, partition=0)


class StateTopic:
    """A local view of one dead-letter topic's state topic. Its methods may raise KafkaError."""

    def __init__(self, cluster: Cluster, dead_letter_topic: str) -> None:
        self._cluster = cluster
        self.dead_letter_topic = dead_letter_topic
        self.topic = dead_letter_topic + SUFFIX
        self._reset(b"", b"")

    def _reset(self, letters_id: bytes, own_id: bytes) -> None:
        self.letters_id = letters_id
        """The dead-letter topic's id, or empty if that topic doesn't exist."""
        self._own_id = own_id
        self._offset = 0
        self.closed = IdSet()
        self.discarded = IdSet()
        """The closed dead letters that were discarded rather than replayed."""
        self.unclosed: dict[LetterId, DeadLetterStatus] = {}
        """The dead letters whose replay has been requested, started or rejected."""
        self.entries = ReaderEntries()

    @property
    def exists(self) -> bool:
        return bool(self._own_id)

    async def create(self) -> None:
        """Create the state topic, with as many replicas as the dead-letter topic."""
        letters = await find_topic(self._cluster, self.dead_letter_topic)
        factor = len(letters.partitions[0].replicas) if letters else CLUSTER_DEFAULT
        await create_topic(
            self._cluster, self.topic, 1, factor, configs={"cleanup.policy": "compact"}, exist_ok=True
        )

    async def read_to_end(self, *, awaits_transactions: bool = False) -> None:
        """Apply new records up to the last stable offset.

        With `awaits_transactions`, read up to the high watermark instead.
        """
        letters = await find_topic(self._cluster, self.dead_letter_topic)
        own = await find_topic(self._cluster, self.topic)
        ids = (letters.id if letters else b"", own.id if own else b"")
        if ids != (self.letters_id, self._own_id):
            self._reset(*ids)

        await self.read_records(awaits_transactions=awaits_transactions)

    async def read_records(self, *, awaits_transactions: bool = False) -> None:
        """Like `read_to_end`, but don't check for deleted topics. Safe to call concurrently."""
        end = None
        own_id = self._own_id
        while own_id and (end is None or self._offset < end):
            start = self._offset
            fetched = await self._fetch(self._cluster, 0 if end is None else _TRANSACTION_WAIT_MS)
            if own_id != self._own_id or start > self._offset:  # another task has reset the view
                return

            applied_end = self._offset if start < self._offset else 0
            for record in fetched.records:
                with suppress(InvalidData):  # ignore records that other programs wrote
                    if record.offset >= applied_end:
                        self._apply(record)
            self._offset = max(fetched.next_offset, applied_end)

            latest = fetched.high_watermark if awaits_transactions else fetched.last_stable_offset
            end = latest if end is None else min(end, latest)

    async def wait_for_change(self, cluster: Cluster, timeout_ms: int) -> None:
        """Wait for a new record. This ties up a connection, so pass a dedicated `cluster`."""
        await self._fetch(cluster, timeout_ms)

    async def _fetch(self, cluster: Cluster, wait_ms: int) -> Fetched:
        return await fetch(cluster, TopicPartition(self.topic, 0), self._offset, wait_ms)

    def is_requested(self, replay_id: str, offset: int) -> bool:
        """Return whether a `Replay` is still open. `offset` is the original record's offset."""
        if (letter := LetterId.parse(replay_id)) is None:
            return self.entries.is_resending(replay_id, offset)
        return letter in self.unclosed and self.unclosed[letter].is_waiting

    async def write(self, records: Iterable[StateRecord]) -> None:
        """Write records durably, first creating the state topic if the last read found it missing."""
        if not self.exists:
            await self.create()
        await write_states(self._cluster, self.topic, records)

    def _apply(self, record: RawRecord) -> None:
        kind, _, key = (record.key or b"").decode(errors="replace").partition(" ")
        if (class_ := _CLASSES.get(kind)) is None:
            self._apply_status(record)
        elif record.value is None:
            self.entries.of(class_).pop(key, None)
        else:
            self.entries.of(class_)[key] = _serde(class_).deserialize(record.value)

    def _apply_status(self, record: RawRecord) -> None:
        key = _serde(_Key).deserialize(record.key)
        if key.topic_id != self.letters_id.hex():
            return

        status = None if record.value is None else _serde(DeadLetterStatus).deserialize(record.value)
        self.unclosed.pop(key.letter, None)
        if status is None:
            self.closed.discard(key.letter)
            self.discarded.discard(key.letter)
        elif status.is_closed:
            self.closed.add(key.letter)
            if status.state is State.DISCARDED:
                self.discarded.add(key.letter)
            else:  # a replay that was already under way can finish after a discard
                self.discarded.discard(key.letter)
        elif key.letter not in self.closed:
            self.unclosed[key.letter] = status

    def record(self, letter: LetterId, status: DeadLetterStatus) -> StateRecord:
        """Return the record that sets a dead letter's status."""
        return StateRecord(
            self.topic, self._key(letter, status.is_closed), _serde(DeadLetterStatus).serialize(status)
        )

    def tombstones(self, letter: LetterId) -> list[StateRecord]:
        """Return the tombstones that clear the status of a dead letter that no longer exists."""
        return [StateRecord(self.topic, self._key(letter, is_closed), None) for is_closed in (False, True)]

    def entry(self, entry: Entry) -> StateRecord:
        """Return the record that adds or replaces an entry."""
        class_: type = type(entry)
        return self.tombstone_for(entry)._replace(value=_serde(class_).serialize(entry))

    def tombstone_for(self, entry: Entry) -> StateRecord:
        """Return the tombstone that deletes an entry."""
        return StateRecord(self.topic, f"{KINDS[type(entry)]} {entry.key}".encode(), None)

    def _key(self, letter: LetterId, is_closed: bool) -> bytes:
        return _serde(_Key).serialize(_Key(self.letters_id.hex(), letter, is_closed))


async def write_states(cluster: Cluster, topic: str, records: Iterable[StateRecord]) -> None:
    """Write records to a state topic durably. Raises KafkaError."""
    producer = Producer(**_connection_settings(cluster))
    cluster_of(producer).never_created = {topic}

    try:
        await producer.start()
        for _, key, value in records:
            await producer.enqueue(topic, value, key=key, partition=0)
        await producer.flush()
    except EarlierRecordFailed as error:  # callers need the underlying type, such as AuthorizationFailed
        raise ApiError(error.code, error.message) from error
    finally:
        with suppress(KafkaError):  # after a failure, don't wait for the remaining records or report them
            await producer.close(timeout_ms=0)


def _connection_settings(cluster: Cluster) -> dict[str, Any]:
    """Return the arguments for another client with the same brokers and credentials."""
    shared = {field.name: getattr(cluster.settings, field.name) for field in fields(ClientSettings)}
    return shared | {"bootstrap_servers": cluster.address, "properties": None, "enable_metrics_push": False}


@cache
def _serde(class_: type) -> Json[Any]:
    """Return a cached serde, created lazily so that importing the client doesn't import msgspec."""
    return Json(class_)
