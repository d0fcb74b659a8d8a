"""Plants bugs by temporarily replacing an attribute in the production code."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from typing import Any, NamedTuple

from ottla.server.runtime.partitions import partition
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.worlds import NODE, Run
from tests.support.wide_build import check_patch

Plant = AbstractContextManager[None]


class PlantedBug(NamedTuple):
    """A bug that the simulation must find."""

    name: str
    invariants: Sequence[Invariant]
    """The invariants that the bug violates. The checkers may detect any of them first."""
    plant: Callable[[], Plant]
    world: str = NODE
    """The kind of simulation that finds the bug."""
    scenario: Callable[[], Plant] = nullcontext
    """A harmless change of the simulation that makes the bug likely (`scenarios.py`)."""

    def __str__(self) -> str:
        return self.name

    def violation(self, seed: int) -> Violation | None:
        """Simulate one seed with the bug, and return the violation of any invariant."""
        with self.scenario(), self.plant():
            return Run(self.world, seed).violation()

    def explains(self, violation: Violation | None) -> bool:
        return violation is not None and violation.invariant in self.invariants


@contextmanager
def instead(owner: Any, name: str, replacement: Any) -> Iterator[None]:
    """Replace the attribute `owner.name` within the `with` block."""
    check_patch(owner)
    original = vars(owner)[name]
    setattr(owner, name, replacement)
    try:
        yield
    finally:
        setattr(owner, name, original)


def unannounced(owner: Any, name: str) -> Plant:
    """Do not wake the fetches of followers when the method `owner.name` appends records.

    This is harmless, but followers get the records up to half a second later. So the leader often dies first.
    """
    method = vars(owner)[name]

    def append(*given: Any) -> Any:
        with instead(partition, "_call", lambda watchers: None):
            return method(*given)

    return instead(owner, name, append)


@contextmanager
def all_of(*plants: Plant) -> Iterator[None]:
    """Plant several changes together, because one alone has no effect, or only rarely."""
    with ExitStack() as stack:
        for plant in plants:
            stack.enter_context(plant)
        yield
