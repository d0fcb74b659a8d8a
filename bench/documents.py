"""Insert results into the documentation, between `<!-- make bench -->` and `<!-- end -->`."""

import re
from collections.abc import Callable, Iterable, Sequence
from itertools import groupby
from textwrap import fill

from bench.budgets import short_of_kafka
from bench.figures import shown
from bench.highlights import HIGHLIGHTS, found
from bench.nodes import ROOT
from bench.results import KAFKA, LIMIT, OURS, Results, Row, main_figures
from bench.sections import SECTIONS
from ottla import KAFKA_VERSION

_MARKED_SECTION = re.compile(r"(?<=<!-- make bench -->\n).*?(?=<!-- end -->)", re.DOTALL)
_WIDTH = 120
_SPANISH_NUMBERS = str.maketrans(",.", ".,")


def update(results: Results) -> None:
    """Update the measured sections of docs/performance.md, and the home pages after a complete run."""
    _change("docs/performance.md", lambda before: sections(results, before))
    if len(found(results)) == len(HIGHLIGHTS):
        _change("docs/index.md", lambda _: english(results))
        _change("docs/index.es.md", lambda _: spanish(results))


def _change(name: str, change: Callable[[str], str]) -> None:
    page = ROOT / name
    text = page.read_text(encoding="utf-8")
    page.write_text(_MARKED_SECTION.sub(lambda match: f"\n{change(match[0])}\n", text), encoding="utf-8")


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


def sections(results: Results, before: str) -> str:
    """Return a table for each section. Sections without new results stay as they are in `before`."""
    texts = {each.partition("\n")[0]: f"### {each.strip()}\n" for each in before.split("### ")[1:]}
    for title, rows in groupby(results.rows, lambda row: row.section):
        texts[title] = _section(title, [*rows]) + "\n" + _origin(results)
    return "\n".join(texts[title] for title in SECTIONS if title in texts)


def _section(title: str, rows: Sequence[Row]) -> str:
    titles = [title for title in (OURS, KAFKA, "kfake", LIMIT) if any(title in row.by for row in rows)]
    lines = [_line(f"{row.case}: {row.figure.name}", _cells(row, *titles)) for row in main_figures(rows)]
    missed = "".join(f"- {each}\n" for each in short_of_kafka(rows))
    return "".join(
        [
            f"### {title}\n\n",
            _head("What", *titles, "Ottla / Kafka"),
            *lines,
            f"\nGoals that Ottla missed:\n\n{missed}" if missed else "",
        ]
    )


def _origin(results: Results) -> str:
    """Return a line that needs no translation: command, date, machine and repetitions."""
    origin = f"{results.date}, Apache Kafka {KAFKA_VERSION}, {results.machine}, n = {results.repetitions}"
    return fill(f"`{results.command}`, {origin}", _WIDTH, break_on_hyphens=False) + "\n"


def _cells(row: Row, *titles: str) -> list[str]:
    medians = [
        f"{shown(row.by[title].median)} {row.figure.unit}" if title in row.by else "" for title in titles
    ]
    return [*medians, _ratio(row)]


def _ratio(row: Row) -> str:
    """Return Ottla's figure divided by that of Apache Kafka, in bold if Apache Kafka is better."""
    exact = row.ratio(OURS, KAFKA)
    if exact is None:
        return ""
    ratio = round(exact, 2)
    is_worse = ratio < 1 if row.figure.more_is_better else ratio > 1
    return f"**{ratio:.2f}**" if is_worse else f"{ratio:.2f}"


def _head(*titles: str) -> str:
    return _line(titles[0], titles[1:]) + _line("---", ["--:"] * (len(titles) - 1))


def _line(first: str, cells: Iterable[str]) -> str:
    return f"| {' | '.join([first, *cells])} |\n"
