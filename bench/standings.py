"""Where Ottla stands beside its peers, by the most important figures of each case."""

from collections.abc import Iterable
from itertools import groupby

from bench.results import Row, main_figures

NOISE = 1.1
"""Smaller differences change their direction from run to run."""


def standings(rows: Iterable[Row]) -> list[Row]:
    """Return the main figure in which each case with a peer does worst, the best case first."""
    compared = (row for row in main_figures(rows) if row.cost is not None)
    return sorted(
        (max(figures, key=_cost) for _, figures in groupby(compared, lambda row: row.case)), key=_cost
    )


def _cost(row: Row) -> float:
    assert row.cost is not None, "the row has a peer"
    return row.cost
