"""Draws a simulation as SVG, showing acknowledged records and one lane per node with its faults and roles."""

from collections.abc import Iterator
from html import escape
from itertools import pairwise

from ottla.sim.cluster.timeline import Span, Timeline

_LEFT = 130
_WIDTH = 1_200
_ROW = 14
_GAP = 10
_TOP = 60
_COLOURS = {"life": "#d9d9d9", "quorum": "#7b5ea7", "fault": "#c0392b"}
_PARTITION_COLOURS = ("#2c7fb8", "#41ae76", "#d98c21")


def draw(timeline: Timeline, title: str) -> str:
    """Return the SVG document. Every bar has a tooltip."""
    end_s = timeline.acknowledged[-1][0] if timeline.acknowledged else 1.0
    scale = _WIDTH / end_s
    parts = [*_axis(end_s, scale), *_acknowledged(timeline, scale)]
    y = _TOP + 50
    for host, lane in timeline.lanes.items():
        parts.append(f'<text x="4" y="{y + 11}">{escape(host)}</text>')
        for row, (role, spans) in enumerate(lane.items()):
            parts += [
                _bar(role, row, span, y + row * _ROW, scale) for span in spans if span.what not in ("", "up")
            ]
        y += len(lane) * _ROW
        faults = [injected for injected in timeline.injected if injected.host == host]
        for fault, _, began_s in faults:
            span = Span(str(fault).strip(), began_s, min(end_s, began_s + fault.lasts_s))
            parts.append(_bar("fault", 0, span, y, scale))
        y += _ROW + _GAP
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{_LEFT + _WIDTH + 20}" height="{y}" '
        f'font-family="sans-serif" font-size="11"><text x="4" y="18" font-size="14">{escape(title)}</text>'
        f"{''.join(parts)}</svg>\n"
    )


def _axis(end_s: float, scale: float) -> Iterator[str]:
    for second in range(0, int(end_s) + 1, 5):
        x = _LEFT + second * scale
        yield f'<line x1="{x:.1f}" x2="{x:.1f}" y1="{_TOP - 18}" y2="100%" stroke="#eee"/>'
        yield f'<text x="{x:.1f}" y="{_TOP - 22}" fill="#888">{second} s</text>'


def _acknowledged(timeline: Timeline, scale: float) -> Iterator[str]:
    """Draw a bar for each sample with newly acknowledged records. Its height shows their number."""
    yield f'<text x="4" y="{_TOP + 20}">acknowledged</text>'
    for (_, before), (now_s, after) in pairwise(timeline.acknowledged):
        if after > before:
            x = _LEFT + now_s * scale
            top = _TOP + 30 - min(30, 4 * (after - before))
            yield f'<line x1="{x:.1f}" x2="{x:.1f}" y1="{top}" y2="{_TOP + 30}" stroke="#41ae76"/>'


def _bar(role: str, row: int, span: Span, y: int, scale: float) -> str:
    colour = _COLOURS.get(role, _PARTITION_COLOURS[row % len(_PARTITION_COLOURS)])
    x = _LEFT + span.began_s * scale
    width = max(2.0, (span.ended_s - span.began_s) * scale)
    text = escape(span.what if role == "fault" else f"{role}: {span.what}")
    return (
        f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{_ROW - 3}" fill="{colour}">'
        f"<title>{text}</title></rect>"
    )
