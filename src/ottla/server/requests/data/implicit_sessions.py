"""Server-side fetch sessions for consumers that don't ask for one, such as librdkafka.

Such a consumer lists all its partitions in every request, and every response has to list them all too. To
make that cheaper, its connection is given a session that the client doesn't know about. The broker reads only
the partitions that have changed, either in the request or in the log, and reuses the encoded results for the
rest.
"""

from typing import Final, NamedTuple

from ottla.protocol.authorization import Session
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest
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
"""The maximum number of partitions across all of a broker's implicit sessions. Each one takes about 1 kB."""
_UNLISTED: Final = -1


class _Scope(NamedTuple):
    """What an idle partition's result depends on, apart from the partition itself and the ACLs."""

    client: Session
    version: int
    read_committed: bool


class _Entry:
    """One partition of an implicit session. Hashing a key is slow, so each request looks it up only once."""

    __slots__ = ("position", "requested", "result")

    def __init__(self, requested: RequestedPartition) -> None:
        self.requested = requested
        self.position = _UNLISTED
        """The partition's position in the current request."""
        self.result: FetchResult | None = None
        """The result at the time that the partition last became idle."""

    def idle_result(self, version: int) -> EncodedResult:
        result = self.result
        assert result is not None, "a partition is either read or idle"
        if not isinstance(result, EncodedResult):
            result = self.result = EncodedResult(result, version)
        return result


class ImplicitSession(FetchSession):
    """The partitions that a connection last fetched, with cached results for the idle ones."""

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
        self._entries: dict[Key, _Entry] = {}
        self._listed: list[_Entry] = []
        """The partitions of the current request, in order. Empty between requests."""

    def begin(self, request: FetchRequest) -> None:
        """Update the session to match the request's partitions, marking new and changed ones as due."""
        listed = self._listed
        assert not listed, "a connection has one fetch at a time"

        for topic in request.topics:
            for wanted in topic.partitions:
                key = topic.topic, topic.topic_id, wanted.partition
                entry = self._entries.get(key)
                if entry is None or _has_changed(entry.requested, wanted):
                    self.update({key: requested_partition(topic, wanted)}, [])
                if entry is None:
                    entry = self._entries[key] = _Entry(self.partitions[key])
                if entry.position == _UNLISTED:
                    entry.position = len(listed)
                    listed.append(entry)

        if len(self._entries) > len(listed):
            self.update({}, [key for key, entry in self._entries.items() if entry.position == _UNLISTED])

    def due_partitions(self) -> list[RequestedPartition]:
        """Return the partitions to read, in request order. An ACL change makes all of them due."""
        if self._authorizer is not None and self._authorizer.version != self._acl_version:
            self._acl_version = self._authorizer.version
            self.due = dict.fromkeys(self.partitions)
        return [self.partitions[key] for key in sorted(self.due, key=self._position_of)]

    def mark_idle(self, result: FetchResult, *, needs_recheck: bool) -> None:
        """Reuse `result` until its partition changes."""
        super().mark_idle(result, needs_recheck=needs_recheck)
        self._entries[result.requested.key].result = result

    def notify(self, key: Key) -> None:
        """Reread the partition if a request is waiting. Otherwise, drop it until it is requested again.

        This way, a connection that stops fetching neither slows down commits nor keeps a deleted log in
        memory.
        """
        if self._listed:
            super().notify(key)
        else:
            self._forget(key)

    def complete(self, results: list[FetchResult]) -> list[FetchResult]:
        """Finish the request, and return `results` merged with the idle results, in request order.

        Partitions with errors are removed, so that the session doesn't retain nonexistent partitions that the
        client has made up.
        """
        self.record_sent(results)
        read = {self._position_of(result.requested.key): result for result in results}
        version = self.scope.version
        ordered = [read.get(entry.position) or entry.idle_result(version) for entry in self._listed]

        for entry in self._listed:
            entry.position = _UNLISTED
        self._listed = []
        self.update({}, [result.requested.key for result in results if result.error])
        return ordered

    def _position_of(self, key: Key) -> int:
        return self._entries[key].position

    def _forget(self, key: Key) -> None:
        super()._forget(key)
        self._entries.pop(key, None)


def _has_changed(cached: RequestedPartition, wanted: FetchPartition) -> bool:
    return (
        cached.fetch_offset != wanted.fetch_offset
        or cached.current_leader_epoch != wanted.current_leader_epoch
        or cached.last_fetched_epoch != wanted.last_fetched_epoch
        or cached.max_bytes != wanted.partition_max_bytes
    )


class ImplicitSessions:
    """A broker's implicit sessions, which end with their connections and don't use session cache slots."""

    def __init__(self) -> None:
        self._sessions: dict[Connection, ImplicitSession] = {}
        self.reserved = 0
        """The total number of partitions that the sessions have currently reserved."""

    def begin(
        self, request: FetchRequest, params: FetchParams, context: RequestContext
    ) -> ImplicitSession | None:
        """Return the connection's session for this request, or None if every partition must be read."""
        connection = context.connection
        scope = _Scope(context.session, context.version, params.read_committed)
        size = sum([len(topic.partitions) for topic in request.topics])
        session = self._sessions.get(connection)

        reserved_by_others = self.reserved - (0 if session is None else session.reserved)
        fits = size <= (PARTITIONS_MAX - reserved_by_others) // 2  # leave room for smaller sessions
        # The preferred read replica can change while a partition is idle.
        may_redirect = params.rack and context.broker.partitions.config.replica_selector_class is not None
        if not fits or may_redirect or connection.is_closed:
            self._close(connection)
            return None

        # Dictionaries never shrink, so start a new session if the request has become much smaller.
        if session is None or session.scope != scope or size < session.reserved // 4:
            self._close(connection)
            session = ImplicitSession(scope, context.authorizer, context.now.mono_ms)
            self._sessions[connection] = session
            connection.on_disconnect(self._close)

        session.reserved = max(session.reserved, size)
        self.reserved = reserved_by_others + session.reserved
        session.begin(request)
        return session

    def _close(self, connection: Connection) -> None:
        if (session := self._sessions.pop(connection, None)) is not None:
            self.reserved -= session.reserved
            session.close()
