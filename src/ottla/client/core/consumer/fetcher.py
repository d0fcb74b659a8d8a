"""Tracks a consumer's positions and builds its fetch requests, without performing any I/O."""

from collections.abc import Iterable
from dataclasses import dataclass

from ottla.client.core.call import error_code, topic_error
from ottla.client.core.cluster_view import NO_LEADER, ClusterView
from ottla.client.core.consumer.fetch_position import NO_TOPIC_ID, FetchPosition
from ottla.client.core.consumer.fetch_request import fetch_request
from ottla.client.core.consumer.fetch_session import FetchSession, Position
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.settings import EARLIEST, ConsumerSettings
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.fetch_response import EpochEndOffset, FetchResponse, PartitionData

_NO_REPLICA = -1
_SESSION_LOST = frozenset(
    {
        ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
        ErrorCode.INVALID_FETCH_SESSION_EPOCH,
        ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
    }
)
_STALE_METADATA = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.REPLICA_NOT_AVAILABLE,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.OFFSET_NOT_AVAILABLE,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.INCONSISTENT_TOPIC_ID,
        ErrorCode.UNKNOWN_LEADER_EPOCH,
        ErrorCode.UNKNOWN_SERVER_ERROR,
        ErrorCode.LEADER_NOT_AVAILABLE,
    }
)


class NoOffsetForPartition(KafkaError):
    """A partition has no committed offset, and `auto.offset.reset` is `none`.

    Java: `NoOffsetForPartitionException`.
    """


class OffsetOutOfRange(KafkaError):
    """The consumer's next record has been deleted, or its position is beyond the end of the log.

    Every poll raises this error until you seek. An explicit `auto_offset_reset` other than `none` resets the
    position instead, unless a stored offset is too high.

    Java: `OffsetOutOfRangeException`.
    """


class LogTruncation(OffsetOutOfRange):
    """The cluster lost records that the consumer had already read, and `auto.offset.reset` is `none`.

    `divergent_offsets` maps each partition to its first lost offset. Seek to that offset to read the new
    records.

    Java: `LogTruncationException`.
    """

    def __init__(self, message: str, divergent_offsets: dict[TopicPartition, int]) -> None:
        super().__init__(message)
        self.divergent_offsets = divergent_offsets


@dataclass(frozen=True, slots=True)
class Fetch:
    """A fetch request for one node, along with the offset requested for each partition."""

    node: int
    request: FetchRequest
    offsets: dict[TopicPartition, int]


