"""Measure a JVM only after its JIT compiler has finished with the code of that measurement.

Until then, Apache Kafka needs up to five times as much CPU time. No general load can replace this warm-up:
each kind of request has its own code, and a new kind makes the JVM compile shared code again.
"""

import time
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

_Result = TypeVar("_Result")
_COMPILERS = ("C1 Compiler", "C2 Compiler")
"""The names of HotSpot's threads start with these."""
_SHARE_MAX, _NEGLIGIBLE_NS = 0.05, 20_000_000
_PATIENCE_S = 90


def when_warm(measure: Callable[[], _Result], pids: Callable[[], Iterable[int]], scale: float) -> _Result:
    """Repeat a measurement until compilers use at most 5 % of the CPU time of the processes `pids`.

    Returns the last result. Gives up with a warning after 90 s times `scale`. Processes without a JVM are
    measured once.
    """
    ends_s = time.monotonic() + _PATIENCE_S * scale
    while True:
        before = _threads_ns(pids())
        result = measure()
        used = _threads_ns(pids()) - before
        compiling_ns = sum(ns for (name, _), ns in used.items() if name.startswith(_COMPILERS))
        if compiling_ns <= max(_SHARE_MAX * used.total(), _NEGLIGIBLE_NS):
            return result
        if time.monotonic() > ends_s:
            print(f"\nNot warm yet: the JVM compiled for {compiling_ns / used.total():.0%} of its CPU time.")
            return result


def _threads_ns(pids: Iterable[int]) -> Counter[tuple[str, str]]:
    """Return the CPU time so far of each thread, by its name and id."""
    threads: Counter[tuple[str, str]] = Counter()
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").glob("*"):
            with suppress(OSError):  # it has just ended
                name, statistics = (thread / "comm").read_text(), (thread / "schedstat").read_text()
                threads[name, thread.name] = int(statistics.split()[0])
    return threads
