"""Tests that a simulated world leaves nothing behind and never hides an exception."""

from asyncio import create_task, sleep

import pytest

from ottla.client.runtime.ports import PORTS, current_ports
from ottla.sim.invariants import Violation
from ottla.sim.world import SimWorld


def test_clients_read_the_real_clock_after_a_simulation() -> None:
    SimWorld(seed=1).run(sleep(1))
    assert PORTS.get(None) is None


async def _fail() -> None:
    raise ValueError("planted")


@pytest.mark.parametrize("is_referenced", [False, True])
def test_an_unretrieved_task_exception_fails_the_run(*, is_referenced: bool) -> None:
    tasks = []

    async def live() -> None:
        tasks.append(create_task(_fail()))
        await sleep(1)
        if not is_referenced:
            tasks.clear()

    with pytest.raises(Violation, match="planted"):
        SimWorld(seed=1).run(live())


def test_an_exception_that_is_retrieved_late_does_not_fail_the_run() -> None:
    async def live() -> None:
        task = create_task(_fail())
        await sleep(1)
        assert task.exception()

    SimWorld(seed=1).run(live())


def test_a_client_on_any_host_uses_the_simulated_clock_and_random_numbers() -> None:
    world = SimWorld(1)

    async def check() -> None:
        assert current_ports() == (world.entropy, world.wall_s)

    world.run(world.loop.on("laptop", check()))
