"""The state topic of a dead-letter topic, which says what has become of each dead letter.

    open -> requested -> started -> replayed
      ^                     |
      +------ refused ------+            Any dead letter that is not replayed can become discarded.

Operators write `requested` and `discarded`, and the reader that failed writes the other states. The topic is
compacted, has one partition, and holds no content of records. It also has the `reader_entries`.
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
    """What has become of a dead letter."""

    OPEN = "open"
    REQUESTED = "requested"
    STARTED = "started"
    REPLAYED = "replayed"
    DISCARDED = "discarded"


@dataclass(frozen=True, slots=True)
class DeadLetterStatus:
    """The value of a record in the state topic."""

    state: State
    reader: str = ""
    origin: TopicPartition = TopicPartition("", -1)  # noqa: RUF009  it is immutable
    """With `reader`, this selects the process that gets a requested replay."""
    obstacle: ReplayObstacle | None = None
    """Why the reader has refused a replay."""

    @property
    def is_waiting(self) -> bool:
        return self.state in (State.REQUESTED, State.STARTED)

    @property
    def is_closed(self) -> bool:
        return self.state in (State.REPLAYED, State.DISCARDED)


@dataclass(slots=True)
class _Key:
    topic_id: str
    """The id of the dead-letter topic, because offsets repeat if the topic is created again."""
    letter: LetterId
    is_closed: bool
    """Closing has a key of its own, so that a late request can't reopen a dead letter after compaction."""


class StateRecord(NamedTuple):
    """A record for a state topic."""

    topic: str
    key: bytes
    value: bytes | None

    async def send(self, producer: Producer) -> None:
        await producer.send(self.topic, self.value, key=self.key, partition=0)


class StateTopic:
    """The states of the dead letters in one topic, as far as they are read. Methods raise KafkaError."""

    def __init__(self, cluster: Cluster, dead_letter_topic: str) -> None:
        self._cluster = cluster
        self.dead_letter_topic = dead_letter_topic
        self.topic = dead_letter_topic + SUFFIX
        self._reset(b"", b"")

    def _reset(self, letters_id: bytes, own_id: bytes) -> None:
        self.letters_id = letters_id
        """The id of the dead-letter topic. Empty if that topic does not exist."""
        self._own_id = own_id
        self._offset = 0
        self.closed = IdSet()
        self.unclosed: dict[LetterId, DeadLetterStatus] = {}
        """The dead letters whose replay is requested, started or refused."""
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
        """Apply the new records, up to the last stable offset or else up to the high watermark."""
        letters = await find_topic(self._cluster, self.dead_letter_topic)
        own = await find_topic(self._cluster, self.topic)
        ids = (letters.id if letters else b"", own.id if own else b"")
        if ids != (self.letters_id, self._own_id):
            self._reset(*ids)
        await self.read_records(awaits_transactions=awaits_transactions)

    async def read_records(self, *, awaits_transactions: bool = False) -> None:
        """Like `read_to_end`, but assume that no topic was deleted. Several tasks may read at a time."""
        end = None
        own_id = self._own_id
        while own_id and (end is None or self._offset < end):
            start = self._offset
            fetched = await self._fetch(self._cluster, 0 if end is None else _TRANSACTION_WAIT_MS)
            if own_id != self._own_id or start > self._offset:  # another task has begun anew
                return
            applied_end = self._offset if start < self._offset else 0
            for record in fetched.records:
                with suppress(InvalidData):  # another program has written the record
                    if record.offset >= applied_end:
                        self._apply(record)
            self._offset = max(fetched.next_offset, applied_end)
            latest = fetched.high_watermark if awaits_transactions else fetched.last_stable_offset
            end = latest if end is None else min(end, latest)

    async def wait_for_change(self, cluster: Cluster, timeout_ms: int) -> None:
        """Wait for a new record. This blocks a connection, so `cluster` must be another one."""
        await self._fetch(cluster, timeout_ms)

    async def _fetch(self, cluster: Cluster, wait_ms: int) -> Fetched:
        return await fetch(cluster, TopicPartition(self.topic, 0), self._offset, wait_ms)

    def is_requested(self, replay_id: str, offset: int) -> bool:
        """Return whether a `Replay` is open. `offset` is that of its original record."""
        if (letter := LetterId.parse(replay_id)) is None:
            return self.entries.is_resending(replay_id, offset)
        return letter in self.unclosed and self.unclosed[letter].is_waiting

    async def write(self, records: Iterable[StateRecord]) -> None:
        """Write records durably, and create the state topic if it did not exist at the last read."""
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
        elif status.is_closed:
            self.closed.add(key.letter)
        elif key.letter not in self.closed:
            self.unclosed[key.letter] = status

    def record(self, letter: LetterId, status: DeadLetterStatus) -> StateRecord:
        """Return the record that sets the status of a dead letter."""
        return StateRecord(
            self.topic, self._key(letter, status.is_closed), _serde(DeadLetterStatus).serialize(status)
        )

    def tombstones(self, letter: LetterId) -> list[StateRecord]:
        """Return the records that remove the status of a dead letter that no longer exists."""
        return [StateRecord(self.topic, self._key(letter, is_closed), None) for is_closed in (False, True)]

    def entry(self, entry: Entry) -> StateRecord:
        """Return the record that adds or replaces an entry."""
        class_: type = type(entry)
        return self.removal(entry)._replace(value=_serde(class_).serialize(entry))

    def removal(self, entry: Entry) -> StateRecord:
        """Return the tombstone of an entry."""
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
    except EarlierRecordFailed as error:  # callers need the class of the cause, such as AuthorizationFailed
        raise ApiError(error.code, error.message) from error
    finally:
        with suppress(KafkaError):  # a failed call neither waits for its records, nor raises their loss
            await producer.close(timeout_ms=0)


def _connection_settings(cluster: Cluster) -> dict[str, Any]:
    """Return the arguments for another client with the same brokers and credentials."""
    shared = {field.name: getattr(cluster.settings, field.name) for field in fields(ClientSettings)}
    return shared | {"bootstrap_servers": cluster.address, "properties": None, "enable_metrics_push": False}


@cache
def _serde(class_: type) -> Json[Any]:
    """Return a serde that is created on first use, so that importing the client does not import msgspec."""
    return Json(class_)
