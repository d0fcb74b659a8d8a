"""The results of a benchmark run, including its machine and command. All reports are built from these."""

import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, field
from itertools import groupby
from pathlib import Path
from statistics import median
from typing import Any, Self

from bench.harness.figures import LOOP_PAUSE, MACHINE_CPU, P99, P99_RISE, RESIDENT, RESTART, Figure

OURS = "Ottla"
KAFKA = "Apache Kafka"
CONFLUENT = "confluent-kafka"
QUIX = "Quix Streams"
FASTSTREAM = "FastStream"
BASELINE = "baseline"
"""The plainest program that does the same work as one of Ottla's features."""
PEERS = (FASTSTREAM, QUIX, CONFLUENT, BASELINE, KAFKA)
"""The contenders that get a ratio. A Python user would choose the earlier ones first, if they do the job."""
POSTGRES = "PostgreSQL"
KCAT = "kcat"
WITH_FSYNC = ", with fsync"
"""Ends the title of a case in which both systems have Ottla's default durability."""
WITHOUT_FSYNC = ", without fsync"
"""Ends the title of a case in which both systems have Apache Kafka's default durability."""
AGING = "Aging"
"""The section for which reports show all figures."""
_FURTHER_MAIN_FIGURES = {
    "three nodes, 20,000 partitions": (LOOP_PAUSE, RESTART),
    "read 2 GB of history": (P99, P99_RISE),
    "back up 2 GB": (RESIDENT,),
    "restore 2 GB": (RESIDENT,),
}
"""The figures that reports show in addition to the first two, by case title."""


@dataclass(frozen=True)
class Summary:
    """Median and spread of repeated measurements."""

    median: float
    spread: float
    """Maximum deviation from the median, as a fraction of the median."""
    values: Sequence[float]
    flaw: str = ""
    """Why the median understates what the contender can do, or an empty string."""

    @classmethod
    def of(cls, values: Sequence[float], flaw: str = "") -> Self:
        middle = median(values)
        farthest = max(abs(value - middle) for value in values)
        return cls(middle, farthest / middle if middle else 0.0, values, flaw)


@dataclass(frozen=True)
class Row:
    """One figure from one case. `by` maps each contender's title to its results."""

    section: str
    case: str
    figure: Figure
    by: dict[str, Summary]

    @property
    def peer(self) -> str:
        """The title of the contender that the chart compares Ottla with: the first of `PEERS` in this row."""
        return next((title for title in PEERS if title in self.by), KAFKA)

    @property
    def is_always_shown(self) -> bool:
        is_main = self.section == AGING or self.figure in _FURTHER_MAIN_FIGURES.get(self.case, ())
        # The kernel threads that perform Ottla's fsyncs are missing from the nodes' CPU time.
        shows_fsyncs = self.figure in MACHINE_CPU and self.case.endswith(WITH_FSYNC)
        return is_main or shows_fsyncs or self.figure.is_condition

    @property
    def cost(self) -> float | None:
        return self.cost_beside(self.peer)

    def cost_beside(self, other: str) -> float | None:
        """Return Ottla's cost for the same work as a multiple of `other`'s, inverting rates as needed."""
        return self.ratio(other, OURS) if self.figure.more_is_better else self.ratio(OURS, other)

    def ratio(self, one: str, other: str) -> float | None:
        """Return `one`'s median divided by `other`'s, or None if either is missing or flawed."""
        if one not in self.by or other not in self.by or not self.by[other].median:
            return None
        if self.figure.is_condition or self.by[one].flaw or self.by[other].flaw:
            return None
        return self.by[one].median / self.by[other].median


@dataclass
class Results:
    """Results of one run on one machine."""

    date: str
    commit: str
    machine: str
    command: str
    repetitions: int
    rows: list[Row] = field(default_factory=list)
    absent: dict[str, str] = field(default_factory=dict)
    """Reasons why contenders were not measured, by title."""
    failed: dict[str, str] = field(default_factory=dict)
    duration_s: float = 0

    def write(self, path: Path) -> None:
        path.write_text(self.json(), encoding="utf-8")

    def json(self) -> str:
        return json.dumps(asdict(self), ensure_ascii=False, indent=1)

    @classmethod
    def read(cls, path: Path) -> Self:
        results = json.loads(path.read_text(encoding="utf-8"))
        return cls(**results | {"rows": [_row(**row) for row in results["rows"]]})


def flaws_of(rows: Iterable[Row]) -> list[str]:
    """Return a sentence for each case and contender whose figures are too flawed for a ratio."""
    flaws = (
        f"{row.case}, {title}: {summary.flaw}"
        for row in rows
        for title, summary in row.by.items()
        if summary.flaw
    )
    return [*dict.fromkeys(flaws)]


def titles_of(rows: Iterable[Row]) -> list[str]:
    """Return the titles of all contenders that appear in these rows."""
    return [*{title: None for row in rows for title in row.by}]


def main_figures(rows: Iterable[Row]) -> Iterator[Row]:
    """Yield each case's first two figures, which matter most, and any that are always shown."""
    for _, figures in groupby(rows, lambda row: row.case):
        yield from (row for position, row in enumerate(figures) if position < 2 or row.is_always_shown)


def _row(figure: dict[str, Any], by: dict[str, Any], **rest: str) -> Row:
    return Row(
        figure=Figure(**figure), by={title: Summary(**summary) for title, summary in by.items()}, **rest
    )
