"""Draws relative costs as an SVG bar chart that works on light and dark backgrounds."""

from collections.abc import Sequence
from html import escape
from typing import NamedTuple

from bench.harness.figures import rounded

_WIDTH = 760
_LABELS = 430
_BARS = 180
_PEERS = 660
_LINE = 32
_MARGIN = 8
_COST_MAX = 6
"""Longer bars are clipped, so that the others stay long enough to compare."""
_GREY = "#7c858e"
_BETTER = "#14998f"
_WORSE = "#d9822b"


class Bar(NamedTuple):
    """Ottla's cost for one workload, as a multiple of the named peer's cost."""

    case: str
    figure: str
    cost: float
    peer: str


def chart(bars: Sequence[Bar]) -> str:
    """Return an SVG with these bars, and a line that marks the peers' cost."""
    unit = _BARS / min(_COST_MAX, max([1.0, *(bar.cost for bar in bars)]))
    height = _LINE * (len(bars) + 1) + 4
    peer = _LABELS + unit
    drawn = [_draw(bar, unit, _LINE * number) for number, bar in enumerate(bars, 1)]
    box = f"0 {-_MARGIN} {_WIDTH + _MARGIN} {height + 2 * _MARGIN}"

    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="{box}" width="{_WIDTH}" '
        f'font-family="system-ui, sans-serif" font-size="12.5" fill="{_GREY}">',
        f'<text x="{peer:.0f}" y="12" text-anchor="middle">the peer</text>',
        f'<text x="{_PEERS}" y="12" font-weight="600">compared with</text>',
        *drawn,
        f'<path d="M{peer:.0f} 17V{height}" stroke="{_GREY}" stroke-dasharray="3 3"/>',
        "</svg>",
    ]
    return "\n".join(lines) + "\n"


def _draw(bar: Bar, unit: float, top: int) -> str:
    case, figure, cost, peer = bar
    return (
        f'<text x="{_LABELS - 10}" y="{top + 8}" text-anchor="end">{escape(case)}</text>'
        f'<text x="{_LABELS - 10}" y="{top + 21}" text-anchor="end" font-size="10.5">{escape(figure)}</text>'
        f'<rect x="{_LABELS}" y="{top + 4}" width="{min(cost, _COST_MAX) * unit:.1f}" height="12" rx="2" '
        f'fill="{_WORSE if cost > 1 else _BETTER}"/>'
        f'<text x="{_PEERS - 10}" y="{top + 14}" text-anchor="end" font-weight="600">{rounded(cost)}</text>'
        f'<text x="{_PEERS}" y="{top + 14}">{escape(peer)}</text>'
    )
