"""Tests that controllers with empty disks never vote a static quorum's committed metadata away."""

import asyncio
from collections.abc import Sequence

import pytest

from ottla.client.core.admin.topics import create_topic
from ottla.server.core.raft.empty_voter import EmptyVoter
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.runtime.quorum.metadata_log import MetadataLog
from ottla.sim.cluster.members import Members, create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.small_cluster import SmallCluster, in_a_cluster
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

seeds = pytest.mark.parametrize(
    "seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 3 * EFFORT + 1))]
)

_METADATA = "/data/__cluster_metadata-0"
_ONE_BATCH_PER_FETCH = {"controller.quorum.fetch.max.bytes": "1"}


def _replica(machine: SimMachine) -> Replica | None:
    quorum = machine.node.replica if machine.node is not None else None
    return quorum.driver.core.replica if quorum is not None else None


def _leaders(machines: Sequence[SimMachine]) -> list[SimMachine]:
    return [
        machine
        for machine in machines
        if (replica := _replica(machine)) and isinstance(replica.state, Leader)
    ]


def _has_payments(machine: SimMachine) -> bool:
    return any(b"payments" in content for content in machine.disk.contents(_METADATA).values())


def _reformat(members: Members, machine: SimMachine) -> None:
    machine.disk.wipe()
    machine.format(members.cluster_id, standalone=False)


async def _start(*machines: SimMachine) -> None:
    await asyncio.gather(*(machine.start() for machine in machines))


async def _commit_without_one_controller(cluster: SmallCluster) -> tuple[SimMachine, SimMachine, SimMachine]:
    """Create `payments`, and leave only the leader running. Return it, its follower, and the third voter."""
    (leader,) = _leaders(cluster.members.controllers)
    follower, lagging = (machine for machine in cluster.members.controllers if machine is not leader)
    lagging.kill()
    await cluster.client.call(create_topic("payments", 1, 3))
    for machine in (follower, *cluster.members.brokers):
        machine.kill()
    return leader, follower, lagging


async def _assert_that_payments_survived(cluster: SmallCluster) -> None:
    await asyncio.sleep(10)
    controllers = cluster.members.controllers
    assert not any(machine.halted for machine in controllers), "a controller halted"
    assert all(_has_payments(machine) for machine in controllers), "the topic vanished"
    assert len(_leaders(controllers)) == 1


async def _reformat_one_while_another_is_down(cluster: SmallCluster, *, was_leader: bool = False) -> None:
    leader, follower, lagging = await _commit_without_one_controller(cluster)
    leader.kill()
    empty, intact = (leader, follower) if was_leader else (follower, leader)
    _reformat(cluster.members, empty)

    await _start(empty, lagging)
    await asyncio.sleep(30)
    await intact.start()

    await _assert_that_payments_survived(cluster)


@seeds
@pytest.mark.parametrize("was_leader", [False, True])
def test_a_reformatted_controller_waits_for_the_one_with_the_latest_metadata(
    seed: int, was_leader: bool, caplog: pytest.LogCaptureFixture
) -> None:
    in_a_cluster(
        lambda cluster: _reformat_one_while_another_is_down(cluster, was_leader=was_leader),
        controllers=3,
        seed=seed,
    )
    assert "Start all the other controllers" in caplog.text


def test_the_topic_vanishes_if_an_empty_voter_supports_any_log(monkeypatch: pytest.MonkeyPatch) -> None:
    """This planted bug proves that the scenario can detect the loss."""
    monkeypatch.setattr(EmptyVoter, "may_support", lambda *_: True)
    with pytest.raises(AssertionError, match="the topic vanished"):
        in_a_cluster(_reformat_one_while_another_is_down, controllers=3)


@seeds
@pytest.mark.parametrize("late_s", [0, 8])
def test_two_reformatted_controllers_do_not_erase_the_third(seed: int, late_s: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        intact, *empty = await _commit_without_one_controller(cluster)
        intact.kill()
        for machine in empty:
            _reformat(cluster.members, machine)

        await _start(*empty)
        await asyncio.sleep(late_s)
        assert not _leaders(empty)
        await intact.start()

        await _assert_that_payments_survived(cluster)

    in_a_cluster(check, controllers=3, seed=seed)


async def _cut_power_while_catching_up(cluster: SmallCluster) -> None:
    leader, empty, lagging = await _commit_without_one_controller(cluster)
    _reformat(cluster.members, empty)
    await empty.start()
    async with asyncio.timeout(3):
        while not (replica := _replica(empty)) or replica.log.synced_offset <= 1:
            await asyncio.sleep(0.001)
    empty.cut_power()
    leader.kill()
    assert not _has_payments(empty)

    await _start(empty, lagging)
    await asyncio.sleep(30)
    await leader.start()

    await _assert_that_payments_survived(cluster)


@seeds
def test_a_controller_that_lost_power_while_catching_up_still_waits(seed: int) -> None:
    in_a_cluster(_cut_power_while_catching_up, _ONE_BATCH_PER_FETCH, controllers=3, seed=seed)


def test_the_topic_vanishes_if_a_restart_ends_the_caution(monkeypatch: pytest.MonkeyPatch) -> None:
    """This planted bug proves that the scenario interrupts the controller before it has caught up."""
    monkeypatch.setattr(MetadataLog, "read_catching_up", lambda _: False)
    with pytest.raises(AssertionError, match="the topic vanished"):
        in_a_cluster(_cut_power_while_catching_up, _ONE_BATCH_PER_FETCH, controllers=3)


@seeds
def test_a_replaced_controller_that_has_caught_up_takes_part_in_a_failover(seed: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        controllers = cluster.members.controllers
        (leader,) = _leaders(controllers)
        replaced = next(machine for machine in controllers if machine is not leader)
        replaced.kill()
        _reformat(cluster.members, replaced)
        await replaced.start()
        await asyncio.sleep(2)

        replaced.cut_power()
        leader.kill()
        await replaced.start()
        await asyncio.sleep(6)
        assert _leaders(controllers)

    in_a_cluster(check, controllers=3, seed=seed)


def _seconds_until_the_first_leader(seed: int, starts_s: Sequence[float]) -> float:
    """Start some of three new controllers at the given times."""
    world = SimWorld(seed)
    controllers = create_cluster(world, 3, 0, {}).controllers

    async def start(machine: SimMachine, at_s: float) -> None:
        await asyncio.sleep(at_s)
        await machine.start()

    async def live() -> None:
        await asyncio.gather(*map(start, controllers, starts_s))
        while not _leaders(controllers) and world.loop.time() < 60:
            await asyncio.sleep(0.01)
        for machine in controllers[: len(starts_s)]:
            machine.kill()

    world.run(live())
    return world.loop.time()


@seeds
def test_a_new_quorum_elects_a_leader_at_its_first_election_timeout(seed: int) -> None:
    assert _seconds_until_the_first_leader(seed, [0, 0.2, 0.4]) < 2.5


@seeds
def test_a_new_quorum_with_one_controller_missing_elects_a_leader_after_ten_seconds(seed: int) -> None:
    assert 10 <= _seconds_until_the_first_leader(seed, [0, 0]) < 13
