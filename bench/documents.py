"""Insert results into the documentation, between `<!-- make bench -->` and `<!-- end -->`."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import groupby
from textwrap import fill

from bench import sizing
from bench.before import without_before
from bench.budgets import above_limits, short_of_kafka
from bench.chart import chart
from bench.figures import shown
from bench.highlights import found
from bench.nodes import ROOT
from bench.results import KAFKA, OURS, Results, Row, main_figures, titles_of
from bench.standings import NOISE, standings
from ottla import KAFKA_VERSION

_MARKED_SECTION = re.compile(r"(<!-- make bench -->\n).*?(?=<!-- end -->)", re.DOTALL)
_WIDTH = 120
_HOSPITAL = "A hospital"
"""The section that the page shows first, in a table of its own."""
_SPANISH_NUMBERS = str.maketrans(",.", ".,")


def update(results: Results) -> None:
    """Write the results of a complete run into docs/performance.md, its charts and the home pages."""
    results = replace(results, rows=without_before(results.rows))
    _fill("performance.md", [summary(results), _hospital(results), _sizing(results), sections(results)])
    _fill("index.md", [english(results)])
    _fill("es/index.md", [spanish(results)])
    costs = [(f"{row.case}: {row.figure.name}", row.cost or 1) for row in standings(results.rows)]
    (ROOT / "docs/images/performance.svg").write_text(chart(costs), encoding="utf-8")


def _fill(name: str, texts: Sequence[str]) -> None:
    """Replace the marked sections of a page by these texts."""
    page = ROOT / "docs" / name
    remaining = iter(texts)
    text = _MARKED_SECTION.sub(
        lambda mark: f"{mark[1]}\n{next(remaining)}\n", page.read_text(encoding="utf-8")
    )
    page.write_text(text, encoding="utf-8")


def summary(results: Results) -> str:
    """Return in how many cases each side wins, and the origin of all figures."""
    costs = [row.cost or 1 for row in standings(results.rows)]
    won = sum(cost < 1 / NOISE for cost in costs)
    lost = sum(cost > NOISE for cost in costs)
    return (
        f"Ottla is more than a tenth better in {won} of {len(costs)} cases, and its peer in {lost}.\n\n"
        f"{_origin(results)}"
    )


def _hospital(results: Results) -> str:
    rows = [row for row in results.rows if row.section == _HOSPITAL]
    cases = {case: [*figures] for case, figures in groupby(rows, lambda row: row.case)}
    names = dict.fromkeys(row.figure.name for row in rows)
    return _head("", *names) + "".join(
        _line(case, [_cells(row, OURS)[0] for row in figures]) for case, figures in cases.items()
    )


def _sizing(results: Results) -> str:
    return _head("Work", "One core serves", "Three brokers should serve at most") + "".join(
        _line(text, rates) for text, *rates in sizing.capacities(results.rows)
    )


def english(results: Results) -> str:
    head = _head("What", OURS, KAFKA, "Ottla / Kafka")
    lines = [_line(each.english, _cells(row, OURS, KAFKA)) for each, row in found(results)]
    return _origin(results) + "\n" + "".join([head, *lines])


def spanish(results: Results) -> str:
    head = _head("Qué", OURS, KAFKA, "Ottla / Kafka")
    lines = [
        _line(each.spanish, [cell.translate(_SPANISH_NUMBERS) for cell in _cells(row, OURS, KAFKA)])
        for each, row in found(results)
    ]
    return _origin(results) + "\n" + "".join([head, *lines])


def sections(results: Results) -> str:
    """Return a table for each section."""
    by_section = groupby(results.rows, lambda row: row.section)
    tables = [_section(title, [*rows]) for title, rows in by_section if title != _HOSPITAL]
    return "\n".join([*tables, _list("Without a ratio", results.flaws)]).rstrip() + "\n"


def _list(title: str, items: Sequence[object]) -> str:
    return f"{title}:\n\n" + "".join(f"- {item}\n" for item in items) if items else ""


def _section(title: str, rows: Sequence[Row]) -> str:
    titles = titles_of(rows)
    has_peer = any(row.cost for row in rows)
    columns = [*titles, "Ottla / peer"] if has_peer else titles
    lines = [
        _line(
            f"{row.case}: {row.figure.name}",
            _cells(row, *titles)[: len(columns)],
        )
        for row in main_figures(rows)
    ]
    missed = _list("Over the budget", short_of_kafka(rows) + above_limits(rows))
    return "".join([f"### {title}\n\n", _head("What", *columns), *lines, missed and f"\n{missed}"])


def _origin(results: Results) -> str:
    """Return a line that needs no translation: command, date, machine and repetitions."""
    origin = f"{results.date}, Apache Kafka {KAFKA_VERSION}, {results.machine}, n = {results.repetitions}"
    origin += f", {results.duration_s / 60:.0f} min"
    return fill(f"`{results.command}`, {origin}", _WIDTH, break_on_hyphens=False) + "\n"


def _cells(row: Row, *titles: str) -> list[str]:
    is_ratio = row.figure.unit == "x"
    known = {title: found.median for title, found in row.by.items() if not (is_ratio and found.flaw)}
    medians = [f"{shown(known[title])} {row.figure.unit}" if title in known else "" for title in titles]
    return [*medians, _ratio(row)]


def _ratio(row: Row) -> str:
    """Return Ottla's figure divided by that of its peer, in bold if the peer is better."""
    exact = row.ratio(OURS, row.peer)
    if exact is None:
        return ""
    ratio = round(exact, 2)
    is_worse = ratio < 1 if row.figure.more_is_better else ratio > 1
    return f"**{ratio:.2f}**" if is_worse else f"{ratio:.2f}"


def _head(*titles: str) -> str:
    return _line(titles[0], titles[1:]) + _line("---", ["--:"] * (len(titles) - 1))


def _line(first: str, cells: Iterable[str]) -> str:
    return f"| {' | '.join([first, *cells])} |\n"
