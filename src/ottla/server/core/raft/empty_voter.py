"""Limits the votes of a static voter that started with an empty log, because it may have lost its disk.

A static quorum knows its voters only by id, so the others still rely on the records that this voter once
acknowledged. Until it has caught up, it therefore compares a candidate's log with the other voters' logs, as
well as with its own. Their Vote and Fetch requests say where those logs end.

Invariants:

- The voter supports a candidate, including itself, only if it has heard from a majority of the other voters,
  and none of them has a better log. That majority includes a voter with every committed record.
- The exception is a new cluster with a missing node, which would wait forever. If the voter has seen only
  blank logs for ten seconds, it supports a blank log.
- The `catching-up` file exists from before the first append until the voter has caught up and synced its log.

For example, A and B have committed up to offset 100, while C is at 90. A stops, and B returns with a new
disk. By Raft's own rule, B would vote for C, and the ten records would be lost. Instead, B waits for A.

Checking for an empty log at startup isn't enough. If B restarted after copying only 50 records, it would look
like an ordinary lagging voter, and vote for C after all.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from ottla.server.core.raft.effects import LogMessage, PersistCatchingUp
from ottla.server.core.raft.positions import EpochAndOffset

if TYPE_CHECKING:
    from ottla.server.core.raft.replica import Replica

_FIRST_START_WAIT_MS: Final = 10_000
_REMINDER_MS: Final = 60_000


@dataclass(slots=True)
class EmptyVoter:
    """What a voter that hasn't caught up yet knows about the other voters' logs."""

    started_ms: int
    log_ends: dict[int, EpochAndOffset] = field(default_factory=dict)
    """The log end in each other voter's latest request."""
    has_caught_up: bool = False
    """Whether the log has every committed record, although some of them may not be synced yet."""
    next_reminder_ms: int = 0

    def may_support(self, log_end: EpochAndOffset, voter_count: int, now_ms: int) -> bool:
        """Return whether a candidate whose log ends at `log_end` can be trusted to have all commits."""
        seen = self.log_ends.values()
        if self.has_waited(now_ms) and all(map(is_blank, (log_end, *seen))):
            return True
        return len(seen) > (voter_count - 1) // 2 and log_end >= max(seen)

    def has_waited(self, now_ms: int) -> bool:
        """Return whether the voters of a new cluster have had enough time to start."""
        return now_ms - self.started_ms >= _FIRST_START_WAIT_MS


def is_blank(log_end: EpochAndOffset) -> bool:
    """Return whether a log is too short to contain metadata. Its first record only announces a leader."""
    return log_end.offset <= 1


def start(replica: "Replica", *, was_catching_up: bool) -> None:
    """Become cautious if the log is empty, or if the previous process stopped before it had caught up."""
    # A dynamic quorum needs no caution: a new disk has a new directory id, so it isn't a voter.
    is_static_voter = replica.is_voter and replica.voters.kraft_version == 0
    is_empty = is_static_voter and not replica.is_only_voter and replica.log.end_offset == 0
    if not (is_empty or was_catching_up):
        return

    replica.empty_voter = EmptyVoter(replica.now.mono_ms)
    if not was_catching_up:
        replica.emit(PersistCatchingUp(is_catching_up=True))
    replica.emit(
        LogMessage(
            "This controller is new or has lost its metadata, so it waits for the other controllers before "
            f"it votes. A new cluster starts without a missing one after {_FIRST_START_WAIT_MS // 1000} s"
        )
    )


def record_log_end(replica: "Replica", node_id: int, log_end: EpochAndOffset) -> None:
    """Remember where the log of a request's sender ends, if the sender is another voter."""
    if replica.empty_voter is not None and node_id != replica.node_id and node_id in replica.voter_set.by_id:
        replica.empty_voter.log_ends[node_id] = log_end


def mark_caught_up(replica: "Replica") -> None:
    if replica.empty_voter is not None:
        replica.empty_voter.has_caught_up = True


def finish_if_synced(replica: "Replica") -> None:
    """Become an ordinary voter once a power cut can no longer undo the catching up."""
    empty = replica.empty_voter
    if empty is not None and empty.has_caught_up and not replica.has_unsynced():
        replica.empty_voter = None
        replica.emit(PersistCatchingUp(is_catching_up=False))


def explain_rejection(replica: "Replica", log_end: EpochAndOffset) -> None:
    """Tell the operator how to continue, if this voter is still rejecting candidates well after startup."""
    empty = replica.empty_voter
    now_ms = replica.now.mono_ms
    if empty is None or not empty.has_waited(now_ms) or now_ms < empty.next_reminder_ms:
        return

    empty.next_reminder_ms = now_ms + _REMINDER_MS
    awaited = " or ".join(
        str(node_id)
        for node_id in replica.voter_set.ids
        if node_id != replica.node_id and (node_id not in empty.log_ends or empty.log_ends[node_id] > log_end)
    )
    text = (
        "This controller started without metadata, so its vote could erase committed changes. It is waiting "
        f"for controller {awaited}. Start all the other controllers. If their data is gone for good, stop "
        "the remaining controllers, replace this one's __cluster_metadata-0 directory with a copy from the "
        "most up-to-date one, and start them again. That loses any changes that the copy lacks"
    )
    replica.emit(LogMessage(text, is_error=True))
