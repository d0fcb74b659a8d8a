"""Planted bugs in `controller` and `metadata` that appear only when brokers fail and return."""

from typing import Any

from ottla.server.core.controller.brokers.registration import RegisterBroker
from ottla.server.core.controller.leadership.partition_change import PartitionChangeBuilder
from ottla.server.core.metadata import topics
from ottla.server.core.metadata.features import FeaturesImage
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.metadata.partitions import merged
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import CLUSTER, DISKS


def _any_running_replica_may_become_leader() -> Plant:
    return instead(PartitionChangeBuilder, "_valid", lambda self, replica: self._acceptable(replica))


def _eligible_leader_replicas_are_off() -> Plant:
    return instead(FeaturesImage, "elr_enabled", False)


def _every_stop_counts_as_clean() -> Plant:
    clean_up = RegisterBroker._clean_up

    def as_clean(self: RegisterBroker, context: Any, existing: Any) -> Any:
        known = existing and existing._replace(epoch=self.request.previous_broker_epoch)
        return clean_up(self, context, known)

    return instead(RegisterBroker, "_clean_up", as_clean)


def _a_new_leader_keeps_the_old_epoch() -> Plant:
    def merge(partition: Any, change: Any) -> Any:
        return merged(partition, change)._replace(leader_epoch=partition.leader_epoch)

    return instead(topics, "merged", merge)


def _the_last_record_of_a_snapshot_is_not_loaded() -> Plant:
    load = MetadataLoader.load_snapshot

    def most(self: Any, messages: Any, provenance: Any) -> Any:
        return load(self, messages[:-1], provenance)

    return instead(MetadataLoader, "load_snapshot", most)


BUGS = (
    PlantedBug(
        "any running replica may become leader",
        [Invariant.LEADER_COMPLETENESS, Invariant.LIVENESS],
        _any_running_replica_may_become_leader,
        CLUSTER,
    ),
    PlantedBug(
        "eligible leader replicas are off",
        [Invariant.LEADER_COMPLETENESS],
        _eligible_leader_replicas_are_off,
        DISKS,
    ),
    PlantedBug(
        "every stop counts as clean",
        [Invariant.LEADER_COMPLETENESS],
        _every_stop_counts_as_clean,
        DISKS,
    ),
    PlantedBug(
        "a new leader keeps the old epoch",
        [Invariant.ELECTION_SAFETY],
        _a_new_leader_keeps_the_old_epoch,
        CLUSTER,
    ),
    PlantedBug(
        "the last record of a snapshot is not loaded",
        [Invariant.METADATA_CONSISTENCY],
        _the_last_record_of_a_snapshot_is_not_loaded,
        CLUSTER,
    ),
)
