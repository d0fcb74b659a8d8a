"""Routine operations on an aged cluster, at two log sizes. All cases of one size share a single run.

The JVMs aren't warmed up, because a broker performs most of these operations rarely, or just after it starts.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from bench.aging.scenario import OPERATIONS, SIZES_MB, measure_all
from bench.cases.case import BOTH, Case
from bench.harness.contenders import Contender
from bench.harness.figures import Figures


def _measure(contender: Contender, title: str, size_mb: int) -> Figures:
    result = contender.enter_once(f"aged to {size_mb} MB", _results(contender, size_mb))[title]
    if isinstance(result, Exception):
        raise result
    return result


@contextmanager
def _results(contender: Contender, size_mb: int) -> Iterator[dict[str, Figures | Exception]]:
    """Yield each operation's figures, or the error that ended the run before the operation finished."""
    results: dict[str, Figures | Exception] = {}
    try:
        results.update(measure_all(contender, size_mb * contender.scale))
    except Exception as error:  # noqa: BLE001  the remaining cases report it, instead of repeating the run
        for operation in OPERATIONS:
            results.setdefault(operation.title, error)
    yield results


CASES = [
    Case(
        f"{operation.title}, {size_mb} MB",
        partial(_measure, title=operation.title, size_mb=size_mb),
        BOTH if operation.is_in_kafka else (Contender,),
        once=True,
    )
    for operation in OPERATIONS
    for size_mb in SIZES_MB
]
