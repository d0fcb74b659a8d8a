"""A pytest plugin that fails a test if a loop in a node's worker thread would hold the GIL when compiled.

A thread only gives up the GIL in interpreted code. So each turn of a loop in the wide build must call a
function outside that build, or else the event loop waits until the whole loop has ended. The check traces the
interpreted modules, and therefore needs neither a build nor a clock.
"""

import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from itertools import islice
from pathlib import Path
from traceback import walk_stack
from types import FrameType
from typing import Any

import pytest

from ottla.compiled import ROOT, WIDE_MODULES, source_of
from ottla.sim.loop import SimLoop

SHORT_LOOPS = {
    "primitives.Reader._long_varint": "a varint has at most five bytes",
    "primitives.put_unsigned_varint": "a varint has at most ten bytes",
    "varints._read": "a varint has at most ten bytes",
    "record_scan.RecordScan.advance": "one call scans a few thousand records and headers",
    "produce_response.ProduceResponse.count_errors": "one addition per element of the request",
    "offset_commit_response.OffsetCommitResponse.count_errors": "one addition per element of the request",
}
"""The functions whose loops may stay in compiled code, each with the reason."""

_COMPILED_FILES = {source_of(module) for module in WIDE_MODULES}
_CALLERS_MAX = 4
"""A node reaches an executor through at most `asyncio.to_thread` and the loop's `run_in_executor`."""

long_loops: set[str] = set()
"""The loops that have broken the rule since the last test ended."""


class _Worker:
    """Traces one call in a worker."""

    def __init__(self) -> None:
        self._interpreted_calls = 0

    def run(self, work: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        if sys.gettrace() is not None:  # a debugger, or coverage
            return work(*arguments, **options)

        sys.settrace(self._on_call)
        try:
            return work(*arguments, **options)
        finally:
            sys.settrace(None)

    def _on_call(self, frame: FrameType, _event: str, _value: Any) -> Any:
        code = frame.f_code
        if code.co_filename not in _COMPILED_FILES:
            self._interpreted_calls += 1
            return None

        if code.co_name == "<genexpr>" and frame.f_trace:  # a built-in function is resuming it, as in a loop
            return frame.f_trace

        name = _name(code.co_filename, code.co_qualname)
        return None if name in SHORT_LOOPS else partial(self._on_line, name, {})

    def _on_line(self, name: str, calls_at: dict[int, int], frame: FrameType, event: str, _value: Any) -> Any:
        """Report an instruction that runs again, although no interpreted function has run in between."""
        if event == "line":
            if calls_at.get(frame.f_lasti) == self._interpreted_calls:
                long_loops.add(name)
            calls_at[frame.f_lasti] = self._interpreted_calls
        return frame.f_trace


@cache
def _name(file: str, function: str) -> str:
    """Return a function's name with its module's. A comprehension belongs to the enclosing function."""
    return f"{Path(file).stem}.{function.partition('.<locals>')[0]}"


def _traced(work: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap `work` in a tracer if a node is submitting it."""
    callers = (frame.f_code.co_filename for frame, _ in islice(walk_stack(sys._getframe(2)), _CALLERS_MAX))
    is_from_node = any(caller.startswith(f"{ROOT}/ottla/server/") for caller in callers)
    return partial(_Worker().run, work) if is_from_node else work


@pytest.fixture(scope="session", autouse=True)
def _traces_workers() -> Iterator[None]:
    submit = ThreadPoolExecutor.submit
    run_inline = SimLoop.run_in_executor

    def submit_traced(pool: Any, work: Any, /, *arguments: Any, **options: Any) -> Any:
        return submit(pool, _traced(work), *arguments, **options)

    def run_traced(loop: Any, executor: Any, work: Any, *arguments: Any) -> Any:
        return run_inline(loop, executor, _traced(work), *arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ThreadPoolExecutor, "submit", submit_traced)
        patch.setattr(SimLoop, "run_in_executor", run_traced)
        yield


@pytest.fixture(autouse=True)
def _has_no_long_loops() -> Iterator[None]:
    yield
    found = sorted(long_loops)
    long_loops.clear()
    assert not found, (
        f"When compiled, a loop in {found} would hold the GIL in a worker thread. Call an interpreted "
        "function in each turn. If the loop is always short, list it in `SHORT_LOOPS` instead."
    )