class Fetcher:
    """Creates fetch requests for the assigned partitions, with at most one in flight per node."""

    def __init__(self, settings: ConsumerSettings, view: ClusterView) -> None:
        self._settings = settings
        self._view = view
        self.read_committed = settings.read_committed
        self.has_group_start = False
        """Whether the group has committed its starting point for `latest`. If so, a partition without a
        committed offset only holds records that were written after that point."""

        self._positions: dict[TopicPartition, FetchPosition] = {}
        self._busy_nodes: set[int] = set()
        """Nodes that have a fetch in flight."""
        self._sessions: dict[int, FetchSession] = {}
        """Fetch sessions by node id."""
        self._deleted_topic_ids: set[bytes] = set()
        """The ids of deleted topics, which a node with stale metadata may still report."""
        self._has_failed = False
        """Whether any position has ever failed. This saves a scan of all partitions in every poll."""

        self.needs_metadata = False
        """Whether the metadata needs refreshing. The caller is responsible for clearing this flag."""
        self.truncated: dict[TopicPartition, EpochEndOffset] = {}
        """The truncation point of each partition whose log was truncated below the fetch position.

        The caller must remove each entry and seek accordingly.
        """

    @property
    def partitions(self) -> list[TopicPartition]:
        return list(self._positions)

    @property
    def failures(self) -> dict[TopicPartition, KafkaError]:
        """The error for each partition that can't be read until the application seeks."""
        if not self._has_failed:
            return {}
        return {
            partition: position.failure
            for partition, position in self._positions.items()
            if position.failure is not None and not position.is_paused
        }

    @property
    def obstacle(self) -> str:
        """The reason that a partition can't be read right now, or "". Safe to read from any thread."""
        for partition, position in self._positions.copy().items():
            if position.is_paused or (position.is_readable and position.offset is not None):
                continue
            if position.failure is not None:
                return str(position.failure)
            if self._view.leader(partition) == NO_LEADER:
                return f"{partition} has no leader."
            if position.offset is None:
                return f"{partition} has no starting offset yet."
            return f"Node {self._view.leader(partition)} is not serving {partition} yet."
        return ""

    def blocked_by_transactions(self) -> list[tuple[TopicPartition, int]]:
        """Return each partition that is blocked by an open transaction, with that transaction's offset."""
        return [
            (partition, end)
            for partition, position in self._positions.copy().items()
            if (end := position.end_offset) is not None and not position.is_paused
            if end <= (position.offset or 0) and end < position.high_watermark
        ]

    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        """Replace the assignment with these partitions. New ones start without a position."""
        wanted = set(partitions)
        for partition in [partition for partition in self._positions if partition not in wanted]:
            del self._positions[partition]
        for partition in sorted(wanted):
            self._positions.setdefault(partition, FetchPosition())

    def seek(self, partition: TopicPartition, offset: int, leader_epoch: int = -1) -> None:
        """Seek to an offset.

        `leader_epoch` is the epoch of the previous record, and allows log truncation to be detected.
        """
        self._move(partition, FetchPosition(offset, leader_epoch))

    def mark_as_beginning(self, partition: TopicPartition) -> None:
        """Let the position 0 move to the start of the log, even if that skips deleted records."""
        self._positions[partition].is_beginning = True

    def bind_to_topic(self, partition: TopicPartition, topic_id: bytes) -> None:
        """Record that the position in `partition` refers to the topic with this id."""
        self._positions[partition].topic_id = topic_id

    def topic_id(self, partition: TopicPartition) -> bytes:
        """Return the id of the topic that the position in `partition` refers to.

        Returns the zero UUID if the id is unknown.
        """
        position = self._positions.get(partition)
        return NO_TOPIC_ID if position is None else position.topic_id

    def seek_to_time(self, partition: TopicPartition, timestamp: int) -> None:
        """Seek to the first record at or after this timestamp, or to EARLIEST or LATEST."""
        self._move(partition, FetchPosition(reset_to=timestamp))

    def _move(self, partition: TopicPartition, position: FetchPosition) -> None:
        before = self._positions.get(partition)
        if before is not None:
            position.is_paused = before.is_paused
            position.end_offset = before.end_offset
            position.high_watermark = before.high_watermark
            position.is_readable = before.is_readable
            position.nearest_replica = before.nearest_replica
            position.topic_id = before.topic_id
        self._positions[partition] = position

    def read_only_committed(self) -> None:
        """Switch to `read_committed`, refetching any records that haven't been decoded yet."""
        if not self.read_committed:
            self.read_committed = True
            for partition in self.partitions:
                if (offset := self.next_offset(partition)) is not None:
                    self.seek(partition, offset, self._positions[partition].leader_epoch)

    def pause(self, partition: TopicPartition, *, is_paused: bool) -> None:
        """Pause or resume fetching. Raises KeyError if the partition isn't assigned."""
        self._positions[partition].is_paused = is_paused

    def is_paused(self, partition: TopicPartition) -> bool:
        position = self._positions.get(partition)
        return position is not None and position.is_paused

    def next_offset(self, partition: TopicPartition) -> int | None:
        """Return the next offset to fetch, or None if it has to be looked up."""
        position = self._positions.get(partition)
        return None if position is None else position.offset

    def has_position(self, partition: TopicPartition) -> bool:
        """Return whether the partition has an offset, or a timestamp to look one up by."""
        position = self._positions.get(partition)
        return position is not None and (position.offset is not None or position.reset_to is not None)

    def end_offset(self, partition: TopicPartition) -> int | None:
        """Return the partition's end offset as of the last fetch, or None if it is unknown."""
        position = self._positions.get(partition)
        return None if position is None else position.end_offset

    def reset_recreated(self) -> list[TopicPartition]:
        """Reset the positions in topics that were deleted and recreated, and return those partitions."""
        recreated = []
        for partition, position in self._positions.items():
            topic_id = self._view.topic_id(partition.topic)
            if topic_id in (position.topic_id, NO_TOPIC_ID) or topic_id in self._deleted_topic_ids:
                continue

            if position.topic_id == NO_TOPIC_ID:
                position.topic_id = topic_id
            else:
                self._deleted_topic_ids.add(position.topic_id)
                self._positions[partition] = FetchPosition(
                    reset_from=position.reset_from if position.offset is None else position.offset,
                    is_paused=position.is_paused,
                    topic_id=topic_id,
                )
                recreated.append(partition)
        return recreated

    def unknown(self) -> list[TopicPartition]:
        """Return the partitions whose last fetch failed because the leader did not know their topic."""
        return [partition for partition, position in self._positions.items() if position.is_unknown_to_node]

    def may_be_deleted(self, partition: TopicPartition) -> bool:
        """Return whether a node no longer knows the topic that this partition's position refers to."""
        position = self._positions.get(partition)
        if position is None or position.topic_id == NO_TOPIC_ID:
            return False
        return position.is_unknown_to_node or position.topic_id != self._view.topic_id(partition.topic)

    def positions_to_look_up(self, now_ms: int, wall_ms: int) -> dict[TopicPartition, int]:
        """Return the partitions that need an offset lookup, each with the timestamp to look up."""
        timestamps = {}
        for partition, position in self._positions.items():
            if position.offset is None and position.not_before_ms <= now_ms:
                timestamp = position.reset_to
                if timestamp is None:
                    timestamp = EARLIEST if self.has_group_start else self._settings.reset_to(wall_ms)
                if timestamp is None:
                    text = f"Undefined offset with no reset policy for partitions: [{partition}]"
                    self._fail(position, NoOffsetForPartition(text))
                else:
                    timestamps[partition] = timestamp
        return timestamps

    def needs_lookup(self, partition: TopicPartition, timestamp: int) -> bool:
        """Return whether the lookup for `timestamp` is still needed. A seek makes it unnecessary."""
        position = self._positions.get(partition)
        return position is not None and position.offset is None and position.reset_to in (None, timestamp)

    def replaced_offset(self, partition: TopicPartition) -> int | None:
        """Return the invalid offset that this partition's lookup is replacing, if any."""
        return self._positions[partition].reset_from

    def forbidden_skip(self, partition: TopicPartition, offset: int) -> range:
        """Return the deleted offsets that a reset to `offset` would skip, unless the user allows that."""
        position = self._positions[partition]
        is_allowed = self._settings.auto_offset_reset is not None or (
            position.is_beginning and position.reset_from == 0
        )
        return range(0) if is_allowed or position.reset_from is None else range(position.reset_from, offset)

    def reject_reset(self, partition: TopicPartition, error: OffsetOutOfRange) -> None:
        """Keep the invalid position, and report `error` in `failures` until the application seeks."""
        position = self._positions[partition]
        position.offset = position.reset_from
        self._fail(position, error)

    def _fail(self, position: FetchPosition, error: KafkaError) -> None:
        position.failure = error
        self._has_failed = True

    def apply_offset_lookup(self, partition: TopicPartition, offset: int | None, now_ms: int) -> bool:
        """Apply the result of an offset lookup. If `offset` is None, retry after a back-off.

        Returns False if the partition has been revoked or given another offset in the meantime.
        """
        position = self._positions.get(partition)
        if position is None or position.offset is not None:
            return False

        if offset is None:
            position.not_before_ms = now_ms + self._settings.retry_backoff_ms
        else:
            position.offset = offset
            position.reset_to = None
        return True

    def fetches(self, now_ms: int) -> list[Fetch]:
        """Return the fetch requests to send now."""
        by_node: dict[int, dict[TopicPartition, int]] = {}
        for partition, position in self._positions.items():
            if not position.may_fetch or position.offset is None or position.not_before_ms > now_ms:
                continue

            node = self._view.leader(partition)
            position.not_before_ms = 0
            if node != NO_LEADER and position.nearest_replica is not None:
                node = position.nearest_replica
            if node not in self._view.nodes:
                self.needs_metadata = True
                self._retry_later(partition, now_ms)
            elif node not in self._busy_nodes:
                by_node.setdefault(node, {})[partition] = position.offset
        return [self._fetch(node, offsets) for node, offsets in by_node.items()]

    def next_deadline(self) -> int | None:
        """Return the time at which the next delayed partition is due, or None."""
        times = [
            position.not_before_ms
            for position in self._positions.values()
            if position.may_fetch and position.not_before_ms
        ]
        return min(times, default=None)

    def handle_response(self, fetch: Fetch, response: FetchResponse, now_ms: int) -> list[FetchedPartition]:
        """Handle a response, and return the data for partitions whose position is still valid.

        Raises ApiError.
        """
        self._finish(fetch)
        code = error_code(response.error_code)
        session = self._sessions[fetch.node]
        if code is not ErrorCode.NONE:
            session.reset()
            if code in _SESSION_LOST:
                return []
            raise ApiError(code)

        session.succeeded(response.session_id)
        for partition in fetch.offsets.keys() & self._positions.keys():
            self._positions[partition].is_readable = True  # the response omits unchanged partitions

        fetched = []
        for topic in response.responses:
            name = topic.topic or self._view.name_of(topic.topic_id)
            # The topic was deleted. Reset the session, or the node would keep reporting the topic.
            if name is None:
                session.reset()
                continue
            for data in topic.partitions:
                partition = TopicPartition(name, data.partition_index)
                partition_data = self._take(partition, data, fetch, now_ms)
                if partition_data is not None:
                    fetched.append(partition_data)
        return fetched

    def handle_disconnect(self, fetch: Fetch, now_ms: int) -> None:
        """Handle a failed request by refreshing the metadata and retrying on the leader after a pause."""
        self._finish(fetch)
        self._sessions[fetch.node].reset()
        self.needs_metadata = True
        for partition in fetch.offsets:
            self._retry_later(partition, now_ms)

    def is_current(self, fetched: FetchedPartition) -> bool:
        """Return whether the data is still valid, meaning no revocation or seek since it was fetched."""
        position = self._positions.get(fetched.partition)
        return position is not None and position.unread is fetched

    def mark_decoded(self, fetched: FetchedPartition) -> None:
        """Called once all the records in `fetched` have been decoded, to allow the next fetch."""
        position = self._positions.get(fetched.partition)
        if position is not None and position.unread is fetched:
            assert (position.offset or 0) <= fetched.position, "only a seek can move a position backwards"
            position.offset = fetched.position
            position.unread = None
            position.leader_epoch = fetched.leader_epoch

    def close_session_requests(self) -> list[Fetch]:
        """Return the requests that close the session on each node."""
        ended = [(node, session) for node, session in self._sessions.items() if session.close()]
        return [Fetch(node, self._request(session, {}), {}) for node, session in ended]

    def _fetch(self, node: int, offsets: dict[TopicPartition, int]) -> Fetch:
        assert node not in self._busy_nodes, "a node has one fetch in flight"
        self._busy_nodes.add(node)
        for partition in offsets:
            assert self._positions[partition].may_fetch, "a partition is fetched once from each position"
            self._positions[partition].is_in_flight = True

        session = self._sessions.setdefault(node, FetchSession())
        unread = [partition for partition in offsets if self._positions[partition].end_offset is None]
        if any(partition in session for partition in unread):
            session.reset()  # within a session, the node only sends an end offset when it changes

        wanted = {partition: self._wanted(partition, offset) for partition, offset in offsets.items()}
        request = self._request(session, wanted)
        if unread:  # don't wait for data: the consumer isn't ready until this response arrives
            request.max_wait_ms = 0
        return Fetch(node, request, offsets)

    def _wanted(self, partition: TopicPartition, offset: int) -> Position:
        # Send the newest epoch, so that a node with stale metadata returns a retriable error instead of
        # OFFSET_OUT_OF_RANGE. Only check for truncation if the leader has changed since the last record,
        # because only a later leader can truncate the log.
        fetched = self._positions[partition].leader_epoch
        current = self._view.leader_epoch(partition)
        return Position(offset, max(fetched, current), fetched if fetched < current else -1)

    def _request(self, session: FetchSession, wanted: dict[TopicPartition, Position]) -> FetchRequest:
        return fetch_request(session, wanted, self._settings, self._view, read_committed=self.read_committed)

    def _finish(self, fetch: Fetch) -> None:
        self._busy_nodes.discard(fetch.node)
        for partition, offset in fetch.offsets.items():
            position = self._positions.get(partition)
            if position is not None and position.offset == offset:
                position.is_in_flight = False

    def _take(
        self, partition: TopicPartition, data: PartitionData, fetch: Fetch, now_ms: int
    ) -> FetchedPartition | None:
        position = self._positions.get(partition)
        asked = fetch.offsets.get(partition)
        if position is None or asked is None:
            return None

        code = error_code(data.error_code)
        position.is_unknown_to_node = code is ErrorCode.UNKNOWN_TOPIC_ID
        position.is_readable = code is ErrorCode.NONE
        if code is ErrorCode.NONE:
            position.high_watermark = data.high_watermark
            position.end_offset = data.last_stable_offset if self.read_committed else data.high_watermark

        if position.offset != asked or position.unread is not None:
            return None
        # Damage on the leader is reported when the records are decoded, so that it follows earlier records.
        is_damaged = code is ErrorCode.CORRUPT_MESSAGE and position.nearest_replica is None
        if code is not ErrorCode.NONE and not is_damaged:
            self._handle_error(partition, position, code, now_ms)
            return None
        if data.diverging_epoch is not None and data.diverging_epoch.end_offset >= 0:
            self._handle_divergence(partition, position, asked, data.diverging_epoch)
            return None

        if data.preferred_read_replica != _NO_REPLICA:
            position.nearest_replica = data.preferred_read_replica
        if not (data.records or is_damaged) or position.is_paused:
            return None

        position.unread = FetchedPartition(
            partition,
            data,
            asked,
            read_committed=self.read_committed,
            check_crcs=self._settings.check_crcs,
            leader_epoch=position.leader_epoch,
        )
        return position.unread

    def _handle_divergence(
        self, partition: TopicPartition, position: FetchPosition, offset: int, end: EpochEndOffset
    ) -> None:
        """Handle a node whose log diverges at `end` from the records that we fetched earlier."""
        if position.nearest_replica is not None:
            position.nearest_replica = None  # the replica may just be lagging, so ask the leader
        elif end.end_offset >= offset:
            position.leader_epoch = end.epoch
        elif self._settings.reset_to(0) is None:
            text = f"Truncation detected for partition {partition} at offset {end.end_offset}"
            self._fail(position, LogTruncation(text, {partition: end.end_offset}))
        else:
            self.truncated[partition] = end

    def _handle_error(
        self, partition: TopicPartition, position: FetchPosition, code: ErrorCode, now_ms: int
    ) -> None:
        """Handle a partition-level error. Raises ApiError if it is fatal."""
        if position.nearest_replica is not None:
            position.nearest_replica = None  # fall back to the leader
        elif code is ErrorCode.OFFSET_OUT_OF_RANGE:
            if self._settings.reset_to(0) is None:
                text = f"Fetch position {position.offset} is out of range for partition {partition}"
                self._fail(position, OffsetOutOfRange(text))
            else:
                position.reset_from = position.offset
                position.offset = None
                position.leader_epoch = -1
        elif code in _STALE_METADATA:
            self.needs_metadata = True
            self._retry_later(partition, now_ms)
        else:
            raise topic_error(code, partition.topic)

    def _retry_later(self, partition: TopicPartition, now_ms: int) -> None:
        position = self._positions.get(partition)
        if position is not None:
            position.not_before_ms = now_ms + self._settings.retry_backoff_ms
            position.nearest_replica = None
            position.is_readable = False
