"""Incremental fetch sessions (KIP-227): a client lists its partitions once, then only sends changes.

The broker remembers the partitions, reads only those that may have something to send, and returns only those
that actually do. Sessions are kept in a bounded cache. An active session is never evicted to make room for
another session of the same kind, and a follower's session is never evicted for a consumer's session.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, Protocol

from ottla.protocol.errors import NO_ERROR, ApiError, ErrorCode
from ottla.server.core.log.segments.read_plan import Slice
from ottla.server.core.replication.topic_traffic import TopicTraffic

INVALID_SESSION: Final = 0
INITIAL_EPOCH: Final = 0
FINAL_EPOCH: Final = -1
UNKNOWN: Final = -1
_EPOCH_MAX: Final = 2**31 - 1
_EVICTION_MS: Final = 120_000
RECHECKS_PER_REQUEST_MAX: Final = 250
"""The most idle partitions that one request will recheck.

A restarted follower is out of sync in every partition, and reading them all at once would block the event
loop.
"""


class Watched(Protocol):
    """A partition that notifies sessions of changes."""

    def unwatch(self, key: object) -> None: ...


@dataclass(slots=True, init=False)
class RequestedPartition:
    """A partition in a fetch request or session, and what the client was last told about it."""

    topic: str
    topic_id: bytes
    partition: int
    max_bytes: int
    fetch_offset: int
    current_leader_epoch: int
    log_start_offset: int
    last_fetched_epoch: int
    sent_high_watermark: int
    sent_log_start: int
    watched: Watched | None
    """The partition that notifies the session of changes, or None until it has been looked up."""

    # Every fetch creates this class and `FetchResult`, and mypyc can't compile a generated `__init__`.
    def __init__(
        self,
        topic: str,
        topic_id: bytes,
        partition: int,
        max_bytes: int,
        fetch_offset: int,
        current_leader_epoch: int,
        log_start_offset: int,
        last_fetched_epoch: int,
    ) -> None:
        self.topic = topic
        self.topic_id = topic_id
        self.partition = partition
        self.max_bytes = max_bytes
        self.fetch_offset = fetch_offset
        self.current_leader_epoch = current_leader_epoch
        self.log_start_offset = log_start_offset
        self.last_fetched_epoch = last_fetched_epoch
        self.sent_high_watermark = UNKNOWN
        self.sent_log_start = UNKNOWN
        self.watched = None

    @property
    def key(self) -> "Key":
        return self.topic, self.topic_id, self.partition


Key = tuple[str, bytes, int]


@dataclass(slots=True, init=False)
class FetchResult:
    """The result of a fetch for one partition."""

    requested: RequestedPartition
    error: ErrorCode
    diverging: tuple[int, int] | None
    """Set if the follower must truncate. Holds the largest epoch that isn't above the follower's last epoch,
    and the offset at which that epoch ends."""
    preferred_replica: int | None
    """A follower in the consumer's rack that the consumer should read from instead."""
    high_watermark: int
    last_stable_offset: int
    log_start_offset: int
    slice: Slice | None
    """The records, or None if there are none."""
    size: int
    """The size of the records, in bytes."""
    aborted: Sequence[tuple[int, int]] | None
    """The (producer id, first offset) of each aborted transaction, or None if the reader didn't ask for
    them."""
    is_throttled: bool
    """Whether the records count against the leader's replication throttle."""
    traffic: TopicTraffic | None
    """The topic's traffic counters, if records are being returned to a consumer."""

    def __init__(
        self,
        requested: RequestedPartition,
        error: ErrorCode = NO_ERROR,
        *,
        diverging: tuple[int, int] | None = None,
        preferred_replica: int | None = None,
        high_watermark: int = UNKNOWN,
        log_start_offset: int = UNKNOWN,
    ) -> None:
        self.requested = requested
        self.error = error
        self.diverging = diverging
        self.preferred_replica = preferred_replica
        self.high_watermark = high_watermark
        self.last_stable_offset = UNKNOWN
        self.log_start_offset = log_start_offset
        self.slice = None
        self.size = 0
        self.aborted = None
        self.is_throttled = False
        self.traffic = None

    @property
    def is_urgent(self) -> bool:
        """Whether the response must be sent now, without waiting for more records."""
        return bool(self.error) or self.diverging is not None or self.preferred_replica is not None

    @property
    def has_unsent_high_watermark(self) -> bool:
        """Whether the high watermark differs from the value last sent in this session."""
        return self.requested.sent_high_watermark != self.high_watermark

    @property
    def is_unsent(self) -> bool:
        """Whether the result has records, errors or offsets that this session has not sent yet."""
        return (
            self.size > 0
            or self.is_urgent
            or self.has_unsent_high_watermark
            or self.requested.sent_log_start != self.log_start_offset
        )


