"""Share sessions, which track the partitions that each member reads from this broker (KIP-932)."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.shares.partition_key import SharePartitionKey

INITIAL_EPOCH: Final = 0
FINAL_EPOCH: Final = -1
_EPOCH_MAX: Final = 2**31 - 1


@dataclass(slots=True, eq=False)
class ShareSession:
    """One member's share session with this broker."""

    group_id: str
    member_id: str
    partitions: dict[SharePartitionKey, None]
    """The partitions in the session. The dict is used as an ordered set."""
    epoch: int = 1
    """The epoch expected in the next request."""
    connection: object = None
    """The connection that opened the session. The session ends when this connection closes."""


class ShareSessions:
    """The registry of a broker's share sessions."""

    def __init__(self, count_max: int) -> None:
        """Create a registry for up to `count_max` sessions (`group.share.max.share.sessions`)."""
        self._count_max = count_max
        self._sessions: dict[tuple[str, str], ShareSession] = {}

    def open(self, group_id: str, member_id: str, partitions: Iterable[SharePartitionKey]) -> ShareSession:
        """Open a session, replacing the member's previous one. Raises ApiError if there are too many."""
        self._sessions.pop((group_id, member_id), None)
        if len(self._sessions) >= self._count_max:
            raise ApiError(ErrorCode.SHARE_SESSION_LIMIT_REACHED)

        session = ShareSession(group_id, member_id, dict.fromkeys(partitions))
        self._sessions[group_id, member_id] = session
        return session

    def find(self, group_id: str, member_id: str, epoch: int) -> ShareSession:
        """Return the session for a request after the initial one, and advance its epoch.

        FINAL_EPOCH is always accepted, and leaves the session's epoch unchanged.

        Raises:
            ApiError: If the session doesn't exist, or `epoch` isn't the expected one.
        """
        session = self._sessions.get((group_id, member_id))
        if session is None:
            raise ApiError(ErrorCode.SHARE_SESSION_NOT_FOUND)

        if epoch != FINAL_EPOCH:
            if epoch != session.epoch:
                raise ApiError(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
            session.epoch = 1 if epoch == _EPOCH_MAX else epoch + 1
        return session

    def close(self, session: ShareSession) -> bool:
        """Remove a session, and return False if it had already been removed or replaced."""
        key = (session.group_id, session.member_id)
        is_open = self._sessions.get(key) is session
        if is_open:
            del self._sessions[key]
        return is_open

    def of_connection(self, connection: object) -> list[ShareSession]:
        """Return the sessions that a connection has opened."""
        return [session for session in self._sessions.values() if session.connection is connection]

    def has_members(self, group_id: str) -> bool:
        """Return whether any of the group's members has a session."""
        return any(group == group_id for group, _ in self._sessions)
