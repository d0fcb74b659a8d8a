"""Tests that a simulated world leaves nothing behind and never hides an exception."""

from asyncio import create_task, sleep, to_thread
from contextlib import closing

import pytest

from ottla.client.runtime.ports import PORTS, current_ports
from ottla.server.runtime.loop.disk_steps import end_of
from ottla.server.runtime.loop.step_queue import StepQueue
from ottla.sim.invariants import Violation
from ottla.sim.loop import SimLoop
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


def test_only_the_steps_of_a_slow_host_take_virtual_time() -> None:
    loop = SimLoop()
    loop.slow_steps["slow"] = lambda: 1.0

    async def time_two_steps() -> float:
        began = loop.time()
        await sleep(0)
        await end_of(StepQueue().pause())
        await create_task(to_thread(int))  # waiting for another task isn't a step
        return loop.time() - began

    with closing(loop):
        times = [loop.run_until_complete(loop.on(host, time_two_steps())) for host in ("fast", "slow")]

    assert times == [0, 2]
