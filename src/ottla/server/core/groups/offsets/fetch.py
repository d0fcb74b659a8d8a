"""OffsetFetch: return a group's committed offsets."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.state_machine.decision import CommandRefused


class RequestedOffset(NamedTuple):
    """A partition in an OffsetFetch request."""

    topic: str
    topic_id: bytes
    partition: int


class FetchedOffset(NamedTuple):
    """A partition in the response. Its offset is -1 if nothing has been committed."""

    topic: str
    topic_id: bytes
    partition: int
    offset: int = -1
    leader_epoch: int = -1
    metadata: str = ""
    error: ErrorCode = ErrorCode.NONE


class FetchOffsets(NamedTuple):
    """Return the requested offsets in request order.

    If `requested` is None, return all offsets, sorted by topic and partition.
    """

    group_id: str
    member_id: str | None
    member_epoch: int
    requested: tuple[RequestedOffset, ...] | None
    """The partitions to fetch offsets for, or None to fetch all of the group's offsets."""
    require_stable: bool

    def decide(self, context: GroupsContext) -> tuple[FetchedOffset, ...] | CommandRefused:
        group = context.find_group(self.group_id)
        if group is None or not group.has_offsets:
            return tuple(FetchedOffset(*partition) for partition in self.requested or ())
        group.check_fetch(self)

        requested = self.requested
        if requested is None:
            offsets = context.state.offsets_of(self.group_id).sorted_items()
            requested = tuple(RequestedOffset(topic, ZERO, index) for (topic, index), _ in offsets)
        return tuple(self._fetch(context.state, partition) for partition in requested)

    def refused(self, error: ApiError) -> tuple[FetchedOffset, ...] | CommandRefused:
        return CommandRefused.with_error(error)

    def _fetch(self, state: GroupsState, requested: RequestedOffset) -> FetchedOffset:
        partition = TopicPartition(requested.topic, requested.partition)
        if self.require_stable and partition in state.transactions_of(self.group_id):
            return FetchedOffset(*requested, error=ErrorCode.UNSTABLE_OFFSET_COMMIT)
        committed = state.offsets_of(self.group_id).get(partition)
        if committed is None or not committed.matches_topic_id(requested.topic_id):
            return FetchedOffset(*requested)
        return FetchedOffset(*requested, committed.offset, committed.leader_epoch, committed.metadata)
