"""Delays measuring a JVM until its JIT compiler has finished with the code under test.

Until then, Apache Kafka uses up to five times as much CPU time. A generic warm-up load isn't enough, because
each request type has its own code, and a new type makes the JVM recompile shared code.
"""

import time
import warnings
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Generic, NamedTuple, TypeVar

from bench.harness.figures import Unrepresentative

_Result = TypeVar("_Result")
_COMPILERS = ("C1 Compiler", "C2 Compiler")
"""The name prefixes of HotSpot's compiler threads."""
_SHARE_MAX = 0.05
_NEGLIGIBLE_NS = 20_000_000
_PATIENCE_S = 90


class _Pass(NamedTuple, Generic[_Result]):
    """One run of a measurement."""

    result: _Result
    is_quiet: bool
    warned: list[warnings.WarningMessage]


def when_warm(
    measure: Callable[[], _Result], pids: Callable[[], Iterable[int]], scale: float, *, is_first: bool = True
) -> _Result:
    """Repeat a measurement, and return the result of the second quiet pass.

    A pass is quiet if JIT compilers use at most 5 % of the CPU time of the processes in `pids`. If `is_first`
    is false, the processes have done this work before, so one quiet pass is enough. Processes without a JVM
    are measured only once.

    Gives up 90 s times `scale` after the first pass, and warns with Unrepresentative if no pass was quiet.
    Only the returned pass's warnings reach the caller.
    """
    passes = [_run_pass(measure, pids)]
    if any(name.startswith(_COMPILERS) for name, _ in _threads_ns(pids())):
        wanted, patience_s = (2, _PATIENCE_S) if is_first else (1, _PATIENCE_S / 5)
        ends_s = time.monotonic() + patience_s * scale
        while sum(each.is_quiet for each in passes) < wanted and time.monotonic() < ends_s:
            passes.append(_run_pass(measure, pids))

    reported = ([each for each in passes if each.is_quiet] or passes)[-1]
    if not reported.is_quiet:
        warnings.warn("its JIT compiler never became idle", Unrepresentative, stacklevel=2)
    for warning in reported.warned:
        warnings.warn(warning.message, stacklevel=2)
    return reported.result


def compiling_s(pid: int) -> float:
    """Return the CPU time that a process's JIT compilers have used, or 0 if it isn't a JVM."""
    return sum(ns for (name, _), ns in _threads_ns([pid]).items() if name.startswith(_COMPILERS)) / 1e9


def _run_pass(measure: Callable[[], _Result], pids: Callable[[], Iterable[int]]) -> _Pass[_Result]:
    before = _threads_ns(pids())
    with warnings.catch_warnings(record=True, action="always", category=Unrepresentative) as warned:
        result = measure()
    used = _threads_ns(pids()) - before
    compiling_ns = sum(ns for (name, _), ns in used.items() if name.startswith(_COMPILERS))
    return _Pass(result, compiling_ns <= max(_SHARE_MAX * used.total(), _NEGLIGIBLE_NS), warned or [])


def _threads_ns(pids: Iterable[int]) -> Counter[tuple[str, str]]:
    """Return the CPU time that each thread has used, keyed by thread name and id."""
    threads: Counter[tuple[str, str]] = Counter()
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").glob("*"):
            with suppress(OSError):  # the thread just exited
                name = (thread / "comm").read_text()
                statistics = (thread / "schedstat").read_text()
                threads[name, thread.name] = int(statistics.split()[0])
    return threads
