"""Incremental fetch sessions, in which a node remembers a consumer's partitions (KIP-227).

After the first request, requests and responses contain only what has changed.
"""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition

_NO_SESSION = 0
_OPEN = 0
_CLOSE = -1
"""The session epochs that open and close a session."""
_EPOCH_MAX = 2**31 - 1


class Position(NamedTuple):
    """The position from which to fetch a partition."""

    offset: int
    leader_epoch: int
    """The newest leader epoch that the consumer knows of."""
    last_fetched_epoch: int = -1
    """The epoch of the record before `offset`, which the node checks against its log (KIP-320, KIP-595)."""


class FetchSession:
    """An incremental fetch session. For each request, call `update`, and then `succeeded` or `reset`."""

    def __init__(self) -> None:
        self.id = _NO_SESSION
        self.epoch = _OPEN
        self._known: dict[TopicPartition, Position] = {}

    def __contains__(self, partition: TopicPartition) -> bool:
        return partition in self._known

    def update(
        self, wanted: Mapping[TopicPartition, Position]
    ) -> tuple[list[TopicPartition], list[TopicPartition]]:
        """Set the session's partitions to `wanted`.

        Returns the partitions to send, and the partitions that the node should forget.
        """
        changed = [
            partition for partition, position in wanted.items() if self._known.get(partition) != position
        ]
        forgotten = [partition for partition in self._known if partition not in wanted]
        self._known = dict(wanted)
        return changed, forgotten

    def succeeded(self, session_id: int) -> None:
        """Advance the session after a successful response that carried `session_id`.

        The node may have declined to create a session.
        """
        if session_id == _NO_SESSION:
            self.reset()
        else:
            self.epoch = 1 if self.epoch == _EPOCH_MAX else self.epoch + 1
            self.id = session_id

    def reset(self) -> None:
        """Make the next request a full fetch, which starts a new session."""
        self.epoch = _OPEN
        self._known.clear()

    def close(self) -> bool:
        """Close the session, and return whether it was open and therefore needs a closing request."""
        was_open = self.epoch not in (_OPEN, _CLOSE)
        self.epoch = _CLOSE
        return was_open

    @property
    def is_closed(self) -> bool:
        return self.epoch == _CLOSE
