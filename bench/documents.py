"""Insert results into the documentation, between `<!-- make bench -->` and `<!-- end -->`."""

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from textwrap import fill

from bench import sizing
from bench.before import without_before
from bench.chart import chart
from bench.figures import BUSIEST_BROKER, CPU_OF_NODES, MACHINE_IDLE, P50, P99, RESIDENT, shown
from bench.highlights import ENGLISH, HIGHLIGHTS, MEMORY, SPANISH, START, Language, found
from bench.nodes import ROOT
from bench.results import KAFKA, OURS, Results, Row, flaws_of, main_figures, titles_of
from bench.standings import NOISE, standings
from ottla import KAFKA_VERSION

_MARKED_SECTION = re.compile(r"(<!-- make bench -->).*?(?=<!-- end -->)", re.DOTALL)
_WIDTH = 120
_HOSPITAL = "A hospital"
"""The section that the page shows first, in a table of its own. Each measurement has new nodes."""
_HOSPITAL_FIGURES = (CPU_OF_NODES, P50, P99, RESIDENT, BUSIEST_BROKER, MACHINE_IDLE)
_SPANISH_NUMBERS = str.maketrans(",.", ".,")


def update(results: Results, root: Path = ROOT) -> None:
    """Write the results of a complete run into docs/performance.md, its chart, the home pages and READMEs."""
    results = replace(results, rows=without_before(results.rows))
    blocks = {
        "performance.md": [_hospital(results), summary(results), _sizing(results), sections(results)],
        "index.md": [_home(results, ENGLISH)],
        "es/index.md": [_home(results, SPANISH)],
    }
    for name, texts in blocks.items():
        _fill(root / "docs" / name, [f"\n\n{text}\n" for text in texts])
    costs = [(_cost_label(row), row.cost or 1) for row in standings(results.rows)]
    (root / "docs/images/performance.svg").write_text(chart(costs), encoding="utf-8")
    if {START, MEMORY} <= {each for each, row in found(results, (START, MEMORY)) if row.cost}:
        _fill(root / "README.md", ["\n" + _readme(results, ENGLISH)])
        _fill(root / "README.es.md", ["\n" + _readme(results, SPANISH)])


def _cost_label(row: Row) -> str:
    """The chart inverts a rate, which gives the time for the same work."""
    return f"{row.case}: {'time' if row.figure.more_is_better else row.figure.name}"


def _fill(page: Path, texts: Sequence[str]) -> None:
    """Replace the marked sections of a page by these texts."""
    remaining = iter(texts)
    text, count = _MARKED_SECTION.subn(lambda mark: mark[1] + next(remaining, ""), page.read_text("utf-8"))
    if count != len(texts):
        raise ValueError(f"{page} has {count} sections marked `<!-- make bench -->`, and needs {len(texts)}")
    page.write_text(text, encoding="utf-8")


def summary(results: Results) -> str:
    """Return in how many workloads each side wins."""
    costs = [row.cost or 1 for row in standings(results.rows)]
    won = sum(cost < 1 / NOISE for cost in costs)
    lost = sum(cost > NOISE for cost in costs)
    return f"Ottla is more than a tenth better in {won} of {len(costs)} workloads, and its peer in {lost}.\n"


def _hospital(results: Results) -> str:
    """Return a line for each case and system, the ratios, and the origin of all figures."""
    rows = [row for row in results.rows if row.section == _HOSPITAL]
    lines = [_head("", *(figure.name for figure in _HOSPITAL_FIGURES))]
    for case, of_case in groupby(rows, lambda row: row.case):
        by_figure = {row.figure: row for row in of_case}
        titles = titles_of(by_figure.values())
        *figures, ratios = zip(
            *(_cells(by_figure[figure], *titles) for figure in _HOSPITAL_FIGURES), strict=True
        )
        lines.append(_line(f"**{case}**", [""] * len(_HOSPITAL_FIGURES)))
        lines += map(_line, titles, figures)
        if any(ratios):
            lines.append(_line("Ottla / Kafka", ratios))
    return _paragraphs("".join(lines), _list("Without a ratio", flaws_of(rows)), _origin(results))


