"""Builds the fetch requests for all partitions replicated from one leader over one connection.

We use an incremental fetch session (KIP-227), so after the first request, both sides only mention the
partitions that have changed. Only one request is in flight at a time. A session with many partitions is built
up over several requests, so that no single request blocks either broker's event loop.
"""

from collections.abc import Callable
from heapq import heappop, heappush
from itertools import islice
from typing import Final, NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.fetch_request import (
    FetchPartition,
    FetchRequest,
    FetchTopic,
    ForgottenTopic,
    ReplicaState,
)
from ottla.protocol.wire.messages.fetch_response import FetchResponse, PartitionData
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.fetch_sessions import INITIAL_EPOCH, INVALID_SESSION
from ottla.server.core.replication.follower import Effect, FollowerReplica, LeaderResponse, Position
from ottla.server.core.replication.throttle import Throttle
from ottla.server.core.state_machine.now import Now

Key = tuple[bytes, int]
"""A (topic id, partition) pair."""
_SESSION_LOST: Final = frozenset(
    {
        ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
        ErrorCode.INVALID_FETCH_SESSION_EPOCH,
        ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
    }
)
_EPOCH_MAX: Final = 2**31 - 1
_THROTTLED_MS: Final = 100
"""How long to wait before fetching a throttled partition again."""
ADDITIONS_PER_REQUEST_MAX: Final = 250
"""The most partitions that one request may add to a session."""


class _PartitionFetch(NamedTuple):
    replica: FollowerReplica
    position: Position


class PartitionEffects(NamedTuple):
    """The effects that `replica` decided on for one partition in a response."""

    key: Key
    replica: FollowerReplica
    effects: list[Effect]


