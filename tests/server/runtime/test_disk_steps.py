"""Tests that stepwise computations share the event loop with other work."""

import asyncio

import pytest

from ottla.server.core.log.files.disk_waits import PAUSE, DiskSteps
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.disk_steps import complete_all
from ottla.server.runtime.loop.fair_share import FairShare


def test_other_work_runs_between_the_steps_of_concurrent_computations() -> None:
    events: list[str] = []

    def compute(name: str) -> DiskSteps[None]:
        for step in range(2):
            if step:
                yield PAUSE
            events.append(name)
            asyncio.get_running_loop().call_soon(events.append, "other")

    asyncio.run(complete_all(map(compute, "ab")))

    assert events == ["a", "other", "b", "other"] * 2


@pytest.mark.parametrize(("other_work_ms", "steps_per_iteration"), [(1, 1), (8, 3), (500, 4)])
def test_a_computation_gets_about_as_much_time_as_other_work_up_to_a_limit(
    other_work_ms: int, steps_per_iteration: int
) -> None:
    step_ms = 3
    steps_by_iteration = [0]

    def mono_s() -> float:
        return (step_ms * sum(steps_by_iteration) + other_work_ms * len(steps_by_iteration)) / 1000

    def compute() -> DiskSteps[None]:
        for _ in range(20):
            if not steps_by_iteration[-1]:
                asyncio.get_running_loop().call_soon(steps_by_iteration.append, 0)
            steps_by_iteration[-1] += 1
            yield PAUSE

    asyncio.run(complete_all([compute()], FairShare(Clock(mono_s))))

    assert max(steps_by_iteration) == steps_per_iteration
