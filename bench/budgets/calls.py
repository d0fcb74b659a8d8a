"""Counts the Python function calls on selected hosts in a simulation.

A call counts if Ottla's code is the caller or the callee. A call into a library or the simulator therefore
counts once, whatever happens inside, so upgrading them doesn't change the counts. Resuming a coroutine or
generator counts as a call. Functions written in C don't count.
"""

import sys
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from functools import cache
from types import FrameType

from ottla.sim.loop import current_host

Calls = dict[str, float]
"""Calls per request or record, by function, most frequent first."""


@contextmanager
def count_calls(hosts: Collection[str], *, per: int) -> Iterator[Calls]:
    """Count calls in a block that handles `per` requests or records. The result is filled in on exit."""
    totals = Counter[str]()

    def on_call(frame: FrameType, _event: str, _argument: object) -> None:
        if current_host() not in hosts:
            return
        module = _module_of(frame)
        if _is_ours(module) or _is_ours(_module_of(frame.f_back)):
            totals[f"{module}:{frame.f_code.co_qualname}"] += 1

    calls: Calls = {}
    previous = sys.gettrace()
    sys.settrace(on_call)
    try:
        yield calls
    finally:
        sys.settrace(previous)

    calls.update((function, total / per) for function, total in totals.most_common())


def _module_of(frame: FrameType | None) -> str:
    return "" if frame is None else frame.f_globals.get("__name__", "")


@cache
def _is_ours(module: str) -> bool:
    return module.startswith("ottla.") and not module.startswith("ottla.sim.")