class FetchSessionHandler:
    """A follower's side of its fetch session with one leader.

    Send the result of `next_request`, and then call either `handle_response` or `disconnected`. Idle
    partitions cost nothing, because each request only considers the partitions that have changed since the
    previous request.
    """

    def __init__(
        self,
        broker: int,
        broker_epoch: Callable[[], int],
        config: ReplicationConfig,
        throttle: Throttle,
        is_throttled: Callable[[Key], bool],
    ) -> None:
        self._broker = broker
        self._broker_epoch = broker_epoch
        self._config = config
        self._throttle = throttle
        self._is_throttled = is_throttled
        self._replicas: dict[Key, FollowerReplica] = {}
        self._changed: dict[Key, None] = {}
        self._to_add: dict[Key, None] = {}
        """Partitions that are waiting to be added to the session, oldest first."""
        self._is_sessionless = False
        """Whether the leader declined to create a session, in which case every request must list all
        partitions."""
        self._backing_off: list[tuple[int, Key]] = []
        """A heap of backed-off partitions, ordered by the monotonic time of their next fetch."""
        self._in_session: dict[Key, _PartitionFetch] = {}
        """The partitions that are in the leader's copy of the session, as of the last request."""
        self._session_id = INVALID_SESSION
        self._session_epoch = INITIAL_EPOCH
        self._not_before_ms = 0

    def __len__(self) -> int:
        return len(self._replicas)

    def __bool__(self) -> bool:
        return len(self) > 0

    def add(self, key: Key, replica: FollowerReplica) -> None:
        """Start replicating a partition, replacing any replica from an earlier leader epoch."""
        known = self._replicas.get(key)
        assert known is None or known.epoch <= replica.epoch, "leader epochs do not decrease"
        self._replicas[key] = replica
        self._changed[key] = None

    def remove(self, key: Key) -> None:
        """Stop replicating a partition."""
        if self._replicas.pop(key, None) is not None:
            self._changed[key] = None
        assert key in self._changed or key not in self._in_session, (
            "the next request removes the partition from the session"
        )

    def next_request(self, now: Now) -> FetchRequest | None:
        """Return the next request, or None if there is nothing to fetch until `next_deadline`."""
        if now.mono_ms < self._not_before_ms:
            return None

        requested, forgotten = self._session_changes(now)
        if not self._in_session:
            self._session_epoch = INITIAL_EPOCH
            return None
        assert self._session_epoch == INITIAL_EPOCH or self._session_id != INVALID_SESSION, (
            "only a session that the leader has opened continues"
        )

        return FetchRequest(
            replica_state=ReplicaState(replica_id=self._broker, replica_epoch=self._broker_epoch()),
            max_wait_ms=0 if self._to_add else self._config.replica_fetch_wait_max_ms,
            min_bytes=self._config.replica_fetch_min_bytes,
            max_bytes=self._config.replica_fetch_response_max_bytes,
            session_id=self._session_id,
            session_epoch=self._session_epoch,
            topics=self._topics(requested),
            forgotten_topics_data=_forgotten(forgotten),
        )

    def next_deadline(self) -> int | None:
        """Return the monotonic time of the next request, or None if we must wait for a change."""
        if self._changed or self._to_add:
            return self._not_before_ms
        return self._backing_off[0][0] if self._backing_off else None

    def handle_response(self, response: FetchResponse, now: Now) -> list[PartitionEffects]:
        """Return a response's effects, which the caller must apply before the next request."""
        assert self._in_session, "each response belongs to a request"

        error = ErrorCode(response.error_code)
        if error is not ErrorCode.NONE:
            self._session_id = INVALID_SESSION
            self.reset_session()
            if error not in _SESSION_LOST:
                self._back_off(now)
            return []

        self._count_throttled_bytes(response, now)
        effects, is_missed = self._apply_response(response, now)
        self._changed |= dict.fromkeys([effect.key for effect in effects])

        self._session_id = response.session_id
        self._is_sessionless = response.session_id == INVALID_SESSION
        if is_missed or self._is_sessionless:
            self.reset_session()
        else:
            self._session_epoch = 1 if self._session_epoch == _EPOCH_MAX else self._session_epoch + 1
        return effects

    def disconnected(self, now: Now) -> None:
        """Handle a lost response. The next request will close the session and open a new one."""
        self.reset_session()
        self._back_off(now)

    def reset_session(self) -> None:
        """Start a new session with all partitions, because a response was lost."""
        assert len(self._in_session) <= len(self._replicas) + len(self._changed), (
            "a partition in the session is copied, or about to be removed"
        )
        self._session_epoch = INITIAL_EPOCH
        self._in_session.clear()
        self._changed.clear()
        # Partitions that haven't been added yet stay at the front of the queue, so that frequent resets can't
        # starve them.
        self._to_add |= dict.fromkeys(self._replicas)

    def _apply_response(self, response: FetchResponse, now: Now) -> tuple[list[PartitionEffects], bool]:
        """Return the effects, and whether any data was for a replica from an earlier leader epoch.

        The leader only sends each change once per session, so the new epoch's replica would never see that
        data.
        """
        effects = []
        is_missed = False
        for topic in response.responses:
            for data in topic.partitions:
                key = topic.topic_id, data.partition_index
                fetch = self._in_session.get(key)
                replica = self._replicas.get(key)
                if fetch is None or replica is None:
                    continue
                if fetch.replica is replica:
                    decided = replica.step(_leader_response(data, fetch.position.offset), now)
                    effects.append(PartitionEffects(key, replica, decided))
                else:
                    is_missed = True
        return effects, is_missed

    def _back_off(self, now: Now) -> None:
        assert self._session_epoch == INITIAL_EPOCH, "the request after a failure opens a new session"
        self._not_before_ms = now.mono_ms + self._config.replica_fetch_backoff_ms

    def _count_throttled_bytes(self, response: FetchResponse, now: Now) -> None:
        """Count the bytes received for throttled partitions against the throttle."""
        for topic in response.responses:
            for data in topic.partitions:
                if data.records and self._is_throttled((topic.topic_id, data.partition_index)):
                    self._throttle.record(len(data.records), now.mono_ms)

    def _session_changes(self, now: Now) -> tuple[dict[Key, _PartitionFetch], list[Key]]:
        """Return the partitions to add or update in the session, and the partitions to remove."""
        while self._backing_off and self._backing_off[0][0] <= now.mono_ms:
            self._changed[heappop(self._backing_off)[1]] = None

        requested: dict[Key, _PartitionFetch] = {}
        forgotten: list[Key] = []
        for key in self._changed:
            if key not in self._in_session:
                self._to_add.setdefault(key)
            elif (fetch := self._next_fetch(key, now)) is None:
                del self._in_session[key]
                forgotten.append(key)
            elif fetch != self._in_session[key]:
                self._in_session[key] = requested[key] = fetch
        self._changed.clear()

        for key in list(islice(self._to_add, None if self._is_sessionless else ADDITIONS_PER_REQUEST_MAX)):
            del self._to_add[key]
            if (fetch := self._next_fetch(key, now)) is not None:
                self._in_session[key] = requested[key] = fetch

        assert len(self._in_session) <= len(self._replicas), (
            "the leader sends only partitions that are copied"
        )
        return requested, forgotten

    def _next_fetch(self, key: Key, now: Now) -> _PartitionFetch | None:
        """Return what to fetch, or None if the partition must wait or is no longer replicated."""
        replica = self._replicas.get(key)
        if replica is None:
            return None

        position = replica.position(now)
        due_ms = replica.next_deadline()
        if position is not None:
            if not (
                replica.is_behind and self._is_throttled(key) and self._throttle.is_exceeded(now.mono_ms)
            ):
                return _PartitionFetch(replica, position)
            due_ms = now.mono_ms + _THROTTLED_MS

        if due_ms is not None:
            assert due_ms > now.mono_ms, "a partition that waits is fetched later, not in a busy loop"
            heappush(self._backing_off, (due_ms, key))
        return None

    def _topics(self, requested: dict[Key, _PartitionFetch]) -> list[FetchTopic]:
        topics: dict[bytes, FetchTopic] = {}
        for (topic_id, partition), (replica, position) in requested.items():
            topic = topics.setdefault(topic_id, FetchTopic(topic_id=topic_id))
            topic.partitions.append(
                FetchPartition(
                    partition=partition,
                    current_leader_epoch=replica.epoch,
                    fetch_offset=position.offset,
                    last_fetched_epoch=position.last_epoch,
                    log_start_offset=position.log_start,
                    partition_max_bytes=self._config.replica_fetch_max_bytes,
                )
            )
        return list(topics.values())


def _forgotten(keys: list[Key]) -> list[ForgottenTopic]:
    topics: dict[bytes, ForgottenTopic] = {}
    for topic_id, partition in keys:
        topics.setdefault(topic_id, ForgottenTopic(topic_id=topic_id)).partitions.append(partition)
    return list(topics.values())


def _leader_response(data: PartitionData, offset: int) -> LeaderResponse:
    diverging = data.diverging_epoch
    has_diverged = diverging.epoch >= 0 or diverging.end_offset >= 0
    return LeaderResponse(
        offset=offset,
        error=ErrorCode(data.error_code),
        records=data.records or b"",
        high_watermark=data.high_watermark,
        log_start=data.log_start_offset,
        diverging=(diverging.epoch, diverging.end_offset) if has_diverged else None,
    )
