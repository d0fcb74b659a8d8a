"""Planted bugs that random histories rarely find, each with a directed history that exposes it."""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.controller import isr
from ottla.server.core.controller.brokers.registration import RegisterBroker
from ottla.server.core.controller.leadership.leadership import leader_and_isr_updates
from ottla.server.core.controller.leadership.partition_change import PartitionChangeBuilder
from ottla.server.core.controller.leadership.partition_search import in_isr, partitions_where
from tests.server.core.controller.cluster_history import World, move, run_history
from tests.server.core.controller.simulated_broker import Broker
from tests.support.seeded import PlantedBug

pytestmark = pytest.mark.integration

IN_SYNC = "replicas in sync have all acknowledged records"
_SEEDS = 20


def a_stale_incarnation_joins_the_isr(patch: pytest.MonkeyPatch) -> None:
    """KIP-903."""
    patch.setattr(
        isr, "_is_eligible", lambda context, _, member: context.image.brokers.is_active(member.broker_id)
    )


def _a_follower_comes_back_with_nothing(world: World) -> None:
    """A follower restarts without its log while the leader proposes to add it to the ISR."""
    world.schedule.run(3_000)
    for _ in range(6):
        follower = _followers(world)[0]
        follower.stop(clean=False)
        world.schedule.run(500)
        follower.start()
        world.schedule.run(world.random.randint(200, 700))
        _lose_all(follower)
        world.schedule.run(2_000)


def a_new_incarnation_stays_in_the_isr(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(RegisterBroker, "_clean_up", lambda self, context, existing: [])


def a_late_proposal_is_taken(patch: pytest.MonkeyPatch) -> None:
    stale = isr._find_stale_error

    def late_or_not(*args: Any) -> ErrorCode | None:
        refusal = stale(*args)
        return None if refusal is ErrorCode.INVALID_UPDATE_VERSION else refusal

    patch.setattr(isr, "_find_stale_error", late_or_not)


def _a_follower_stands_still_again_and_again(world: World) -> None:
    """A follower leaves the ISR and joins it again, as the same incarnation, while proposals are delayed."""
    for _ in range(12):
        follower = _followers(world)[0]
        follower.alive = False
        world.schedule.run(world.random.randint(400, 900))
        follower.alive = True
        follower.act()
        world.schedule.run(world.random.randint(100, 600))


def a_power_cut_is_taken_for_a_clean_stop(patch: pytest.MonkeyPatch) -> None:
    def clean(self: RegisterBroker, context: Any, existing: Any) -> Any:
        broker_id = self.request.broker_id
        keys = partitions_where(context.image, in_isr(broker_id))
        return leader_and_isr_updates(context, keys, remove=broker_id)

    patch.setattr(RegisterBroker, "_clean_up", clean)


def _the_last_but_one_loses_its_power(world: World) -> None:
    if world.elr:
        leader, (one, other) = _leader(world), _followers(world)
        one.stop(clean=False)
        world.schedule.run(1_000)
        _lose_all(other)
        world.schedule.run(300)
        leader.stop(clean=False)
        world.schedule.run(1_500)


def a_removed_replica_stays_eligible(patch: pytest.MonkeyPatch) -> None:
    def populate(self: PartitionChangeBuilder) -> None:
        if self._min_isr is not None:
            candidates = {*self._elr, *self.partition.isr} if len(self.isr) < self._min_isr else set()
            self._elr = tuple(sorted(candidates - {*self.isr, *self.unclean_shutdown}))

    patch.setattr(PartitionChangeBuilder, "_populate_elr", populate)


def _a_replica_is_removed_and_taken_back(world: World) -> None:
    """A replica is removed, deletes its log, and is added again while too few replicas are in sync."""
    if world.elr:
        world.schedule.run(2_000)
        moved, dead = _leader(world), _followers(world)
        (spare,) = (each for each in world.brokers.values() if each not in (moved, *dead))
        for broker in dead:
            broker.stop(clean=False)
            world.schedule.run(1_000)
        move(world, [spare.id, *(each.id for each in dead)])
        world.schedule.run(2_000)
        move(world, [moved.id, *(each.id for each in dead)])
        world.schedule.run(100)
        spare.stop(clean=False)
        world.schedule.run(1_500)


def _leader(world: World) -> Broker:
    assert world.partition is not None
    return world.brokers[world.partition.leader]


def _followers(world: World) -> list[Broker]:
    assert world.partition is not None
    return [world.brokers[each] for each in world.partition.replicas if each != world.partition.leader]


def _lose_all(broker: Broker) -> None:
    """Lose everything that is not on disk, and restart immediately."""
    broker.stop(clean=False)
    broker.log.clear()
    broker.start()


class Directed(NamedTuple):
    """A bug, and the history that shows it."""

    bug: PlantedBug
    live: Callable[[World], None]

    def __str__(self) -> str:
        return str(self.bug)


ALL = (
    Directed(PlantedBug(a_new_incarnation_stays_in_the_isr, IN_SYNC, 0), _the_last_but_one_loses_its_power),
    Directed(PlantedBug(a_stale_incarnation_joins_the_isr, IN_SYNC, 2), _a_follower_comes_back_with_nothing),
    Directed(PlantedBug(a_late_proposal_is_taken, IN_SYNC, 21), _a_follower_stands_still_again_and_again),
    Directed(
        PlantedBug(a_power_cut_is_taken_for_a_clean_stop, IN_SYNC, 1), _the_last_but_one_loses_its_power
    ),
    Directed(PlantedBug(a_removed_replica_stays_eligible, IN_SYNC, 1), _a_replica_is_removed_and_taken_back),
)


@pytest.mark.parametrize("directed", ALL, ids=str)
def test_a_planted_bug_is_found(directed: Directed) -> None:
    assert directed.bug.is_found(partial(run_history, live=directed.live))


@pytest.mark.parametrize("directed", ALL, ids=str)
@pytest.mark.slow
def test_the_history_passes_without_the_bug(directed: Directed) -> None:
    for seed in range(_SEEDS):
        run_history(seed, directed.live)
