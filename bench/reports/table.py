"""Format results as a table for the terminal."""

from collections.abc import Iterator, Sequence

from bench.harness.figures import shown
from bench.harness.results import OURS, Row, Summary, main_figures, titles_of

_CASE = 68
_FIGURE = 34
_CELL = 19
_RATIO = 10


def table(rows: Sequence[Row]) -> str:
    """Format one section as a table."""
    return "\n".join(_lines(rows, titles_of(rows)))


def _lines(rows: Sequence[Row], titles: Sequence[str]) -> Iterator[str]:
    headings = "".join(f"{title:>{_CELL}}" for title in titles)
    yield f"{rows[0].section:{_CASE + _FIGURE}}{headings}{'of peer':>{_RATIO}}"

    case = ""
    for row in main_figures(rows):
        name = f"{row.figure.name}, {row.figure.unit}"
        cells = "".join(f"{_cell(row.by.get(title)):>{_CELL}}" for title in titles)
        ratio = _times(row.ratio(OURS, row.peer))
        yield f"{'' if row.case == case else row.case:{_CASE}}{name:{_FIGURE}}{cells}{ratio:>{_RATIO}}"
        case = row.case


def _cell(summary: Summary | None) -> str:
    return f"{shown(summary.median)} ±{summary.spread:4.0%}" if summary else ""


def _times(ratio: float | None) -> str:
    return f"{ratio:.2f}x" if ratio is not None else ""
