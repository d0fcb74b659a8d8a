"""The Raft leader: tracks each replica's progress, and decides which records are committed.

A record may only be committed once every possible future leader is certain to have it. Followers pull
records, so their fetches are the leader's only evidence of how far they have got, and that they still accept
it as leader.

Invariants:

- The high watermark is an offset that a majority of voters have synced, and it never decreases. Observers
  don't count, and neither do the leader's own unsynced records.
- The high watermark is unknown until that majority has a record from the current epoch (Raft §5.4.2).
- The leader resigns if a majority stops fetching, because the other voters may have elected a successor.

For example, epoch 5 starts at offset 100, and the three voters match the leader's log up to 105, 100 and 90.
A majority has reached 100, but we don't commit anything yet. When the second voter reaches 101, so does the
high watermark.

Just counting copies would commit too early. Suppose that the records from 90 to 99 date from epoch 3, and the
third voter returns with different records from epoch 4. Elections compare the last epoch first, so the third
voter could win the second voter's vote and overwrite the epoch 3 records. Once a majority has a record from
epoch 5, the third voter can't win.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.connections import earliest_deadline
from ottla.server.core.raft.election_state import ElectionState
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.voters import SUPPORTED_KRAFT_VERSIONS, Endpoints, ReplicaKey, Voter, VoterSet
from ottla.server.core.state_machine.now import Now

if TYPE_CHECKING:
    from ottla.server.core.raft.peers import Peers
    from ottla.server.core.raft.replica import Replica

OBSERVER_SESSION_MS = 300_000
"""How long an observer can go without fetching before the leader forgets it."""


@dataclass(slots=True)
class ReplicaProgress:
    """A replica's progress, as seen from its fetches. The wall-clock times are for DescribeQuorum."""

    key: ReplicaKey
    endpoints: Endpoints
    end_offset: int | None = None
    """The replica has all records below this offset on disk."""
    last_fetch_ms: int | None = None
    last_fetch_wall_ms: int = -1
    last_caught_up_wall_ms: int = -1
    leader_end_at_last_fetch: int = -1
    has_acknowledged: bool = False

    def is_replica(self, replica: ReplicaKey) -> bool:
        return Voter(self.key, {}, SUPPORTED_KRAFT_VERSIONS).is_replica(replica)

    def fetched(self, offset: int, leader_end: int, now: Now) -> None:
        """Record a fetch, which confirms that the replica has all records below `offset`.

        If the replica now has everything that the leader had at the time of the previous fetch, the replica
        counts as caught up as of that fetch (KIP-595).
        """
        if offset >= leader_end:
            self.last_caught_up_wall_ms = max(self.last_caught_up_wall_ms, now.wall_ms)
        elif 0 < self.leader_end_at_last_fetch <= offset:
            self.last_caught_up_wall_ms = max(self.last_caught_up_wall_ms, self.last_fetch_wall_ms)
        self.leader_end_at_last_fetch = leader_end
        self.last_fetch_ms = now.mono_ms
        self.last_fetch_wall_ms = max(self.last_fetch_wall_ms, now.wall_ms)
        self.end_offset = offset
        self.has_acknowledged = True


