"""Simulation of one random program, which runs once for each point at which it can be interrupted."""

import asyncio
from collections import Counter
from typing import Final

from ottla.client.admin import Admin
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.loop import current_host
from ottla.sim.world import SimWorld
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.programs.consuming import ConsumingProgram
from tests.sim.scenarios.programs.copying import CopyingProgram
from tests.sim.scenarios.programs.interrupter import Interrupter
from tests.sim.scenarios.programs.producing import ProducingProgram
from tests.sim.scenarios.programs.program import SETTINGS, Program
from tests.sim.scenarios.programs.sharing import SharingProgram
from tests.sim.scenarios.programs.transacting import TransactingProgram
from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.single_node import HOST, single_node

_PROGRAMS: Final[tuple[type[Program], ...]] = (
    SharingProgram,
    ProducingProgram,
    TransactingProgram,
    ConsumingProgram,
    CopyingProgram,
)
"""The kinds of program. The seed modulo 5 selects the kind."""
_NODE_SETTINGS: Final = {
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "group.min.session.timeout.ms": "1000",
    "group.share.min.record.lock.duration.ms": "10000",
    "group.share.record.lock.duration.ms": "15000",
    "group.share.delivery.count.limit": "10",
} | {
    f"group.{kind}.{key}": value
    for kind in ("consumer", "share")
    for key, value in {
        "min.session.timeout.ms": "1000",
        "session.timeout.ms": "2000",
        "min.heartbeat.interval.ms": "200",
        "heartbeat.interval.ms": "400",
        "assignment.interval.ms": "0",
    }.items()
}


class ProgramRun:
    """Runs a program without an interruption, and then with one at each point, in random order.

    The node has no faults. The sweep ends early when `options.seconds` of virtual time have passed.
    """

    def __init__(self, seed: int, options: Options) -> None:
        self._world = SimWorld(seed)
        self._seconds = options.seconds
        self._machine = single_node(self._world, _NODE_SETTINGS)
        self._interruptions = Counter[str]()
        self._step_count = 0

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        world.network.mean_latency_s = world.random.choice([0.0005, 0.005])
        with failures_as_violations():
            trace = world.run(self._sweep())
        return Outcome(
            world.seed, world.loop.time(), self._step_count, self._interruptions, world.trace.events, trace
        )

    async def _sweep(self) -> None:
        await self._machine.start()
        await self._run_program("first", None)  # it also waits until the coordinators exist
        point_count = await self._run_program("whole", None)
        end_s = self._world.loop.time() + self._seconds
        for point in self._world.random.sample(range(point_count), point_count):
            if self._world.loop.time() < end_s:
                await self._run_program(f"point-{point}", point)
        await self._machine.stop()

    async def _run_program(self, name: str, point: int | None) -> int:
        """Run the program with its own topic and group, and return the number of interruption points."""
        seed = self._world.seed
        interrupter = Interrupter(self._world.random, point)
        admin = Admin(**SETTINGS)
        program = _PROGRAMS[seed % len(_PROGRAMS)](name, seed, interrupter, admin)
        try:
            with failures_as_violations():
                async with admin:
                    await program.run()
                await self._check_nothing_is_left()
        except Violation as violation:
            steps = ", ".join(program.steps_run)
            context = f"{name}, {interrupter.interruption or 'no interruption'}, steps: {steps}"
            raise Violation(violation.invariant, f"{violation.observation} [{context}]") from violation
        self._step_count += len(program.steps_run)
        if interrupter.interruption is not None:
            self._interruptions[interrupter.interruption] += 1
        return interrupter.point_count

    async def _check_nothing_is_left(self) -> None:
        await asyncio.sleep(0.1)
        if self._world.uncaught_errors:
            raise Violation(Invariant.NO_UNEXPECTED_ERRORS, f"uncaught: {self._world.uncaught_errors[0]}")
        for task in asyncio.all_tasks():
            for frame in task.get_stack(limit=1):
                if frame.f_globals["__name__"].startswith("ottla.client."):
                    text = f"a closed client still runs {frame.f_code.co_qualname}"
                    raise Violation(Invariant.CLEAN_CLOSE, text)
        if self._world.network.connections(current_host(), HOST):
            raise Violation(Invariant.CLEAN_CLOSE, "a closed client still has a connection")
