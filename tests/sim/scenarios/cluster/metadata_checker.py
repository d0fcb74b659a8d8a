"""Checks election safety, leader completeness and consistency of the metadata log."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.server.core.metadata.snapshot import records_of
from ottla.server.core.raft.replica import State
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.node.roles.quorum_replica import QuorumReplica
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine


class _RunningReplica(NamedTuple):
    """A running node's replica of the metadata log. `life` counts the restarts of its machine."""

    host: str
    life: int
    replica: QuorumReplica


class MetadataChecker:
    """Compares the metadata logs of all nodes with everything that was ever committed."""

    def __init__(self) -> None:
        self._leaders: dict[int, str] = {}
        self._votes: dict[tuple[str, int], int] = {}
        """The id of the candidate that each voter has voted for, by the voter's host and the epoch."""
        self._committed: dict[int, tuple[int, bytes]] = {}
        """End offset and bytes of each committed batch, by base offset."""
        self._newest_epoch = 0
        self.end = 0
        """The highest high watermark that was seen."""
        self._checked: dict[tuple[str, int], int] = {}
        """Offset up to which each replica was compared, by host and restart count."""

    @property
    def leaders(self) -> int:
        """Number of epochs that had a leader."""
        return len(self._leaders)

    def check(self, machines: Sequence[SimMachine]) -> None:
        """Check all replicas. Raises Violation."""
        running = [
            _RunningReplica(machine.host, machine.disk.life, machine.node.replica)
            for machine in machines
            if machine.node is not None and machine.node.replica is not None
            if not machine.node.replica.driver.is_waiting  # its decisions are neither on disk nor sent yet
        ]
        for node in running:
            self._compare(node, node.replica.driver.core.high_watermark or 0)
        newest = self._newest_epoch = max(
            [self._newest_epoch, *(node.replica.driver.core.epoch for node in running)]
        )
        for node in running:
            core = node.replica.driver.core
            self._note_vote(node.host, core.replica.state)
            if isinstance(core.replica.state, Leader):
                self._note_leader(node.host, core.epoch)
                if core.epoch == newest:
                    self._check_complete(node)

    def _note_vote(self, host: str, state: State) -> None:
        """Check that a voter votes for one candidate per epoch, and remembers its vote after a restart."""
        if isinstance(state, Leader | Resigned):
            return
        vote = None if state.voted_key is None else state.voted_key.node_id
        known = self._votes.get((host, state.epoch), vote)
        if known != vote:
            raise Violation(
                Invariant.ELECTION_SAFETY,
                f"{host} voted for {known} in epoch {state.epoch}, and now for {vote}",
            )
        if vote is not None:
            self._votes[host, state.epoch] = vote

    def _note_leader(self, host: str, epoch: int) -> None:
        leader = self._leaders.setdefault(epoch, host)
        if leader != host:
            raise Violation(
                Invariant.ELECTION_SAFETY, f"{leader} and {host} lead the quorum in epoch {epoch}"
            )

    def _check_complete(self, leader: _RunningReplica) -> None:
        end = leader.replica.driver.core.log_end_offset
        if end < self.end:
            raise Violation(
                Invariant.LEADER_COMPLETENESS,
                f"{leader.host} leads the quorum with log end offset {end}, but {self.end} is committed",
            )
        self._compare(leader, self.end)

    def _compare(self, running: _RunningReplica, end: int) -> None:
        """Compare the replica's batches below `end` with the committed ones."""
        log = running.replica.driver.log
        key = (running.host, running.life)
        start = max(self._checked.get(key, 0), log.start_offset)
        for batch in log.batches(start, end):
            data = batch.end_offset, bytes(batch.data)
            if self._committed.setdefault(batch.base_offset, data) != data:
                raise Violation(
                    Invariant.METADATA_CONSISTENCY,
                    f"{running.host} has a different batch at offset {batch.base_offset} of the metadata log",
                )
            self._checked[key] = batch.end_offset
        self.end = max(self.end, end)


def check_images(machines: Sequence[SimMachine]) -> None:
    """Check that all nodes have the same metadata image, whether they loaded a snapshot or not."""
    first, *others = [
        (machine.host, list(records_of(_replica(machine).metadata.image))) for machine in machines
    ]
    for host, records in others:
        if records != first[1]:
            raise Violation(
                Invariant.METADATA_CONSISTENCY,
                f"{host} and {first[0]} have replayed the same log, but their metadata differ",
            )


def _replica(machine: SimMachine) -> QuorumReplica:
    replica = machine.running.replica
    assert replica is not None, "it is started"
    return replica