@dataclass(slots=True)
class Leader:
    """The leader's state. `voters` tracks the log's latest voter set, whether or not it is committed."""

    epoch: int
    local: Voter
    start_offset: int
    """The offset of this epoch's first record."""
    granting: list[int]
    config: QuorumConfig
    check_quorum_deadline_ms: int
    begin_quorum_epoch_deadline_ms: int
    voters: dict[int, ReplicaProgress] = field(default_factory=dict)
    observers: dict[ReplicaKey, ReplicaProgress] = field(default_factory=dict)
    high_watermark: int | None = None
    """The high watermark, or None until a record from this epoch is committed.

    A value computed any earlier could be lower than the previous leader's high watermark.
    """
    has_announced: bool = False
    """Whether the controller has been told that this replica is the leader."""
    resign_requested: bool = False
    volatile_voters: VoterSet | None = None
    """The details that voters have reported under kraft.version 0, which can't be written to the log yet."""
    fetched_voters: set[int] = field(default_factory=set)
    """The voters that have fetched since the last quorum check."""

    @property
    def leader_id(self) -> int:
        return self.local.key.node_id

    @property
    def voted_key(self) -> ReplicaKey | None:
        return None

    @property
    def leader_endpoints(self) -> Endpoints:
        return self.local.endpoints

    def election_state(self) -> ElectionState:
        return ElectionState(self.epoch, self.leader_id)

    def can_grant_vote(self, candidate: ReplicaKey, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        return False

    def act(self, replica: "Replica", peers: "Peers") -> int | NextRole | None:
        """Announce this leader to voters that aren't fetching, or resign if a majority stops fetching."""
        now_ms = replica.now.mono_ms
        is_alone = len(self.voters) <= 1
        check_quorum_ms = None if is_alone else self.check_quorum_deadline_ms
        has_lost_quorum = check_quorum_ms is not None and check_quorum_ms <= now_ms
        if (
            replica.shutdown is not None
            or self.resign_requested
            or has_lost_quorum
            or self._is_removed(replica)
        ):
            return NextRole.RESIGNED

        if self.begin_quorum_epoch_deadline_ms <= now_ms:
            if silent := self.voters_without_recent_fetch(now_ms):
                peers.announce_leader(silent)
            self.begin_quorum_epoch_deadline_ms = now_ms + self.config.begin_quorum_epoch_timeout_ms
        return earliest_deadline(check_quorum_ms, None if is_alone else self.begin_quorum_epoch_deadline_ms)

    def _is_removed(self, replica: "Replica") -> bool:
        """Return whether this replica's removal from the voters is committed.

        The replica stays leader until then (KIP-853).
        """
        if replica.is_voter:
            return False
        offset = replica.voters.last_offset
        return offset is not None and offset < (self.high_watermark or 0)

    def update_voters_and_observers(self, voters: VoterSet) -> None:
        """Start tracking `voters`. Any replica that is no longer a voter becomes an observer."""
        before = self.voters
        self.voters = {}
        for voter in voters.voters():
            progress = self._progress_before(before, voter)
            progress.key = voter.key
            progress.endpoints = voter.endpoints
            self.voters[voter.key.node_id] = progress

        for progress in before.values():
            if progress not in self.voters.values():
                progress.endpoints = {}
                self.observers.setdefault(progress.key, progress)

    def progress_of(self, replica: ReplicaKey) -> ReplicaProgress:
        """Return a replica's progress, registering it as an observer if it is unknown."""
        voter = self.voters.get(replica.node_id)
        if voter is not None and voter.is_replica(replica):
            return voter
        return self.observers.setdefault(replica, ReplicaProgress(replica, {}))

    def is_voter(self, replica: ReplicaKey) -> bool:
        voter = self.voters.get(replica.node_id)
        return voter is not None and voter.is_replica(replica)

    def advance_high_watermark(self, own_end_offset: int) -> bool:
        """Recompute the high watermark, counting the leader's own log up to `own_end_offset`.

        Return whether the high watermark advanced. Records from older epochs are only committed along with a
        later record from this epoch (Raft §5.4.2).
        """
        if self.local.key.node_id in self.voters:
            self.voters[self.local.key.node_id].end_offset = own_end_offset

        ends = sorted((progress.end_offset or 0 for progress in self.voters.values()), reverse=True)
        committed = ends[len(ends) // 2]
        if committed <= self.start_offset or committed <= (self.high_watermark or 0):
            return False
        self.high_watermark = committed
        return True

    def update_check_quorum(self, replica: ReplicaKey, mono_ms: int) -> None:
        """Record a fetch, and extend the check-quorum deadline once a majority has fetched (KIP-595).

        The leader counts towards that majority if it is a voter.
        """
        assert replica.node_id != self.leader_id, "the leader does not fetch from itself"
        if self.is_voter(replica):
            self.fetched_voters.add(replica.node_id)

        majority = len(self.voters) // 2 + 1
        needed = majority - 1 if self.leader_id in self.voters else majority
        if len(self.fetched_voters) >= needed:
            self.fetched_voters.clear()
            self.check_quorum_deadline_ms = mono_ms + self.config.check_quorum_timeout_ms

    def voters_without_recent_fetch(self, mono_ms: int) -> list[ReplicaKey]:
        """Return the other voters that haven't fetched recently, and so may not know who the leader is."""
        limit_ms = self.config.begin_quorum_epoch_timeout_ms
        return [
            progress.key
            for node_id, progress in sorted(self.voters.items())
            if node_id != self.leader_id
            and (progress.last_fetch_ms is None or mono_ms - progress.last_fetch_ms >= limit_ms)
        ]

    def successors(self) -> list[ReplicaKey]:
        """Return the other voters, most up to date first."""
        others = [progress for node_id, progress in self.voters.items() if node_id != self.leader_id]
        others.sort(key=lambda progress: (-(progress.end_offset or 0), progress.key))
        return [progress.key for progress in others]

    def remove_inactive_observers(self, mono_ms: int) -> None:
        for key, progress in list(self.observers.items()):
            last_fetch_ms = progress.last_fetch_ms
            if key != self.local.key and (
                last_fetch_ms is None or mono_ms - last_fetch_ms >= OBSERVER_SESSION_MS
            ):
                del self.observers[key]

    def _progress_before(self, before: dict[int, ReplicaProgress], voter: Voter) -> ReplicaProgress:
        previous = before.get(voter.key.node_id)
        # A static voter has no directory id until the first voter set is written to the log, but it is still
        # the same replica.
        if previous is not None and (previous.is_replica(voter.key) or voter.is_replica(previous.key)):
            self.observers.pop(voter.key, None)
            return previous
        return self.observers.pop(voter.key, None) or ReplicaProgress(voter.key, voter.endpoints)
