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
from typing import Generic, NamedTuple, TypeVar

from bench.figures import Unrepresentative

_Result = TypeVar("_Result")
_COMPILERS = ("C1 Compiler", "C2 Compiler")
"""The names of HotSpot's threads start with these."""
_SHARE_MAX = 0.05
_NEGLIGIBLE_NS = 20_000_000
_PATIENCE_S = 90


class _Pass(NamedTuple, Generic[_Result]):
    """One execution of a measurement."""

    result: _Result
    is_quiet: bool
    warned: list[warnings.WarningMessage]


def when_warm(
    measure: Callable[[], _Result], pids: Callable[[], Iterable[int]], scale: float, *, is_first: bool = True
) -> _Result:
    """Repeat a measurement, and return the result of the second pass that is quiet.

    In a quiet pass, compilers use at most 5 % of the CPU time of the processes `pids`. Gives up 90 s times
    `scale` after the first pass, and warns with Unrepresentative if none was quiet. Unless `is_first`, the
    processes have done this work before, and one quiet pass is enough.
    Processes without a JVM are measured once. Only the warnings of the returned pass reach the caller.
    """
    passes = [_pass(measure, pids)]
    if any(name.startswith(_COMPILERS) for name, _ in _threads_ns(pids())):
        wanted, patience_s = (2, _PATIENCE_S) if is_first else (1, _PATIENCE_S / 5)
        ends_s = time.monotonic() + patience_s * scale
        while sum(each.is_quiet for each in passes) < wanted and time.monotonic() < ends_s:
            passes.append(_pass(measure, pids))
    reported = ([each for each in passes if each.is_quiet] or passes)[-1]
    if not reported.is_quiet:
        warnings.warn("its JIT compiler never became idle", Unrepresentative, stacklevel=2)
    for warning in reported.warned:
        warnings.warn(warning.message, stacklevel=2)
    return reported.result


def compiling_s(pid: int) -> float:
    """Return the CPU time so far of the JIT compilers of a process. It is 0 without a JVM."""
    return sum(ns for (name, _), ns in _threads_ns([pid]).items() if name.startswith(_COMPILERS)) / 1e9


def _pass(measure: Callable[[], _Result], pids: Callable[[], Iterable[int]]) -> _Pass[_Result]:
    before = _threads_ns(pids())
    with warnings.catch_warnings(record=True, action="always", category=Unrepresentative) as warned:
        result = measure()
    used = _threads_ns(pids()) - before
    compiling_ns = sum(ns for (name, _), ns in used.items() if name.startswith(_COMPILERS))
    return _Pass(result, compiling_ns <= max(_SHARE_MAX * used.total(), _NEGLIGIBLE_NS), warned or [])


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
