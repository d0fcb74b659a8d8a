"""A benchmark case: a title and a function that measures one contender."""

from collections.abc import Callable
from dataclasses import dataclass

from bench.harness.contenders import ApacheKafka, Contender, FromSource
from bench.harness.figures import Figures

BOTH = (Contender, ApacheKafka)
EVERY_BUILD = (Contender, FromSource, ApacheKafka)
"""The contenders of the cases that show what the wide build gains."""

Measure = Callable[[Contender], Figures]


@dataclass(frozen=True)
class Case:
    """One row of the results. `on` lists the contender classes that support the case."""

    title: str
    measure: Measure
    on: tuple[type[Contender], ...] = BOTH
    once: bool = False
    """Whether to skip repetitions, because the case is slow."""
    library: str | None = None
    """The library's title, if the case measures a client library instead of the contender."""
    alone: bool = False
    """Whether to remove the other contenders' nodes first, so that each contender's turn starts with new
    nodes."""
    needs: str | None = None
    """The title of a required program. The case is skipped if the program isn't installed."""


def case(
    title: str, on: tuple[type[Contender], ...] = BOTH, *, once: bool = False
) -> Callable[[Measure], Case]:
    return lambda measure: Case(title, measure, on, once)
