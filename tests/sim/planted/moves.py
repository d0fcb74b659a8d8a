"""Planted bugs in the commands that move replicas."""

from collections.abc import Sequence

from ottla.operations.mover import throttle
from ottla.operations.mover.mover import Mover
from ottla.operations.planner.layout import Goal, Move
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import GROWTH


def _new_topics_are_overlooked() -> Plant:
    async def execute_plan(self: Mover, goal: Goal, moves: Sequence[Move]) -> None:
        await self._move(moves)
        for broker in goal.leaving:
            await self._unregister(broker)
        await self._throttle.remove()

    return instead(Mover, "execute_plan", execute_plan)


def _every_rate_is_permanent() -> Plant:
    return instead(throttle, "_is_permanent", bool)


BUGS = (
    PlantedBug(
        "a decommission overlooks new topics", [Invariant.COMPLETE_MOVES], _new_topics_are_overlooked, GROWTH
    ),
    PlantedBug(
        "a command does not recognize its own throttle",
        [Invariant.COMPLETE_MOVES],
        _every_rate_is_permanent,
        GROWTH,
    ),
)
