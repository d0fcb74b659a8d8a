"""OffsetCommit: store a group's offsets."""

from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch, TopicPartition
from ottla.server.core.groups.classic.rebalance import start_session
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.records import offset_commit
from ottla.server.core.groups.types.group import Group
from ottla.server.core.state_machine.decision import CommandRefused

_GROUP_ID_NOT_FOUND_FROM: Final = 9
_LONG_MAX: Final = 2**63 - 1
_GROUP_ID_BYTES_MAX: Final = 16_000_000
"""The maximum bytes that the group id may take up in one commit. Every record repeats the id."""
_NOT_APPLIED: Final = -1
"""The placeholder offset for a record that hasn't been appended to the log yet."""


class OffsetToCommit(NamedTuple):
    """The offset to commit for one partition. The caller must have checked that the topic exists."""

    topic: str
    topic_id: bytes
    partition: int
    offset: int
    leader_epoch: int
    metadata: str | None


class CommitOffsets(NamedTuple):
    """Commit offsets. The response lists an error code per offset, in request order."""

    group_id: str
    generation: int
    """The generation or member epoch, or -1 if the client isn't a group member."""
    member_id: str
    instance_id: str | None
    retention_ms: int
    """The retention period requested by the client, or -1 to use the broker's."""
    offsets: tuple[OffsetToCommit, ...]
    version: int
    """The request version, which determines some of the error codes."""
    producer: ProducerIdAndEpoch = NO_PRODUCER
    """The transactional producer that is committing the offsets, if any."""

    @property
    def is_transactional(self) -> bool:
        return self.producer != NO_PRODUCER

    def decide(self, context: GroupsContext) -> tuple[ErrorCode, ...] | CommandRefused:
        group = context.find_group(self.group_id)
        self._check(group)
        if len(self.group_id.encode()) * len(self.offsets) > _GROUP_ID_BYTES_MAX:
            raise ApiError(ErrorCode.UNKNOWN_SERVER_ERROR)  # the usual error for oversized records

        session_ms = None if group is None else group.session_after_commit(self.member_id)
        if session_ms is not None and not self.is_transactional:
            start_session(context, self.group_id, self.member_id, session_ms)

        now_ms = context.now.wall_ms
        expires_at_ms = -1 if self.retention_ms == -1 else _bounded(now_ms + self.retention_ms)
        errors: list[ErrorCode] = []
        for requested in self.offsets:
            if _is_longer(requested.metadata, context.config.offset_metadata_max_bytes):
                errors.append(ErrorCode.OFFSET_METADATA_TOO_LARGE)
                continue
            errors.append(ErrorCode.NONE)
            partition = TopicPartition(requested.topic, requested.partition)
            committed = _committed(requested, now_ms, expires_at_ms)
            record = offset_commit(self.group_id, partition, committed)
            context.write(record._replace(producer=self.producer) if self.is_transactional else record)
        return tuple(errors)

    def refused(self, error: ApiError) -> tuple[ErrorCode, ...] | CommandRefused:
        return CommandRefused.with_error(error)

    def _check(self, group: Group | None) -> None:
        if group is not None:
            group.check_commit(self)
        elif self.generation >= 0:
            # A commit can create a group only if the client isn't claiming to be a member.
            if self.version >= _GROUP_ID_NOT_FOUND_FROM or self.is_transactional:
                raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {self.group_id} not found.")
            raise ApiError(ErrorCode.ILLEGAL_GENERATION)


def _bounded(wall_ms: int) -> int:
    """Clamp a timestamp to fit its record field, because some clients request infinite retention."""
    return min(max(0, wall_ms), _LONG_MAX)


def _committed(requested: OffsetToCommit, wall_ms: int, expires_at_ms: int) -> CommittedOffset:
    return CommittedOffset(
        requested.offset,
        requested.leader_epoch,
        requested.metadata or "",
        wall_ms,
        expires_at_ms,
        requested.topic_id,
        _NOT_APPLIED,
    )


def _is_longer(metadata: str | None, length_max: int) -> bool:
    """Return whether `metadata` is longer than `length_max` UTF-16 code units."""
    if metadata is None or len(metadata) * 2 <= length_max:
        return False
    return len(metadata) + sum(character > "\uffff" for character in metadata) > length_max
