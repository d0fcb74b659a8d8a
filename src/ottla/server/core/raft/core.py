"""The sans-IO core of a metadata log replica (Kafka's `KafkaRaftClient`)."""

from typing import assert_never

from ottla.host.ports import Entropy
from ottla.protocol.errors import ErrorCode
from ottla.server.core.raft import empty_voter, starting, syncing
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.connections import Connections, earliest_deadline
from ottla.server.core.raft.effects import (
    Accepted,
    DeleteBefore,
    Effect,
    LostLeadership,
    ProposalRefused,
    ShutdownCompleted,
)
from ottla.server.core.raft.election_state import ElectionState, decode_quorum_state
from ottla.server.core.raft.events import (
    Event,
    Fsynced,
    LogCleaned,
    Proposed,
    RequestFailed,
    RequestReceived,
    ResignRequested,
    ResponseReceived,
    ShutdownRequested,
    SnapshotCreated,
    Started,
    Ticked,
    UpgradeRequested,
)
from ottla.server.core.raft.history_check import CommittedBatch
from ottla.server.core.raft.leader_log import append_as_leader, commit_as_leader
from ottla.server.core.raft.log_view import LogView
from ottla.server.core.raft.peers import Peers
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import Identity, Replica, Shutdown
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.rpcs.dispatch import (
    end_due_voter_change,
    handle_request,
    handle_request_failure,
    handle_response,
    serve_parked_fetches,
)
from ottla.server.core.raft.transitions import change_role
from ottla.server.core.raft.upgrade import upgrade
from ottla.server.core.raft.voter_history import VoterHistory
from ottla.server.core.state_machine.now import Now

_TRANSITIONS_MAX = 10
"""The most role changes allowed in one step, to catch infinite loops. A single-voter quorum needs three."""


class RaftCore:
    """Runs the Raft protocol for one replica. `step` takes an event and returns a list of effects.

    If `step` raises an exception, the node must stop, because continuing could break Raft's guarantees.
    """

    def __init__(
        self,
        identity: Identity,
        config: QuorumConfig,
        entropy: Entropy,
        log: LogView,
        voters: VoterHistory,
        quorum_state: bytes | None,
        committed: CommittedBatch | None = None,
        *,
        was_catching_up: bool = False,
    ) -> None:
        """Create the core. `log` and `voters` must already be recovered and synced.

        `quorum_state` is the content of the `quorum-state` file, if there is one. Raises `QuorumStateError`
        if that content is corrupt. `committed` is a batch that the quorum's log must contain.
        `was_catching_up` is whether the `catching-up` file exists.
        """
        self._persisted = decode_quorum_state(quorum_state) if quorum_state is not None else ElectionState(0)
        self._was_catching_up = was_catching_up
        self._deadline: int | None = None
        self.replica = Replica(
            identity=identity,
            config=config,
            entropy=entropy,
            log=log,
            voters=voters,
            state=Unattached(self._persisted.epoch, None, None, None),
            connections=Connections(config.request_timeout_ms, config.retry_backoff_ms),
            persisted=quorum_state,
            now=Now(0, 0),
            committed=committed,
            unconfirmed=committed,
        )

        self._peers = Peers(self.replica)

    @property
    def high_watermark(self) -> int | None:
        """The offset below which all records are committed, or None if unknown."""
        return self.replica.high_watermark

    @property
    def log_end_offset(self) -> int:
        return self.replica.log.end_offset

    @property
    def epoch(self) -> int:
        return self.replica.state.epoch

    @property
    def leader_id(self) -> int | None:
        """The current epoch's leader, or None if unknown."""
        return self.replica.state.leader_id

    def step(self, event: Event, now: Now) -> list[Effect]:
        replica = self.replica
        replica.now = now
        if replica.shutdown is not None and replica.shutdown.is_finished:
            return _after_shutdown(event)

        self._handle(event)
        self._act()

        effects = replica.effects
        replica.effects = []
        return effects

    def update_committed_batch(self, batch: CommittedBatch | None) -> None:
        """Update the batch that the quorum's log must contain, now that a more recent batch is known."""
        self.replica.committed = batch

    def next_deadline(self) -> int | None:
        """Return the monotonic time at which to deliver `Ticked`. It may be early, but is never late."""
        replica = self.replica
        if replica.shutdown is not None and replica.shutdown.is_finished:
            return None

        change_deadline = replica.voter_change.deadline_ms if replica.voter_change is not None else None
        shutdown_deadline = replica.shutdown.deadline_ms if replica.shutdown is not None else None
        return earliest_deadline(
            self._deadline,
            replica.parked_deadline(),
            syncing.sync_deadline(replica),
            change_deadline,
            shutdown_deadline,
        )

    def _handle(self, event: Event) -> None:  # noqa: C901  one case for each event
        replica = self.replica
        match event:
            case Started():
                empty_voter.start(replica, was_catching_up=self._was_catching_up)
                starting.start(replica, self._persisted)
            case Ticked():
                pass
            case Fsynced():
                syncing.complete_sync(replica)
                if isinstance(replica.state, Leader):
                    commit_as_leader(replica, replica.state)
            case Proposed():
                _propose(replica, event)
            case RequestReceived():
                handle_request(replica, event)
            case ResponseReceived(correlation_id, response):
                handle_response(replica, correlation_id, response)
            case RequestFailed(correlation_id, error):
                handle_request_failure(replica, correlation_id, error)
            case SnapshotCreated(snapshot, size):
                _add_snapshot(replica, snapshot, size)
            case LogCleaned(snapshot):
                older = replica.log.delete_before(snapshot)
                replica.emit(DeleteBefore(snapshot, tuple(older)))
            case ResignRequested(epoch):
                if isinstance(replica.state, Leader) and replica.state.epoch == epoch:
                    replica.state.resign_requested = True
            case UpgradeRequested():
                upgrade(replica)
            case ShutdownRequested(timeout_ms):
                replica.shutdown = Shutdown(replica.now.mono_ms + timeout_ms)
            case _:
                assert_never(event)

    def _act(self) -> None:
        """Let the current role act, change roles as often as necessary, and complete parked requests."""
        replica = self.replica
        if _complete_shutdown_if_due(replica):
            end_due_voter_change(replica)
            serve_parked_fetches(replica)
            return

        # If the leader was removed from the voters, it resigns in the loop below. Complete the removal
        # request first.
        end_due_voter_change(replica)
        for _ in range(_TRANSITIONS_MAX):
            due = replica.state.act(replica, self._peers)
            if not isinstance(due, NextRole):
                self._deadline = due
                break
            change_role(replica, due)
        else:
            raise AssertionError("a replica changes its role only a few times in one step")

        end_due_voter_change(replica)
        serve_parked_fetches(replica)
        syncing.start_sync_if_due(replica)
        empty_voter.finish_if_synced(replica)


