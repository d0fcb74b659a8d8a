"""Where Ottla stands beside its peers, by the most important figures of each case."""

from collections.abc import Iterable
from itertools import groupby
from statistics import median

from bench.figures import DOUBLED
from bench.results import Row, main_figures

NOISE = 1.1
"""Smaller differences change their direction from run to run."""


def compared(rows: Iterable[Row]) -> list[Row]:
    """Return the first figure of each case that has a peer."""
    firsts = (next(figures) for _, figures in groupby(rows, lambda row: row.case))
    return [row for row in firsts if _has_peer(row)]


def behind(rows: Iterable[Row]) -> list[Row]:
    """Return the worst main figure of each case in which a peer wins, the largest difference first."""
    cases = groupby(filter(_has_peer, main_figures(rows)), lambda row: row.case)
    worst = (max(figures, key=_cost) for _, figures in cases)
    return sorted((row for row in worst if _cost(row) > NOISE), key=_cost, reverse=True)


def typical_costs(rows: Iterable[Row]) -> list[tuple[str, float]]:
    """Return the median of `Row.cost` in each section, the highest first."""
    sections = groupby(compared(rows), lambda row: row.section)
    return sorted(
        ((title, median(map(_cost, found))) for title, found in sections), key=lambda each: -each[1]
    )


def _has_peer(row: Row) -> bool:
    return row.cost is not None and row.figure != DOUBLED


def _cost(row: Row) -> float:
    assert row.cost is not None, "the row has a peer"
    return row.cost
