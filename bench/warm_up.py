"""Measure a JVM only after its JIT compiler has finished with the code of that measurement.

Until then, Apache Kafka needs up to five times as much CPU time. No general load can replace this warm-up:
each kind of request has its own code, and a new kind makes the JVM compile shared code again.
"""

import time
import warnings
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from bench.figures import Unrepresentative

_Result = TypeVar("_Result")
_COMPILERS = ("C1 Compiler", "C2 Compiler")
"""The names of HotSpot's threads start with these."""
_SHARE_MAX = 0.05
_NEGLIGIBLE_NS = 20_000_000
_PATIENCE_S = 90


def when_warm(
    measure: Callable[[], _Result], pids: Callable[[], Iterable[int]], scale: float, *, is_first: bool = True
) -> _Result:
    """Repeat a measurement, and return the result of the second pass that is quiet.

    In a quiet pass, compilers use at most 5 % of the CPU time of the processes `pids`. Gives up 90 s times
    `scale` after the first pass, and warns with Unrepresentative if none was quiet. Unless `is_first`, the
    processes have done this work before, and one quiet pass is enough.
    Processes without a JVM are measured once.
    """
    result, is_quiet = _pass(measure, pids)
    if not any(name.startswith(_COMPILERS) for name, _ in _threads_ns(pids())):
        return result
    quiet = [result] if is_quiet else []
    passes, patience_s = (2, _PATIENCE_S) if is_first else (1, _PATIENCE_S / 5)
    ends_s = time.monotonic() + patience_s * scale
    while len(quiet) < passes and time.monotonic() < ends_s:
        result, is_quiet = _pass(measure, pids)
        if is_quiet:
            quiet.append(result)
    if quiet:
        return quiet[-1]
    warnings.warn("its JIT compiler never became idle", Unrepresentative, stacklevel=2)
    return result


def _pass(measure: Callable[[], _Result], pids: Callable[[], Iterable[int]]) -> tuple[_Result, bool]:
    """Return the result of one pass, and whether it was quiet."""
    before = _threads_ns(pids())
    result = measure()
    used = _threads_ns(pids()) - before
    compiling_ns = sum(ns for (name, _), ns in used.items() if name.startswith(_COMPILERS))
    return result, compiling_ns <= max(_SHARE_MAX * used.total(), _NEGLIGIBLE_NS)


def _threads_ns(pids: Iterable[int]) -> Counter[tuple[str, str]]:
    """Return the CPU time so far of each thread, by its name and id."""
    threads: Counter[tuple[str, str]] = Counter()
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").glob("*"):
            with suppress(OSError):  # it has just ended
                name = (thread / "comm").read_text()
                statistics = (thread / "schedstat").read_text()
                threads[name, thread.name] = int(statistics.split()[0])
    return threads
