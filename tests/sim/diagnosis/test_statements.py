"""Tests that `ottla status` never makes a false statement, and exits with 0 only while clients can work."""

import asyncio
from collections.abc import Callable, Iterator
from functools import partial
from itertools import product
from typing import Any

import pytest

from ottla.overview.explanations import questions
from ottla.overview.explanations.replica_facts import ReplicaFacts, fetch_replica_facts
from ottla.sim.loop import current_host
from ottla.sim.machine import SimMachine
from tests.sim.availability.busy_cluster import PROMISE_S, BusyCluster
from tests.sim.availability.case import Case
from tests.sim.availability.cases import CASES
from tests.sim.diagnosis.connection_failures import CONNECTION_CASES
from tests.sim.diagnosis.judge import judge
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration
_IN_EACH_RUN = {
    "no_failure",
    "01-a_leaders_disk_hangs",
    "04-the_disks_of_all_brokers_hang",
    "07-no_other_broker_reaches_a_leader-combined",
    "cut_power-1_brokers-2_controllers",
}


async def _lose(
    cluster: BusyCluster, *, how: Callable[[SimMachine], object], brokers: int, controllers: int
) -> None:
    """Lose the first brokers, and controllers beginning with the active one."""
    active = cluster.active_controller
    voters = sorted(cluster.controllers, key=lambda machine: machine is not active)
    for machine in (*cluster.brokers[:brokers], *voters[:controllers]):
        how(machine)
    await asyncio.sleep(PROMISE_S + 1)


def _cases() -> Iterator[tuple[str, Case]]:
    yield "no_failure", Case(0, lambda _: asyncio.sleep(1), settings={"log.flush.interval.messages": "1000"})
    yield from ((str(case), case) for case in (*CASES, *CONNECTION_CASES))
    for how, brokers, controllers in product((SimMachine.kill, SimMachine.cut_power), range(4), range(4)):
        story = partial(_lose, how=how, brokers=brokers, controllers=controllers)
        name = f"{how.__name__}-{brokers}_brokers-{controllers}_controllers"
        if brokers or controllers:
            yield name, Case(0, story)
        if bool(brokers) != bool(controllers):
            yield f"{name}-combined", Case(0, story, is_combined=True)


@pytest.mark.parametrize(
    ("case", "seed"),
    [
        pytest.param(
            case,
            seed,
            id=f"{name}-seed{seed}",
            marks=() if name in _IN_EACH_RUN and seed == 1 else pytest.mark.slow,
        )
        for seed in range(1, EFFORT + 1)
        for name, case in _cases()
    ],
)
def test_the_diagnosis_contains_no_false_statements(case: Case, seed: int) -> None:
    judge(case, seed)


def test_the_diagnosis_stays_accurate_if_the_last_broker_dies_midway(monkeypatch: pytest.MonkeyPatch) -> None:
    async def story(cluster: BusyCluster) -> None:
        async def kill_and_fetch(*arguments: Any) -> ReplicaFacts:
            if current_host() == "inside":
                cluster.leader.kill()
            return await fetch_replica_facts(*arguments)

        for follower in cluster.followers:
            follower.kill()
        await asyncio.sleep(1)
        monkeypatch.setattr(questions, "fetch_replica_facts", kill_and_fetch)

    judge(Case(0, story), seed=1)
