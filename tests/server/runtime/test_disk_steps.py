"""Computations that run in steps share the event loop with other work."""

import asyncio

from ottla.server.core.log.disk_waits import PAUSE, DiskSteps
from ottla.server.runtime.loop.disk_steps import complete_all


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
