"""A partition's follower for one leader epoch: decides what to fetch and how to apply the response.

After an election, the follower's log may end with records that the new leader never received. Each fetch
therefore carries the follower's end offset and its last record's epoch. If these don't match the leader's
log, the leader responds with the offset where that epoch ends (KIP-595). The follower truncates and fetches
again until the logs agree, which also handles several elections in a row (KIP-279).

Invariants:

- Records are appended only if they were fetched from the current log end, and the leader saw no divergence.
- The follower's high watermark never passes the follower's log end, even if the leader's high watermark is
  further ahead. It never covers diverged records either, even while they are waiting to be removed.
- If the logs diverge at or before the leader's log start offset, the follower discards all of its records. It
  does the same if they may have diverged there, and the leader can no longer tell.
- Before it restarts at the leader's log start, the follower asks for the producers' deleted batches. It could
  otherwise be elected, and store a retry of such a batch again.

For example, epoch 3 ends at offset 120 on the follower and at 100 on the leader, so the follower truncates to
100. If the leader has already deleted everything below 100, the follower instead empties its log and restarts
at 100. The follower's older records can no longer be compared, and might open a transaction whose marker will
never arrive. That transaction would block `read_committed` consumers once this replica became the leader.

Truncating to the follower's own high watermark looks simpler, but that value trails the leader's high
watermark. Such a truncation would discard committed records, and lose them for good if this replica were
elected next (KIP-101).

A fetch can also be out of range. If the leader's log is shorter, as after an unclean election, the follower
truncates to the leader's log end. If the leader's log starts later, the follower restarts from the leader's
log start. Records that exist only in tiered storage are skipped rather than copied (KIP-405).
"""

from enum import IntEnum
from typing import Final, NamedTuple, Protocol, assert_never

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.server.core.state_machine.now import Now

NO_EPOCH: Final = -1


class CopiedLog(Protocol):
    """The part of `PartitionLog` that a follower needs to read."""

    @property
    def log_start_offset(self) -> Offset: ...
    @property
    def log_end_offset(self) -> Offset: ...
    @property
    def latest_epoch(self) -> int:
        """The last record's epoch, or -1 if unknown."""

    def end_offset_for_epoch(self, epoch: LeaderEpoch) -> tuple[int, int]:
        """Return the largest known epoch up to `epoch` and its end offset, or (-1, -1) if unknown."""


Records = bytes | bytearray | memoryview


class Position(NamedTuple):
    """The offsets and epoch to send in a fetch request."""

    offset: int
    last_epoch: int
    log_start: int


class OffsetSpec(IntEnum):
    """The special timestamps that a ListOffsets request can ask for."""

    LATEST = -1
    EARLIEST = -2
    EARLIEST_LOCAL = -4


class LeaderResponse(NamedTuple):
    """The leader's response to a fetch from `offset`."""

    offset: int
    error: ErrorCode = ErrorCode.NONE
    records: Records = b""
    high_watermark: int = -1
    log_start: int = -1
    diverging: tuple[int, int] | None = None
    """The leader's largest epoch that isn't above the follower's last epoch, and where that epoch ends."""


class Located(NamedTuple):
    """The response to `Locate`."""

    spec: OffsetSpec
    offset: int
    error: ErrorCode = ErrorCode.NONE
    producers: bytes = b""
    """For EARLIEST, a snapshot of the leader's producers. Apache Kafka doesn't send one."""


class AppendFailed(NamedTuple):
    """The records couldn't be appended, so they must be fetched again."""


class Append(NamedTuple):
    """Effect: append these batches unchanged."""

    records: Records


class TruncateTo(NamedTuple):
    """Effect: truncate the log to `offset`."""

    offset: Offset


class TruncateFullyAndStartAt(NamedTuple):
    """Effect: restart with an empty log at `offset`, which remembers the producers' earlier batches."""

    offset: Offset
    producers: bytes


