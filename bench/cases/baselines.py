"""Pairs a feature with its baseline, the plainest program that does the same work."""

from collections.abc import Callable
from functools import partial

from bench.cases.case import Case
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_PER_RECORD, Figures
from bench.harness.results import BASELINE, OURS

Work = Callable[[Contender, str, int], float]
"""Handles a number of records with `OURS` or `BASELINE`, and returns the CPU seconds that this took."""


def beside_baseline(title: str, work: Work, count: int, *, needs: str | None = None) -> list[Case]:
    """Return the cases for `count` records and for ten times as many, which show how the cost grows."""
    return [
        Case(
            f"{title}, {size:,} records",
            partial(_per_record, work, library=library, size=size),
            (Contender,),
            library=library,
            needs=needs,
        )
        for size in (count, 10 * count)
        for library in (OURS, BASELINE)
    ]


def _per_record(work: Work, contender: Contender, *, library: str, size: int) -> Figures:
    count = int(size * contender.scale)
    return {CPU_PER_RECORD: work(contender, library, count) / count * 1e6}