def _sizing(results: Results) -> str:
    return _head("Work, with fsync", "One core serves", "Three brokers should serve at most") + "".join(
        _line(text, rates) for text, *rates in sizing.capacities(results.rows)
    )


def _home(results: Results, language: Language) -> str:
    highlights = found(results, HIGHLIGHTS)
    lines = [
        _line(
            each.spanish if language is SPANISH else each.english,
            _localized(_cells(row, OURS, KAFKA), language),
        )
        for each, row in highlights
    ]
    table = "".join([_head(language.what, OURS, KAFKA, "Ottla / Kafka"), *lines])
    has_flaw = flaws_of(row for _, row in highlights)
    return _paragraphs(_origin(results), table, f"{language.no_ratio}\n" if has_flaw else "")


def _readme(results: Results, language: Language) -> str:
    """Return the sentence on start and memory, with the command and the date of its run."""
    rows = dict(found(results, (START, MEMORY)))
    figures = [_range(rows[each], title) for title in (OURS, KAFKA) for each in (START, MEMORY)]
    return language.readme.format(*_localized(figures, language), command=results.command, date=results.date)


def _range(row: Row, title: str) -> str:
    return f"{_limits(row.by[title].values, shown)} {row.figure.unit}"


def _limits(values: Sequence[float], format_: Callable[[float], str]) -> str:
    """Return the lowest and the highest value, or one figure if they are equal."""
    return "\N{EN DASH}".join(dict.fromkeys([format_(min(values)), format_(max(values))]))


def _median(row: Row, title: str) -> str:
    return f"{shown(row.by[title].median)} {row.figure.unit}"


def _localized(cells: list[str], language: Language) -> list[str]:
    if language is SPANISH:
        return [cell.translate(_SPANISH_NUMBERS).replace("of a core", "de un núcleo") for cell in cells]
    return cells


def sections(results: Results) -> str:
    """Return a table for each section, and what has no ratio or no figure."""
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
    has_peer = any(row.cost for row in rows)
    columns = [*titles, "Ottla / peer"] if has_peer else titles
    lines = [
        _line(
            f"{row.case}: {row.figure.name}",
            _cells(row, *titles)[: len(columns)],
        )
        for row in main_figures(rows)
    ]
    return "".join([f"### {title}\n\n", _head("What", *columns), *lines])


def _origin(results: Results) -> str:
    """Return a line that needs no translation: command, date, machine and repetitions."""
    origin = f"{results.date}, Apache Kafka {KAFKA_VERSION}, {results.machine}, n = {results.repetitions}"
    origin += f", {results.duration_s / 60:.0f} min"
    return fill(f"`{results.command}`, {origin}", _WIDTH, break_on_hyphens=False) + "\n"


def _cells(row: Row, *titles: str) -> list[str]:
    """Return each contender's figure, and the ratio. Times in seconds and the hospital have ranges."""
    is_ratio = row.figure.unit == "x"
    known = {title for title, found in row.by.items() if not (is_ratio and found.flaw)}
    describe = _range if row.figure.unit == "s" or row.section == _HOSPITAL else _median
    return [*(describe(row, title) if title in known else "" for title in titles), _ratio(row)]


def _ratio(row: Row) -> str:
    """Return Ottla's figure divided by that of its peer, in bold if the peer's median is better.

    The hospital gets the range of this ratio over all pairs of measurements.
    """
    exact = row.ratio(OURS, row.peer)
    if exact is None:
        return ""
    ratio = round(exact, 2)
    is_worse = ratio < 1 if row.figure.more_is_better else ratio > 1
    pairs = [ours / theirs for ours in row.by[OURS].values for theirs in row.by[row.peer].values if theirs]
    text = _limits(pairs if row.section == _HOSPITAL else [exact], "{:.2f}".format)
    return f"**{text}**" if is_worse else text


def _head(*titles: str) -> str:
    return _line(titles[0], titles[1:]) + _line("---", ["--:"] * (len(titles) - 1))


def _line(first: str, cells: Iterable[str]) -> str:
    return f"| {' | '.join([first, *cells])} |\n"
