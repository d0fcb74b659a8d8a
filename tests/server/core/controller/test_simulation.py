"""In random cluster histories with faults, acknowledged writes survive and the cluster recovers."""

import pytest

from ottla.server.core.controller import isr
from ottla.server.core.controller.brokers import heartbeats
from ottla.server.core.controller.brokers.registration_change import registration_change
from ottla.server.core.controller.leadership.partition_change import Election, PartitionChangeBuilder
from ottla.server.core.controller.leadership.reassignment import Reassignment, Replicas, without
from ottla.server.core.controller.topics import reassignments
from tests.server.core.controller.cluster_history import run_history
from tests.support.seeded import EFFORT, PlantedBug, blocks


@pytest.mark.parametrize("block", blocks(2, quick=1))
def test_random_histories_keep_the_invariants(block: int) -> None:
    for seed in range(block * 30, block * 30 + 30):
        run_history(seed)


@pytest.mark.slow
@pytest.mark.parametrize("block", range(4 * EFFORT))
def test_hundreds_of_random_histories_keep_the_invariants(block: int) -> None:
    for seed in range(10_000 + block * 100, 10_100 + block * 100):
        run_history(seed)


def any_living_replica_may_lead(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(PartitionChangeBuilder, "_valid", lambda self, replica: self._acceptable(replica))


def the_preferred_replica_leads_out_of_sync(patch: pytest.MonkeyPatch) -> None:
    choose = PartitionChangeBuilder._choose

    def first(self: PartitionChangeBuilder) -> tuple[int, bool]:
        preferred = self.replicas[0]
        if self.election is Election.PREFERRED and self._acceptable(preferred):
            self.isr = tuple({*self.isr, preferred})
            return preferred, False
        return choose(self)

    patch.setattr(PartitionChangeBuilder, "_choose", first)


def a_silent_broker_is_fenced_but_leads_on(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(heartbeats, "_fence", lambda context, broker: [registration_change(broker, fenced=True)])


def a_new_move_keeps_the_lists_of_the_old_one(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(reassignments, "without", lambda replicas, gone: replicas)


def a_deposed_leader_is_believed(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(isr, "_find_stale_error", lambda sender, partition, proposal: None)


def a_move_ends_before_the_new_replicas_are_in_sync(patch: pytest.MonkeyPatch) -> None:
    def completed(self: Reassignment, isr: Replicas) -> tuple[Replicas, Replicas] | None:
        if not self.removing and not self.adding:
            return None
        left = without(self.replicas, self.removing)
        return (left, without(isr, self.removing) or left[:1]) if left else None

    patch.setattr(Reassignment, "completed", completed)


IN_SYNC = "replicas in sync have all acknowledged records"
BUGS = (
    PlantedBug(a_deposed_leader_is_believed, IN_SYNC, 13),
    PlantedBug(a_move_ends_before_the_new_replicas_are_in_sync, IN_SYNC, 2),
    PlantedBug(any_living_replica_may_lead, "the leader is in the ISR", 0),
    PlantedBug(the_preferred_replica_leads_out_of_sync, IN_SYNC, 0),
    PlantedBug(a_silent_broker_is_fenced_but_leads_on, "the leader is not fenced or shutting down", 0),
    PlantedBug(a_new_move_keeps_the_lists_of_the_old_one, "every reassignment completes", 2),
)


@pytest.mark.integration
@pytest.mark.parametrize("bug", BUGS, ids=str)
def test_a_planted_bug_is_found(bug: PlantedBug) -> None:
    assert bug.is_found(run_history)


@pytest.mark.parametrize("seed", sorted({bug.seed for bug in BUGS}))
def test_the_same_seed_passes_without_the_bug(seed: int) -> None:
    run_history(seed)
