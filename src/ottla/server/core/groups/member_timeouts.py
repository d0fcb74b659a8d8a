"""Timeouts that remove unresponsive members from consumer, share and streams groups."""

from typing import NamedTuple, Protocol

from ottla.server.core.groups.context import GroupsContext


class FenceMember(Protocol):
    """A function that removes a member and logs the reason. Each group type provides its own.

    The function does nothing if the member has already left the group, or is no longer at `epoch`.
    """

    def __call__(
        self, context: GroupsContext, group_id: str, member_id: str, reason: str, epoch: int | None = None
    ) -> None: ...


class SessionExpired(NamedTuple):
    """Fires when a member hasn't sent a heartbeat within its session timeout."""

    group_id: str
    member_id: str
    fence: FenceMember

    def decide(self, context: GroupsContext) -> None:
        self.fence(context, self.group_id, self.member_id, "the member session expired")


class RevocationTimedOut(NamedTuple):
    """Fires when a member hasn't released its partitions or tasks within its rebalance timeout."""

    group_id: str
    member_id: str
    epoch: int
    timeout_ms: int
    fence: FenceMember

    def decide(self, context: GroupsContext) -> None:
        reason = f"it failed to transition from epoch {self.epoch} within {self.timeout_ms}ms"
        self.fence(context, self.group_id, self.member_id, reason, self.epoch)
