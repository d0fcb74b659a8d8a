"""Fetch sessions for consumers that ask for none, such as librdkafka.

Such a consumer names all its partitions in each request, and each response must list them all. So its
connection gets a session that the client does not know about. The broker reads only the partitions that have
changed in the request or in the log, and repeats the encoded results of the others.
"""

from typing import Final, NamedTuple

from ottla.protocol.authorization import Session
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.server.core.replication.fetch_plan import FetchParams
from ottla.server.core.replication.fetch_sessions import (
    INVALID_SESSION,
    FetchResult,
    FetchSession,
    Key,
    RequestedPartition,
)
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.network.connection import Connection
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.fetch_params import TOPIC_IDS_FROM, requested_partition
from ottla.server.requests.data.fetch_response_frame import EncodedResult

PARTITIONS_MAX: Final = 40_000
"""Limit for the partitions in all implicit sessions of a broker. Each needs about 1 kB."""


class _Scope(NamedTuple):
    """What the result of an idle partition depends on, besides the partition and the ACLs."""

    client: Session
    version: int
    read_committed: bool


class ImplicitSession(FetchSession):
    """The partitions that one connection has fetched last, and the results of the idle ones."""

    def __init__(self, scope: _Scope, authorizer: StandardAuthorizer | None, now_ms: int) -> None:
        super().__init__(
            INVALID_SESSION,
            privileged=False,
            uses_topic_ids=scope.version >= TOPIC_IDS_FROM,
            created_ms=now_ms,
            used_ms=now_ms,
        )
        self.scope = scope
        self.reserved = 0
        """The number of partitions that count against `PARTITIONS_MAX`."""
        self._authorizer = authorizer
        self._acl_version: int | None = None
        self._positions: dict[Key, int] = {}
        """The position of each partition in the current request. Empty between requests."""
        self._idle: dict[Key, FetchResult] = {}
        """The result with which each partition last became idle."""

    def begin(self, request: FetchRequest) -> None:
        """Make the request's partitions those of the session. New and changed partitions become due."""
        positions = self._positions
        assert not positions, "a connection has one fetch at a time"
        for topic in request.topics:
            for named in topic.partitions:
                key = topic.topic, topic.topic_id, named.partition
                positions.setdefault(key, len(positions))
                known = self.partitions.get(key)
                if (
                    known is None
                    or known.fetch_offset != named.fetch_offset
                    or known.current_leader_epoch != named.current_leader_epoch
                    or known.last_fetched_epoch != named.last_fetched_epoch
                    or known.max_bytes != named.partition_max_bytes
                ):
                    self.update({key: requested_partition(topic, named)}, [])
        if len(self.partitions) > len(positions):
            self.update({}, [key for key in self.partitions if key not in positions])

    def due_partitions(self) -> list[RequestedPartition]:
        """Return the partitions to read, in the request's order. A change of the ACLs makes all due."""
        if self._authorizer is not None and self._authorizer.version != self._acl_version:
            self._acl_version = self._authorizer.version
            self.due = dict.fromkeys(self.partitions)
        return [self.partitions[key] for key in sorted(self.due, key=self._positions.__getitem__)]

    def mark_idle(self, result: FetchResult, *, needs_recheck: bool) -> None:
        """Repeat `result` until its partition changes."""
        super().mark_idle(result, needs_recheck=needs_recheck)
        self._idle[result.requested.key] = result

    def notify(self, key: Key) -> None:
        """Read the partition again if a request waits, or else drop it until a request names it.

        A connection that stops fetching therefore slows down no commits, and keeps no deleted log in memory.
        """
        if key in self._positions:
            super().notify(key)
        else:
            self._forget(key)

    def complete(self, results: list[FetchResult]) -> list[FetchResult]:
        """End the request. Return `results` and those of the idle partitions, in the request's order.

        Partitions with errors leave the session, so that it keeps nothing that a client has invented.
        """
        self.record_sent(results)
        read = {result.requested.key: result for result in results}
        ordered = [read.get(key) or self._idle_result(key) for key in self._positions]
        self._positions = {}
        self.update({}, [key for key, result in read.items() if result.error])
        return ordered

    def _idle_result(self, key: Key) -> EncodedResult:
        result = self._idle[key]
        if not isinstance(result, EncodedResult):
            result = self._idle[key] = EncodedResult(result, self.scope.version)
        return result

    def _forget(self, key: Key) -> None:
        super()._forget(key)
        self._idle.pop(key, None)


class ImplicitSessions:
    """The implicit sessions of a broker. Each ends with its connection, and takes no slot of the cache."""

    def __init__(self) -> None:
        self._sessions: dict[Connection, ImplicitSession] = {}
        self.reserved = 0
        """The number of partitions that the sessions may have now."""

    def begin(
        self, request: FetchRequest, params: FetchParams, context: RequestContext
    ) -> ImplicitSession | None:
        """Return the connection's session for a consumer's request, or None to read all its partitions."""
        connection = context.connection
        scope = _Scope(context.session, context.version, params.read_committed)
        size = sum([len(topic.partitions) for topic in request.topics])
        session = self._sessions.get(connection)
        of_others = self.reserved - (0 if session is None else session.reserved)
        fits = size <= (PARTITIONS_MAX - of_others) // 2  # a large session leaves room for smaller ones
        # The preferred read replica can change while a partition is idle.
        may_redirect = params.rack and context.broker.partitions.config.replica_selector_class is not None
        if not fits or may_redirect or connection.is_closed:
            self._close(connection)
            return None
        # Dictionaries don't shrink, so a much smaller request starts a new session.
        if session is None or session.scope != scope or size < session.reserved // 4:
            self._close(connection)
            session = ImplicitSession(scope, context.authorizer, context.now.mono_ms)
            self._sessions[connection] = session
            connection.on_disconnect(self._close)
        session.reserved = max(session.reserved, size)
        self.reserved = of_others + session.reserved
        session.begin(request)
        return session

    def _close(self, connection: Connection) -> None:
        if (session := self._sessions.pop(connection, None)) is not None:
            self.reserved -= session.reserved
            session.close()
