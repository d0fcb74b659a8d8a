"""Plants bugs by replacing an attribute of the production code temporarily."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from typing import Any, NamedTuple

from ottla.server.runtime.partitions import partition
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.worlds import NODE, Run

Plant = AbstractContextManager[None]


class PlantedBug(NamedTuple):
    """A bug that the simulation must find."""

    name: str
    invariants: Sequence[Invariant]
    """The invariants that the bug violates. The checkers may detect any of them first."""
    seed: int
    """The first seed that finds the bug.

    After changes to the production code, a later seed may be the first.
    """
    plant: Callable[[], Plant]
    world: str = NODE
    """The kind of simulation that finds the bug."""

    def __str__(self) -> str:
        return self.name

    def first_find(self, tries: int) -> "Find | None":
        """Run up to `tries` seeds from `seed` on, until one of the invariants is violated."""
        for seed in range(self.seed, self.seed + tries):
            try:
                with self.plant():
                    Run(self.world, seed).outcome()
            except Violation as violation:
                if violation.invariant in self.invariants:
                    return Find(seed, str(violation))
        return None


class Find(NamedTuple):
    """A seed that finds the bug, and its violation."""

    seed: int
    violation: str


@contextmanager
def instead(owner: Any, name: str, replacement: Any) -> Iterator[None]:
    """Replace the attribute `owner.name` within the `with` block."""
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