@dataclass(slots=True, eq=False)
class FetchSession:
    """The state of one consumer's or follower's fetch session."""

    session_id: int
    privileged: bool
    """Whether the session belongs to a follower, which gives it priority in the cache."""
    uses_topic_ids: bool
    created_ms: int
    used_ms: int
    epoch: int = 1
    is_suspended: bool = False
    partitions: dict[Key, RequestedPartition] = field(default_factory=dict)
    due: dict[Key, None] = field(default_factory=dict)
    """Partitions that may have something to send, longest-waiting first."""
    rechecks: dict[Key, None] = field(default_factory=dict)
    """A FIFO queue of idle partitions to recheck, a few per request."""
    on_due: Callable[[], None] | None = None
    """Called when a partition becomes due while a request is waiting."""

    def update(self, changed: Mapping[Key, RequestedPartition], forgotten: Iterable[Key]) -> None:
        """Apply the partition changes from an incremental request."""
        for key in forgotten:
            self._forget(key)

        for key, new in changed.items():
            current = self.partitions.setdefault(key, new)
            current.max_bytes = new.max_bytes
            current.fetch_offset = new.fetch_offset
            current.current_leader_epoch = new.current_leader_epoch
            current.log_start_offset = new.log_start_offset
            current.last_fetched_epoch = new.last_fetched_epoch
            self.due.setdefault(key)
        assert len(self.due) <= len(self.partitions), "only partitions of the session are due"

    def start_rechecks(self) -> None:
        """Move the next few partitions from `rechecks` to `due`."""
        for key in list(islice(self.rechecks, RECHECKS_PER_REQUEST_MAX)):
            del self.rechecks[key]
            self.due.setdefault(key)

    def due_partitions(self) -> list[RequestedPartition]:
        """Return the partitions that may have something to send."""
        return [self.partitions[key] for key in self.due]

    def mark_idle(self, result: FetchResult, *, needs_recheck: bool) -> None:
        """Skip the result's partition until it changes. If `needs_recheck`, also queue a recheck."""
        key = result.requested.key
        assert key in self.partitions, "only partitions of the session are due"
        del self.due[key]
        if needs_recheck:
            self.rechecks.setdefault(key)

    def mark_due(self, key: Key) -> None:
        """Mark the partition to be read by the next request."""
        assert key in self.partitions, "only partitions of the session are due"
        self.due.setdefault(key)

    def notify(self, key: Key) -> None:
        """Mark the partition as due, and wake the waiting request if there is one."""
        assert key in self.partitions, "a partition that left the session is not watched"
        self.due.setdefault(key)
        if self.on_due is not None:
            self.on_due()

    def record_sent(self, results: Iterable[FetchResult]) -> None:
        """Remember what is about to be sent, so that later responses only contain changes."""
        for result in results:
            sent = result.requested
            sent.sent_high_watermark = result.high_watermark
            sent.sent_log_start = result.log_start_offset
            if result.diverging is not None:
                assert not result.size, "a follower whose log diverges gets no records"
                # This response only makes the follower truncate, so send the high watermark again afterwards.
                sent.sent_high_watermark = UNKNOWN
            if result.size and (key := sent.key) in self.due:
                # Move a partition that returned records to the back of the queue, so that the others don't
                # starve.
                del self.due[key]
                self.due[key] = None

    def suspend(self) -> None:
        """Stop watching the partitions. If the client returns, its next request resumes the watch.

        Without this, a vanished client's session would slow down every commit and keep deleted logs in
        memory. All partitions are marked as due, so that no change is missed.
        """
        self.is_suspended = True
        for key, requested in self.partitions.items():
            self.mark_due(key)
            if requested.watched is not None:
                requested.watched.unwatch(self)
                requested.watched = None

    def close(self) -> None:
        """Stop watching all partitions."""
        for key in list(self.partitions):
            self._forget(key)
        assert not self.due, "a closed session has nothing to send"

    def _forget(self, key: Key) -> None:
        self.due.pop(key, None)
        self.rechecks.pop(key, None)
        forgotten = self.partitions.pop(key, None)
        assert len(self.due) <= len(self.partitions), "only partitions of the session are due"
        if forgotten is not None and forgotten.watched is not None:
            forgotten.watched.unwatch(self)


