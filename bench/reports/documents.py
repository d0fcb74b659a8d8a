"""Insert results into the documentation, between `<!-- make bench -->` and `<!-- end -->`."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from textwrap import fill

from bench.harness.before import without_before
from bench.harness.figures import BUSIEST_BROKER, CPU_OF_NODES, MACHINE_IDLE, P50, P99, RESIDENT, rounded
from bench.harness.nodes import ROOT
from bench.harness.results import (
    KAFKA,
    OURS,
    PEERS,
    WITH_FSYNC,
    WITHOUT_FSYNC,
    Results,
    Row,
    flaws_of,
    main_figures,
    titles_of,
)
from bench.reports import sizing
from bench.reports.chart import Bar, chart
from bench.reports.highlights import ENGLISH, MEMORY, SPANISH, START, found
from bench.reports.standings import NOISE, standings
from ottla import KAFKA_VERSION

_MARKED_SECTION = re.compile(r"(<!-- make bench -->).*?(?=<!-- end -->)", re.DOTALL)
_WIDTH = 120
_HOSPITAL = "A hospital"
"""The section that the page shows first, in a separate table. Each of its trials starts new nodes."""
_HOSPITAL_FIGURES = (CPU_OF_NODES, P50, P99, RESIDENT, BUSIEST_BROKER, MACHINE_IDLE)
_SPANISH_NUMBERS = str.maketrans(",.", ".,")


def update(results: Results, root: Path = ROOT) -> None:
    """Write the results of a complete run into docs/performance.md, its chart and the READMEs."""
    results = replace(results, rows=without_before(results.rows))
    tables = [_hospital(results), summary(results), _defaults(results), _sizing(results), sections(results)]
    _fill(root / "docs/performance.md", [f"\n\n{text}\n" for text in tables])
    bars = [Bar(row.case, _cost_label(row), row.cost or 1, row.peer) for row in standings(results.rows)]
    (root / "docs/images/performance.svg").write_text(chart(bars), encoding="utf-8")
    if {START, MEMORY} <= {each for each, row in found(results, (START, MEMORY)) if row.cost}:
        _fill(root / "README.md", ["\n" + _readme(results, ENGLISH)])
        _fill(root / "README.es.md", ["\n" + _readme(results, SPANISH)])


def _cost_label(row: Row) -> str:
    """Return what a bar measures. The chart inverts rates, so they are labelled as times."""
    return "time" if row.figure.more_is_better else row.figure.name


def _fill(page: Path, texts: Sequence[str]) -> None:
    """Replace the marked sections of a page with `texts`, in order."""
    remaining = iter(texts)
    text, count = _MARKED_SECTION.subn(lambda mark: mark[1] + next(remaining, ""), page.read_text("utf-8"))
    if count != len(texts):
        raise ValueError(f"{page} has {count} sections marked `<!-- make bench -->`, but needs {len(texts)}")
    page.write_text(text, encoding="utf-8")


def summary(results: Results) -> str:
    """Return a sentence that says how many workloads Ottla wins and loses."""
    costs = [row.cost or 1 for row in standings(results.rows)]
    won = sum(cost < 1 / NOISE for cost in costs)
    lost = sum(cost > NOISE for cost in costs)
    return (
        f"Ottla does better than its peer in {won} of {len(costs)} workloads, and worse in {lost}. "
        "Differences below 10 % count as a tie.\n"
    )


def _hospital(results: Results) -> str:
    """Return the hospital table, followed by a description of the run that produced it."""
    rows = [row for row in results.rows if row.section == _HOSPITAL]
    lines = [_head("", *(figure.name for figure in _HOSPITAL_FIGURES))]
    for case, of_case in groupby(rows, lambda row: row.case):
        by_figure = {row.figure: row for row in of_case}
        titles = titles_of(by_figure.values())
        *figures, ratios = zip(
            *(_cells(by_figure[figure], titles, [KAFKA]) for figure in _HOSPITAL_FIGURES), strict=True
        )
        lines.append(_line(f"**{case}**", [""] * len(_HOSPITAL_FIGURES)))
        lines += map(_line, titles, figures)
        if any(ratios):
            lines.append(_line("Ottla / Kafka", ratios))
    return _paragraphs("".join(lines), _list("Without a ratio", flaws_of(rows)), _origin(results))


def _defaults(results: Results) -> str:
    """Return a table that compares Ottla's figures with fsync to Apache Kafka's without it."""
    kafkas = {(row.case, row.figure): row.by.get(KAFKA) for row in results.rows}
    lines = [_head("Measurement", "Ottla, with fsync", "Apache Kafka, without fsync", "Ottla / Apache Kafka")]
    for row in main_figures(results.rows):
        work = row.case.removesuffix(WITH_FSYNC)
        if OURS in row.by and (theirs := kafkas.get((work + WITHOUT_FSYNC, row.figure))):
            mixed = replace(row, by={OURS: row.by[OURS], KAFKA: theirs})
            lines.append(_line(f"{work}: {row.figure.name}", _cells(mixed, [OURS, KAFKA], [KAFKA])))
    return "".join(lines)


def _sizing(results: Results) -> str:
    return _head("Workload, with fsync", "Maximum for one core", "Advised limit for three brokers") + "".join(
        _line(text, rates) for text, *rates in sizing.capacities(results.rows)
    )


def _readme(results: Results, template: str) -> str:
    """Return the README's sentences about startup time and memory."""
    rows = dict(found(results, (START, MEMORY)))
    figures = [_range(rows[each], title) for title in (OURS, KAFKA) for each in (START, MEMORY)]
    if template is SPANISH:
        figures = [figure.translate(_SPANISH_NUMBERS) for figure in figures]
    return template.format(*figures)


