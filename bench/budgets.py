"""Check Ottla's performance budgets (budgets.toml). `make budgets` compares with a server in plain Python.

`make budgets ARGS=duties` compares with a Python server that does none of a broker's further work.
"""

import argparse
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from typing import NamedTuple

from bench.comparison import Comparison
from bench.contenders import BarePython, Contender, PythonWithoutDuties, build
from bench.results import BUDGETS, OURS, Budgets, Row
from bench.sections import SECTIONS

_SCALE = 0.3
"""Share of the load of `make bench`."""
YARDSTICKS: Mapping[str, tuple[type[BarePython], float, int]] = {
    "python": (BarePython, 4 / 3, 5),
    "duties": (PythonWithoutDuties, 1, 12),
}
"""By table of budgets.toml: the contender to compare with, the tolerated factor, and the repetitions."""


class Verdict(NamedTuple):
    """Result of one budget check. The unit `x` means multiples of the other contender's cost."""

    row: Row
    found: float
    budget: float
    unit: str = "x"

    def holds(self, tolerated: float = 1) -> bool:
        if self.row.figure.more_is_better:
            return self.found * tolerated >= self.budget
        return self.found <= self.budget * tolerated

    def __str__(self) -> str:
        limit = "at least" if self.row.figure.more_is_better else "at most"
        found = f"{self.found:.2f}{self.unit}"
        budget = f"{self.budget:g}{self.unit}"
        return f"{self.row.case}, {self.row.figure.name}: {found}, budget {limit} {budget}"


def judge(rows: Iterable[Row], budgets: Budgets, ratio: Callable[[Row], float | None]) -> Iterator[Verdict]:
    """Yield a verdict for every row that has a budget."""
    for row in rows:
        budget = budgets.get(row.figure.name, {}).get(row.case)
        if budget is not None and (found := ratio(row)) is not None:
            yield Verdict(row, found, budget)


def short_of_kafka(rows: Iterable[Row]) -> list[Verdict]:
    """Return the budgets relative to its peers that Ottla misses."""
    verdicts = judge(rows, BUDGETS["kafka"], lambda row: row.ratio(OURS, row.peer))
    return [verdict for verdict in verdicts if not verdict.holds()]


def above_limits(rows: Iterable[Row]) -> list[Verdict]:
    """Return the budgets in absolute figures that Ottla misses."""
    verdicts = judge(
        rows,
        BUDGETS["absolute"],
        lambda row: row.by[OURS].median if OURS in row.by and not row.by[OURS].flaw else None,
    )
    return [
        verdict._replace(unit=f" {verdict.row.figure.unit}") for verdict in verdicts if not verdict.holds()
    ]


def least(row: Row, other: str) -> float | None:
    """Return Ottla's minimum as a multiple of that of `other`.

    Minimums are least affected by other processes.
    """
    if not row.by.keys() >= {OURS, other}:
        return None
    return min(row.by[OURS].values) / min(row.by[other].values)


def main() -> int:
    """Measure and check one table of budgets. Returns 1 if a budget is missed, otherwise 0."""
    parser = argparse.ArgumentParser(prog="make budgets", description=__doc__)
    parser.add_argument(
        "table", nargs="?", choices=YARDSTICKS, default="python", help="table of budgets.toml"
    )
    table: str = parser.parse_args().table
    other, tolerated, repetitions = YARDSTICKS[table]
    wanted = {title for titles in BUDGETS[table].values() for title in titles}
    cases = [case for section in SECTIONS.values() for case in section if case.title in wanted]
    build()
    with tempfile.TemporaryDirectory(prefix="budgets-") as name, ExitStack() as stack:
        contenders = [
            stack.enter_context(closing(kind(Path(name) / kind.title, _SCALE))) for kind in (Contender, other)
        ]
        comparison = Comparison(cases, contenders, repetitions)
        comparison.run(lambda _: None)
    verdicts = [*judge(comparison.rows(""), BUDGETS[table], lambda row: least(row, other.title))]
    for verdict in verdicts:
        print("  " if verdict.holds(tolerated) else "✗ ", verdict, sep="")
    for title, reason in comparison.failed.items():
        print(f"✗ {title}: {reason}")
    return 0 if not comparison.failed and all(verdict.holds(tolerated) for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
