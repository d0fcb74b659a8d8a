"""Ranks Ottla against its peers for each workload."""

from collections.abc import Iterable

from bench.harness.results import Row, main_figures
from bench.sections import WORKS

NOISE = 1.1
"""Smaller ratios are noise: they can favour either side from one run to the next."""


def standings(rows: Iterable[Row]) -> list[Row]:
    """Return one row for each workload that has a ratio: the main figure where Ottla does worst.

    The rows are sorted from best to worst.
    """
    compared = [row for row in main_figures(rows) if row.cost is not None]
    by_work = ([row for row in compared if row.case in titles] for titles in WORKS)
    return sorted((max(figures, key=_cost) for figures in by_work if figures), key=_cost)


def _cost(row: Row) -> float:
    assert row.cost is not None, "the row has a peer"
    return row.cost