def _range(row: Row, title: str) -> str:
    return f"{_limits(row.by[title].values)} {row.figure.unit}"


def _limits(values: Sequence[float]) -> str:
    """Return the lowest and the highest value, or a single value if they are equal after rounding."""
    return "\N{EN DASH}".join(dict.fromkeys([rounded(min(values)), rounded(max(values))]))


def _median(row: Row, title: str) -> str:
    return f"{rounded(row.by[title].median)} {row.figure.unit}"


def sections(results: Results) -> str:
    """Return a table for each section, followed by lists of the missing ratios and measurements."""
    rows = [row for row in results.rows if row.section != _HOSPITAL]
    tables = [_section(title, [*of_section]) for title, of_section in groupby(rows, lambda row: row.section)]
    missing = [
        *(f"{title}: {reason}" for title, reason in results.absent.items()),
        *(f"{title}: the measurement failed" for title in results.failed),
    ]
    return _paragraphs(*tables, _list("Without a ratio", flaws_of(rows)), _list("Not measured", missing))


def _paragraphs(*texts: str) -> str:
    return "\n".join(filter(None, texts))


def _list(title: str, items: Sequence[object]) -> str:
    return f"{title}:\n\n" + "".join(f"- {item}\n" for item in items) if items else ""


def _section(title: str, rows: Sequence[Row]) -> str:
    titles = titles_of(rows)
    peers = [title for title in titles if title in PEERS and any(row.cost_beside(title) for row in rows)]
    columns = [*titles, *(f"{OURS} / {peer}" for peer in peers)]
    lines = [
        _line(f"{row.case}: {row.figure.name}", _cells(row, titles, peers)) for row in main_figures(rows)
    ]
    return "".join([f"### {title}\n\n", _head("Measurement", *columns), *lines])


def _origin(results: Results) -> str:
    """Describe what ran, and on which machine."""
    origin = (
        f"Apache Kafka {KAFKA_VERSION}, {results.machine}, Ottla's nodes on the wide build, "
        f"n = {results.repetitions}, {rounded(results.duration_s / 60, decimals_max=0)} min"
    )
    return fill(f"`{results.command}`, {origin}", _WIDTH, break_on_hyphens=False) + "\n"


def _cells(row: Row, titles: Sequence[str], peers: Sequence[str]) -> list[str]:
    """Return a cell for each contender in `titles`, followed by the ratio to each of `peers`.

    Times in seconds and the hospital's results are shown as ranges, and all other results as medians.
    """
    is_ratio = row.figure.unit == "x"
    known = {title for title, found in row.by.items() if not (is_ratio and found.flaw)}
    describe = _range if row.figure.unit == "s" or row.section == _HOSPITAL else _median
    figures = [describe(row, title) if title in known else "" for title in titles]
    return [*figures, *(_ratio(row, peer) for peer in peers)]


def _ratio(row: Row, peer: str) -> str:
    """Return Ottla's figure divided by the peer's, in bold if the peer's median is better.

    For the hospital, return the range of this ratio across all pairs of trials.
    """
    exact = row.ratio(OURS, peer)
    if exact is None:
        return ""

    # Compare the ratio that readers see, so that "1.0" is never bold.
    ratio = float(rounded(exact).replace(",", ""))
    is_worse = ratio < 1 if row.figure.more_is_better else ratio > 1
    pairs = [ours / theirs for ours in row.by[OURS].values for theirs in row.by[peer].values if theirs]
    text = _limits(pairs if row.section == _HOSPITAL else [exact])
    return f"**{text}**" if is_worse else text


def _head(*titles: str) -> str:
    return _line(titles[0], titles[1:]) + _line("---", ["--:"] * (len(titles) - 1))


def _line(first: str, cells: Iterable[str]) -> str:
    return f"| {' | '.join([first, *cells])} |\n"