def _add_snapshot(replica: Replica, snapshot: EpochAndOffset, size: int) -> None:
    assert snapshot.offset <= (replica.high_watermark or 0), "a snapshot contains only committed records"
    earliest = replica.log.earliest_snapshot
    if snapshot.offset < replica.log.start_offset and earliest is not None:
        # A newer snapshot from the leader has replaced the log in the meantime.
        replica.emit(DeleteBefore(earliest, (snapshot,)))
        return

    replica.log.snapshot_sizes[snapshot] = size
    replica.voters.truncate_before(snapshot.offset)


def _propose(replica: Replica, proposed: Proposed) -> None:
    leader = replica.state
    may_write = isinstance(leader, Leader) and leader.has_announced and replica.shutdown is None
    if not isinstance(leader, Leader) or not may_write or leader.epoch != proposed.epoch:
        replica.emit(ProposalRefused(proposed.ticket, ErrorCode.NOT_CONTROLLER))
        return

    base_offset = replica.log.end_offset
    end_offset = base_offset + sum(batch.record_count for batch in proposed.batches)
    replica.emit(Accepted(proposed.ticket, base_offset, end_offset))
    for batch in proposed.batches:
        append_as_leader(replica, leader, batch)


def _complete_shutdown_if_due(replica: Replica) -> bool:
    """Complete a requested shutdown if the replica can stop now, and return whether it did.

    An observer or a sole voter can stop immediately. Any other voter waits until another replica leads or the
    timeout has passed. Emits `ShutdownCompleted`. If this replica has been announced as the leader,
    `LostLeadership` is emitted first.
    """
    shutdown = replica.shutdown
    if shutdown is None:
        return False
    in_order = not replica.is_voter or replica.is_only_voter or replica.has_remote_leader
    if not in_order and shutdown.deadline_ms > replica.now.mono_ms:
        return False

    shutdown.is_finished = True
    if isinstance(replica.state, Leader) and replica.state.has_announced:
        replica.emit(LostLeadership(replica.state.epoch))
    replica.emit(ShutdownCompleted(in_order))
    return True


def _after_shutdown(event: Event) -> list[Effect]:
    if isinstance(event, Proposed):
        return [ProposalRefused(event.ticket, ErrorCode.NOT_CONTROLLER)]
    return []
