"""A helper for commands that change a group in several steps."""

from collections.abc import Callable
from typing import Generic, TypeVar

from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.last_rebalance import TOPICS_CHANGED
from ottla.server.core.groups.records import GroupRecord

GroupType = TypeVar("GroupType")


class GroupEditor(Generic[GroupType]):
    """Writes a group's records and applies them immediately, so that later steps see the changes."""

    __slots__ = ("_apply", "_first_event", "context", "group", "id")

    def __init__(
        self,
        context: GroupsContext,
        group_id: str,
        group: GroupType,
        apply: Callable[[GroupType, GroupRecord], GroupType],
    ) -> None:
        self.context = context
        self.id = group_id
        self.group = group
        self._apply = apply
        self._first_event: str | None = None

    def write(self, *records: GroupRecord) -> None:
        self.context.write(*records)
        for record in records:
            self.group = self._apply(self.group, record)

    def log(self, line: str) -> None:
        self.context.log(f"[GroupId {self.id}] {line}")
        self._first_event = self._first_event or line

    def remember_rebalance(self) -> None:
        """Store the first logged event as the reason for the rebalance, so that clients can query it."""
        self.context.remember_rebalance(self.id, self._first_event or TOPICS_CHANGED)
