"""Waits until every live replica has deleted records and the leader has checkpointed the deletion.

Without this wait, the records could reappear after a leader change or a crash.
"""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.server.core.replication.leader import LeaderReplica
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.partitions.partition import Partition

UNKNOWN = -1


class Deleted(NamedTuple):
    """The result of a deletion: no live replica holds any records before `low_watermark`."""

    low_watermark: int
    error: ErrorCode = ErrorCode.NONE


class DelayedDeleteRecords:
    """Deletes a partition's records before the committed `offset`, and waits for the followers."""

    def __init__(self, partition: Partition, offset: Offset, deadline_ms: int, deadlines: Deadlines) -> None:
        self.done: Deferred[Deleted] = Deferred()
        self._partition = partition
        self._offset = offset
        self._deadline: Deadline | None = None
        """Set once the checkpoint is written, because the timeout only applies to waiting for the
        followers."""

        def on_durable() -> None:
            if not self._is_settled:
                self._deadline = deadlines.at(deadline_ms, self._time_out)
                self._check()

        self._is_settled = False
        partition.watch(self, self._check)
        partition.advance_log_start(offset, on_durable)

    def _check(self) -> None:
        leader = self._partition.leader
        if leader is None:
            self._settle(Deleted(UNKNOWN, ErrorCode.NOT_LEADER_OR_FOLLOWER))
        elif self._deadline is not None and (low_watermark := self._low_watermark(leader)) >= self._offset:
            self._settle(Deleted(low_watermark))

    def _time_out(self) -> None:
        """Check once more before timing out.

        A fenced replica no longer blocks the deletion, but this object isn't notified of fencing.
        """
        leader = self._partition.leader
        assert leader is not None, "a deletion is settled when the leader resigns"
        low_watermark = self._low_watermark(leader)
        is_done = low_watermark >= self._offset
        self._settle(Deleted(low_watermark, ErrorCode.NONE if is_done else ErrorCode.REQUEST_TIMED_OUT))

    def _low_watermark(self, leader: LeaderReplica) -> int:
        return leader.low_watermark(self._partition.log.log_start_offset)

    def _settle(self, deleted: Deleted) -> None:
        self._is_settled = True
        if self._deadline is not None:
            self._deadline.cancel()
        self._partition.unwatch(self)
        self.done.settle(deleted)
