"""Computes the geometry of a time-series chart, for the `chart` macro to draw."""

from collections.abc import Sequence
from math import floor, log10
from typing import Final, NamedTuple

WIDTH: Final = 600
HEIGHT: Final = 100
_SPANS_MS: Final = (60_000, 120_000, 300_000, 900_000)


class Plot(NamedTuple):
    """A line scaled to `WIDTH` by `HEIGHT`, with zero at the bottom and the newest point on the right."""

    points: list[tuple[float, float, float]]
    """The x coordinate, y coordinate and value of each point."""
    top: float
    span_ms: int


def plot(points: Sequence[tuple[int, float]]) -> Plot:
    """Lay out a non-empty series of (time in ms, value) pairs, ordered oldest first."""
    end_ms = points[-1][0]
    span_ms = next((span for span in _SPANS_MS if span >= end_ms - points[0][0]), _SPANS_MS[-1])
    top = _round_up(max(value for _, value in points))
    placed = [
        (round(WIDTH - WIDTH * (end_ms - at_ms) / span_ms, 1), round(HEIGHT - HEIGHT * value / top, 1), value)
        for at_ms, value in points
    ]
    return Plot(placed, top, span_ms)


def _round_up(value: float) -> float:
    """Return a round number a little above `value`."""
    wanted = max(value * 1.05, 1)
    power: int = 10 ** floor(log10(wanted))
    return next(step * power for step in (1, 1.5, 2, 3, 4, 6, 8, 10) if step * power >= wanted)
