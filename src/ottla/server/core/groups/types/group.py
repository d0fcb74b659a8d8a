"""The interface that all group types share, for commands that work with any of them."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

from ottla.server.core.groups.records import GroupRecord

if TYPE_CHECKING:
    from ottla.server.core.groups.offsets.commit import CommitOffsets
    from ottla.server.core.groups.offsets.fetch import FetchOffsets


class ListableGroup(Protocol):
    """The part of a group that ListGroups needs."""

    @property
    def type(self) -> str:
        """The group type as Kafka names it: classic, consumer, share or streams."""

    @property
    def protocol_type(self) -> str | None: ...

    @property
    def state_name(self) -> str:
        """The group's state, as Kafka names it."""


class Group(ListableGroup, Protocol):
    """A group of any type. The `check_` methods raise ApiError to reject a request."""

    @property
    def is_empty(self) -> bool:
        """Whether the group has no members."""

    @property
    def can_become_classic(self) -> bool:
        """Whether a classic group may replace this one when a classic member joins."""

    @property
    def has_offsets(self) -> bool:
        """Whether groups of this type commit offsets. Share groups don't."""

    @property
    def has_expiring_offsets(self) -> bool:
        """Whether offsets may expire while the group is in its current state."""

    @property
    def empty_since_ms(self) -> int | None:
        """The wall-clock time from which retention is measured, or None to use each offset's commit time."""

    @property
    def loaded_change_ms(self) -> int:
        """The wall-clock time of the last membership change that was loaded from the log, or 0 if unknown."""

    def is_subscribed_to(self, topic: str) -> bool: ...

    def session_after_commit(self, member_id: str) -> int | None:
        """Return the session timeout in ms if an offset commit renews the member's session, else None."""

    def check_commit(self, command: "CommitOffsets") -> None: ...

    def check_fetch(self, command: "FetchOffsets") -> None: ...

    def check_offset_delete(self, group_id: str) -> None: ...

    def check_delete(self) -> None: ...

    def tombstones(self, group_id: str) -> Sequence[GroupRecord]:
        """Return the records that delete the group, not including the tombstones for its offsets."""
