"""A benchmark case: a title and a function that measures one contender."""

from collections.abc import Callable
from dataclasses import dataclass

from bench.contenders import ApacheKafka, Contender
from bench.figures import Figures

BOTH = (Contender, ApacheKafka)

Measure = Callable[[Contender], Figures]


@dataclass(frozen=True)
class Case:
    """One row of the results. `on` lists the classes of contenders that support the case."""

    title: str
    measure: Measure
    on: tuple[type[Contender], ...] = BOTH
    once: bool = False
    """Measure only once, because the case takes long."""
    library: str | None = None
    """The title of its figures, if the case measures a library instead of the contender."""
    alone: bool = False
    """Remove the other contenders' nodes first. So the contenders take turns, with new nodes in each turn."""
    needs: str | None = None
    """The title of a program without which the case is skipped."""


def case(
    title: str, on: tuple[type[Contender], ...] = BOTH, *, once: bool = False
) -> Callable[[Measure], Case]:
    return lambda measure: Case(title, measure, on, once)
