"""Heartbeat validation that several group types share. A failed check raises ApiError."""

from typing import Final, Protocol

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.state_machine.maps import PersistentMap

_EXTRA_TOPICS_MAX: Final = 5_000
"""How many more topic names a group may subscribe to than there are topics in the cluster.

The limit is needed because every change to the group requires a scan of all the subscribed names.
"""


class _Assignment(Protocol):
    """The epoch fields that every type of member assignment provides."""

    @property
    def epoch(self) -> int: ...

    @property
    def previous_epoch(self) -> int: ...


def check_size(group_type: str, size: int, size_max: int) -> None:
    """Check that a group of `size` members has room for another member."""
    if size >= size_max:
        raise ApiError(
            ErrorCode.GROUP_MAX_SIZE_REACHED,
            f"The {group_type} group has reached its maximum capacity of {size_max} members.",
        )


def check_topic_count(before: int, after: int, topics: TopicsImage) -> None:
    """Check that a group's subscribed topic count may grow from `before` to `after`."""
    count_max = len(topics.ids) + _EXTRA_TOPICS_MAX
    if after > max(before, count_max):
        raise ApiError(ErrorCode.INVALID_REQUEST, f"A group may subscribe to at most {count_max} topics.")


def check_instance(static_members: PersistentMap[str, str], member_id: str, instance_id: str | None) -> None:
    """Check that `member_id` is the current member id of the static member `instance_id`."""
    current_id = static_members.get(instance_id or "")
    if current_id is None:
        raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, f"Instance id {instance_id} is unknown.")
    if current_id != member_id:
        raise ApiError(
            ErrorCode.FENCED_INSTANCE_ID,
            f"Static member {member_id} with instance id {instance_id} was fenced by member {current_id}.",
        )


def check_epoch(group_type: str, member_epoch: int, assignment: _Assignment, *, owns_assigned: bool) -> None:
    """Check the member epoch that was sent in a heartbeat.

    The previous epoch is also accepted if the member may simply have missed the response that carried the
    current epoch. That is possible only if the member owns nothing beyond its current assignment
    (`owns_assigned`).
    """
    has_missed_response = member_epoch == assignment.previous_epoch and owns_assigned
    is_greater = member_epoch > assignment.epoch
    if member_epoch != assignment.epoch and (is_greater or not has_missed_response):
        raise ApiError(
            ErrorCode.FENCED_MEMBER_EPOCH,
            f"The {group_type} group member has a {'greater' if is_greater else 'smaller'} member epoch "
            f"({member_epoch}) than the one known by the group coordinator ({assignment.epoch}). "
            "The member must abandon all its partitions and rejoin.",
        )


def has_recent_target(target_since_ms: int, now_ms: int, interval_ms: int) -> bool:
    """Return whether the target assignment was computed less than `interval_ms` ago.

    A timestamp in the future comes from clock skew between coordinators, and does not count as recent.
    """
    return target_since_ms > 0 and 0 <= now_ms - target_since_ms < interval_ms