class FetchSessions:
    """A broker's cache of up to `slots` sessions (`max.incremental.fetch.session.cache.slots`)."""

    def __init__(self, slots: int) -> None:
        self._slots = slots
        self._sessions: dict[int, FetchSession] = {}

    def __len__(self) -> int:
        return len(self._sessions)

    def __bool__(self) -> bool:
        return len(self) > 0

    def find(self, session_id: int, epoch: int, *, uses_topic_ids: bool, now_ms: int) -> FetchSession:
        """Look up the session for an incremental request, and advance its epoch.

        Raises ApiError if the session is unknown or doesn't match the request.
        """
        session = self._sessions.get(session_id)
        if session is None:
            raise ApiError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        if session.uses_topic_ids != uses_topic_ids:
            raise ApiError(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
        if session.epoch != epoch:
            raise ApiError(ErrorCode.INVALID_FETCH_SESSION_EPOCH)

        session.epoch = 1 if epoch == _EPOCH_MAX else epoch + 1
        assert 0 < session.epoch <= _EPOCH_MAX, "epochs 0 and -1 are reserved to open and close sessions"
        session.used_ms = now_ms
        session.is_suspended = False
        return session

    def close(self, session_id: int) -> None:
        """Close the session if it exists."""
        session = self._sessions.pop(session_id, None)
        if session is not None:
            assert session.session_id == session_id, "a client closes only the session that it names"
            session.close()

    def open(
        self, session_id: int, size: int, *, privileged: bool, uses_topic_ids: bool, now_ms: int
    ) -> FetchSession | None:
        """Open a session for `size` partitions, and suspend any sessions that have fallen out of use.

        Return None if the cache is full, or if the randomly chosen id is already taken.
        """
        if session_id == INVALID_SESSION or session_id in self._sessions:
            return None

        for other in self._sessions.values():
            if now_ms - other.used_ms > _EVICTION_MS and other.on_due is None and not other.is_suspended:
                other.suspend()
        if len(self._sessions) >= self._slots and not self._evict(size, privileged, now_ms):
            return None

        session = FetchSession(session_id, privileged, uses_topic_ids, now_ms, now_ms)
        self._sessions[session_id] = session
        assert len(self._sessions) <= self._slots, "the cache never has more sessions than slots"
        return session

    def _evict(self, size: int, privileged: bool, now_ms: int) -> bool:
        """Evict a session following KIP-227: idle sessions first, then unprivileged and smaller ones."""
        stalest = min(self._sessions.values(), key=lambda session: session.used_ms, default=None)
        if stalest is None:
            return False
        if now_ms - stalest.used_ms > _EVICTION_MS:
            self.close(stalest.session_id)
            return True

        weakest = min(self._sessions.values(), key=lambda s: (s.privileged, len(s.partitions), s.session_id))
        settled = now_ms - weakest.created_ms > _EVICTION_MS
        if (privileged and not weakest.privileged) or (
            privileged == weakest.privileged and size > len(weakest.partitions) and settled
        ):
            self.close(weakest.session_id)
            return True
        return False
