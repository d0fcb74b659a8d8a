"""Where Ottla stands beside its peers, in each kind of work."""

from collections.abc import Iterable

from bench.results import Row, main_figures
from bench.sections import WORKS

NOISE = 1.1
"""Smaller differences change their direction from run to run."""


def standings(rows: Iterable[Row]) -> list[Row]:
    """Return one row for each kind of work that has a ratio: the main figure in which Ottla does worst.

    The best kind of work is first.
    """
    compared = [row for row in main_figures(rows) if row.cost is not None]
    by_work = ([row for row in compared if row.case in titles] for titles in WORKS)
    return sorted((max(figures, key=_cost) for figures in by_work if figures), key=_cost)


def _cost(row: Row) -> float:
    assert row.cost is not None, "the row has a peer"
    return row.cost
