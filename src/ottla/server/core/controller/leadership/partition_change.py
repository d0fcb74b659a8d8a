"""Builds every record that changes a partition's leader or ISR.

This is Kafka's `PartitionChangeBuilder`, with eligible leader replicas (KIP-966).
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from typing import TYPE_CHECKING

from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.server.core.controller.leadership.reassignment import Reassignment, Replicas
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.partitions import (
    NO_LEADER,
    NO_LEADER_CHANGE,
    LeaderRecoveryState,
    PartitionRegistration,
)
from ottla.server.core.metadata.record import MetadataRecord

if TYPE_CHECKING:
    from ottla.protocol.uuid import Uuid


class Election(Enum):
    """The strategy for choosing a leader."""

    ONLINE = auto()
    """Keep the current leader if possible. Otherwise elect any in-sync replica."""
    PREFERRED = auto()
    """Elect the preferred (first) replica if possible. Otherwise follow the ONLINE rule."""
    UNCLEAN = auto()
    """Follow the ONLINE rule if possible. Otherwise elect any live replica, which may lose records."""


class PartitionChangeBuilder:
    """Builds a partition change record. Set the attributes you want to change, then call `build` once."""

    def __init__(
        self,
        partition: PartitionRegistration,
        topic_id: Uuid,
        partition_id: int,
        *,
        acceptable: Callable[[int], bool],
        level: int,
        min_isr: int | None,
        default_directory: Callable[[int], Uuid],
    ) -> None:
        """Initialize the builder from the partition's current state.

        Args:
            partition: The current state.
            topic_id: The id of the partition's topic.
            partition_id: The partition index.
            acceptable: Returns whether a broker may lead. The broker must be active, and the replica's
                directory must be online.
            level: The metadata.version.
            min_isr: The number of in-sync replicas needed to commit, or None if ELR is disabled.
            default_directory: Returns the directory for a broker's new replica.
        """
        self.partition = partition
        self.topic_id = topic_id
        self.partition_id = partition_id
        self.election = Election.ONLINE
        self.isr = partition.isr
        self.replicas = partition.replicas
        self.removing = partition.removing_replicas
        self.adding = partition.adding_replicas
        self.recovery_state = partition.leader_recovery_state
        self.directories = dict(zip(partition.replicas, partition.directories, strict=True))
        self.unclean_shutdown: Replicas = ()
        self.lost_disk: Replicas = ()
        self._acceptable = acceptable
        self._default_directory = default_directory
        self._level = level
        self._min_isr = min_isr
        self._elr_enabled = min_isr is not None
        self._elr = partition.elr

    def build(self) -> MetadataRecord | None:
        """Return the change record, or None if nothing has changed."""
        record = PartitionChangeRecord(topic_id=self.topic_id, partition_id=self.partition_id)
        unchanged = PartitionChangeRecord(topic_id=self.topic_id, partition_id=self.partition_id)

        self._complete_reassignment()
        self._populate_elr()
        self._elect(record)
        self._bump_epoch_for_removed_replicas(record)
        self._set_elr(record)

        if record.isr is None and (self.isr or self._elr_enabled) and self.isr != self.partition.isr:
            record.isr = list(self.isr)
        self._bump_epoch_for_shrunk_isr(record)
        self._set_last_known_leader(record)
        self._set_assignment(record)
        if self.recovery_state != self.partition.leader_recovery_state:
            record.leader_recovery_state = self.recovery_state

        if record == unchanged:
            return None
        return MetadataRecord(record, metadata_version.partition_version(self._level))

    def _complete_reassignment(self) -> None:
        completed = Reassignment(self.replicas, self.removing, self.adding).completed(self.isr)
        if completed is not None:
            self.replicas, self.isr = completed
            self.removing = self.adding = ()

    def _populate_elr(self) -> None:
        """If the ISR shrinks below its minimum, add the removed replicas to the ELR.

        The high watermark doesn't advance while the ISR is below the minimum, so these replicas are
        guaranteed to hold every committed record.
        """
        if self._min_isr is None:
            return
        if len(self.isr) >= self._min_isr:
            self._elr = ()
            return

        # Only current replicas qualify, because a broker deletes its log once it stops being a replica.
        candidates = {*self._elr, *self.partition.isr}.intersection(self.replicas)
        self._elr = tuple(sorted(candidates - {*self.isr, *self.unclean_shutdown}))

    # Election

    def _elect(self, record: PartitionChangeRecord) -> None:
        leader, unclean = self._choose()
        if leader == self.partition.leader:
            return

        if leader in self._elr or self.partition.awaits_first_leader:
            self.isr = (leader,)
            self._elr = tuple(replica for replica in self._elr if replica != leader)

        record.leader = leader
        if unclean:
            # The new leader may lack committed records, so no other replica is in sync with it.
            record.isr = [leader]
            if self.partition.leader_recovery_state != LeaderRecoveryState.RECOVERING:
                record.leader_recovery_state = LeaderRecoveryState.RECOVERING

    def _choose(self) -> tuple[int, bool]:
        """Return the new leader, and whether the election is unclean."""
        first = self.replicas[:1] if self.election is Election.PREFERRED else ()
        for candidate in (*first, self.partition.leader, *self.replicas):
            if self._valid(candidate):
                return candidate, False

        if self._last_known_leader_can_lead():
            return self.partition.last_known_elr[0], True
        if self.election is Election.UNCLEAN:
            for candidate in self.replicas:
                if self._acceptable(candidate):
                    return candidate, True
        return NO_LEADER, False

    def _valid(self, replica: int) -> bool:
        in_sync = replica in self.isr or (not self.isr and replica in self._elr)
        return in_sync and self._acceptable(replica)

    def _last_known_leader_can_lead(self) -> bool:
        last = self.partition.last_known_elr
        return (
            self._elr_enabled
            and not self._elr
            and not self.isr
            and len(last) == 1
            and self._acceptable(last[0])
        )

    # Epochs

    def _bump_epoch_for_removed_replicas(self, record: PartitionChangeRecord) -> None:
        """Bump the leader epoch if a replica is being removed, by restating the leader in the record."""
        if record.leader == NO_LEADER_CHANGE and not set(self.partition.replicas) <= set(self.replicas):
            record.leader = self.partition.leader

    def _bump_epoch_for_shrunk_isr(self, record: PartitionChangeRecord) -> None:
        """Bump the leader epoch if the ISR shrinks, as brokers before 3.6 require (KAFKA-15021)."""
        if self._level >= metadata_version.NO_EPOCH_BUMP_ON_ISR_SHRINK or record.isr is None:
            return
        if record.leader == NO_LEADER_CHANGE and not set(self.partition.isr) <= set(record.isr):
            record.leader = self.partition.leader

    # Record fields

    def _set_elr(self, record: PartitionChangeRecord) -> None:
        unclean = record.isr is not None
        if unclean or not self._elr_enabled:
            self._elr = ()
        if self._elr != self.partition.elr:
            record.eligible_leader_replicas = list(self._elr)

    def _set_last_known_leader(self, record: PartitionChangeRecord) -> None:
        if not self._elr_enabled:
            return
        if record.leader == NO_LEADER and not self.partition.last_known_elr:
            record.last_known_elr = [self.partition.leader]
        elif record.leader >= 0 and self.partition.last_known_elr:
            record.last_known_elr = []
        elif self.lost_disk and self.lost_disk == self.partition.last_known_elr and len(self.replicas) > 1:
            # Forget the last known leader, whose disk is now empty. Kafka would elect that broker, and the
            # other replicas would then truncate their logs to match.
            record.last_known_elr = []

    def _set_assignment(self, record: PartitionChangeRecord) -> None:
        if self.replicas:
            if self._level >= metadata_version.DIRECTORY_ASSIGNMENT:
                directories = [self._directory(replica) for replica in self.replicas]
                if tuple(directories) != self.partition.directories:
                    record.directories = list(directories)
            if self.replicas != self.partition.replicas:
                record.replicas = list(self.replicas)

        if self.removing != self.partition.removing_replicas:
            record.removing_replicas = list(self.removing)
        if self.adding != self.partition.adding_replicas:
            record.adding_replicas = list(self.adding)

    def _directory(self, replica: int) -> Uuid:
        directory = self.directories.get(replica)
        return self._default_directory(replica) if directory is None else directory