class AdvanceLogStart(NamedTuple):
    """Effect: follow the leader in deleting records below `offset`, but not past the high watermark."""

    offset: Offset


class Locate(NamedTuple):
    """Effect: ask the leader for its log's start or end offset.

    For EARLIEST_LOCAL, the local log is also restarted where the remote records end.
    """

    spec: OffsetSpec


Event = LeaderResponse | Located | AppendFailed
Effect = Append | TruncateTo | TruncateFullyAndStartAt | AdvanceLogStart | Locate


class FollowerReplica:
    """A follower's replication state. A new instance is created for each leader epoch."""

    __slots__ = (
        "_backoff_ms",
        "_committed",
        "_diverged_before",
        "_has_matched",
        "_is_locating",
        "_is_stopped",
        "_log",
        "_not_before_ms",
        "epoch",
        "is_truncating",
        "leader",
    )

    def __init__(
        self, leader: int, epoch: int, log: CopiedLog, *, high_watermark: Offset, backoff_ms: int
    ) -> None:
        """Start following `leader`, which is -1 while the partition has no leader.

        Args:
            leader: The broker to replicate from.
            epoch: The leader's epoch.
            log: The follower's own log, to which the effects are applied.
            high_watermark: The latest high watermark known to this broker.
            backoff_ms: `replica.fetch.backoff.ms`.
        """
        self.leader = leader
        self.epoch = LeaderEpoch(epoch)
        self._log = log
        self._committed = high_watermark
        self._backoff_ms = backoff_ms
        self._not_before_ms = 0
        self._has_matched = False
        """Whether this leader has accepted a fetch, which shows that this log is a prefix of the leader's."""
        self._is_locating = False
        self._diverged_before: int | None = None
        """The leader's log start, while we ask for its producers because this log diverged before it."""
        self._is_stopped = False
        self.is_truncating = False
        """Set by the runtime during a background truncation, which suspends fetching."""

    @property
    def high_watermark(self) -> Offset:
        """The leader's high watermark, clamped to the offsets in this log."""
        return max(min(self._committed, self._log.log_end_offset), self._log.log_start_offset)

    @property
    def is_behind(self) -> bool:
        """Whether this log is missing any committed records."""
        return self._committed > self._log.log_end_offset

    def position(self, now: Now) -> Position | None:
        """Return what to fetch, or None if the follower must wait."""
        if self._is_stopped or self._is_locating or self.is_truncating or now.mono_ms < self._not_before_ms:
            return None
        log = self._log
        return Position(log.log_end_offset, log.latest_epoch, log.log_start_offset)

    def next_deadline(self) -> int | None:
        """Return the monotonic time after which the partition can be fetched. It may be in the past."""
        return None if self._is_stopped or self._is_locating or self.is_truncating else self._not_before_ms

    def skip_to(self, offset: Offset) -> None:
        """Record that the log now resumes after the remote records, which are all committed."""
        self._committed = max(self._committed, offset)

    def stop(self) -> None:
        """Stop fetching."""
        self._is_stopped = True
        assert self.next_deadline() is None, "a stopped follower is never due for a fetch"

    def step(self, event: Event, now: Now) -> list[Effect]:
        match event:
            case LeaderResponse():
                return self._handle_response(event, now)
            case Located():
                return self._handle_located(event, now)
            case AppendFailed():
                return self._back_off(now)
            case _:
                assert_never(event)

    def _handle_response(self, response: LeaderResponse, now: Now) -> list[Effect]:
        if response.offset != self._log.log_end_offset or self._is_locating:
            return []  # a stale response to an earlier fetch

        match response.error:
            case ErrorCode.NONE:
                # Check this first: the leader's high watermark doesn't apply to diverged records.
                if response.diverging is not None:
                    return self._truncate_to_common_offset(*response.diverging, response.log_start)
                if not self._has_matched and self.high_watermark < response.offset == response.log_start:
                    # The leader has deleted all of our uncommitted records, so it couldn't compare them.
                    return self._locate(OffsetSpec.EARLIEST, diverged_before=response.log_start)
                self._has_matched = True
                return self._append(response)
            case ErrorCode.OFFSET_OUT_OF_RANGE:
                return self._locate(OffsetSpec.LATEST)
            case ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE:
                return self._locate(OffsetSpec.EARLIEST_LOCAL)
            case ErrorCode.FENCED_LEADER_EPOCH:
                self.stop()  # wait for the metadata to deliver the new epoch
                return []
            case _:
                return self._back_off(now)

    def _append(self, response: LeaderResponse) -> list[Effect]:
        assert response.offset == self._log.log_end_offset, "only a fetch from the log end is appended"
        self._committed = max(self._committed, Offset(response.high_watermark))
        effects: list[Effect] = [Append(response.records)] if response.records else []
        if response.log_start > self._log.log_start_offset:
            effects.append(AdvanceLogStart(Offset(response.log_start)))
        return effects

    def _truncate_to_common_offset(
        self, leader_epoch: int, leader_end: int, leader_start: int
    ) -> list[Effect]:
        """Truncate to the last offset at which the two logs can agree.

        The leader can't compare records that it has deleted. Those records may have diverged too, and may
        open a transaction that no marker will ever end, so the follower removes them all. The exception is a
        follower that has already deleted the same records. That follower knew that the records were
        committed, so it keeps their producer state.
        """
        epoch, end = self._log.end_offset_for_epoch(LeaderEpoch(leader_epoch))
        if epoch == leader_epoch:
            end = min(end, leader_end)
        elif epoch == NO_EPOCH:
            end = leader_end

        if end <= leader_start and self._log.log_start_offset != leader_start:
            return self._locate(OffsetSpec.EARLIEST, diverged_before=leader_start)
        return self._truncate(end)

    def _truncate(self, offset: int) -> list[Effect]:
        cut = min(Offset(offset), self._log.log_end_offset)
        self._committed = min(self._committed, cut)
        assert self._committed <= self._log.log_end_offset, "the high watermark is at most the log end"
        return [TruncateTo(cut)]

    def _truncate_fully(self, leader_start: int, producers: bytes) -> list[Effect]:
        # The log may only be emptied several steps later, and until then it can contain diverged records.
        start = Offset(leader_start)
        self._committed = min(self._committed, start)
        return [TruncateFullyAndStartAt(start, producers)]

    def _locate(self, spec: OffsetSpec, *, diverged_before: int | None = None) -> list[Effect]:
        assert not self._is_locating, "the leader is asked for one offset at a time"
        self._is_locating = True
        self._diverged_before = diverged_before
        return [Locate(spec)]

    def _handle_located(self, located: Located, now: Now) -> list[Effect]:
        assert self._is_locating, "the leader's offsets are used only if they were requested"
        self._is_locating = False

        spec, offset, error, producers = located
        if error is ErrorCode.TOPIC_AUTHORIZATION_FAILED and self._diverged_before is not None:
            # Apache Kafka can deny this request to a broker that may fetch. It has no producers to send.
            return self._truncate_fully(self._diverged_before, b"")
        if error is not ErrorCode.NONE:
            return self._back_off(now)
        if spec is OffsetSpec.EARLIEST_LOCAL:
            return []  # the log has already been restarted at `offset`

        own_end = self._log.log_end_offset
        if spec is OffsetSpec.LATEST:
            return self._truncate(offset) if offset < own_end else self._locate(OffsetSpec.EARLIEST)
        must_empty = self._diverged_before is not None or offset > own_end
        return self._truncate_fully(offset, producers) if must_empty else []

    def _back_off(self, now: Now) -> list[Effect]:
        assert not self._is_locating, "a follower backs off only after its request has ended"
        self._not_before_ms = now.mono_ms + self._backoff_ms
        return []
