"""Caches the results of plain steps after a task fails, so that a retry doesn't repeat those calls.

A task can commit only between input records, but a single record or timer can release many results. Unlike an
asynchronous call, a plain step can't wait in place, so after a failure the task restarts from its last
commit.

For example, suppose that a record closes 30 windows, and a service accepts 10 calls per second. Each attempt
closes all 30 windows again, reuses the cached results, and adds 10 more. The attempt that reaches all 30 is
committed.
"""

import pickle
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ottla.streams.topology.work import Identity, Position, Work, identity_of, position_of

_CallId = tuple[bytes, int]
"""Identifies a call by its step, its arguments, and the number of identical calls so far."""


class WallTimerCall(NamedTuple):
    """One invocation of a wall-clock timer."""

    interval_ms: int
    now_ms: int


@dataclass(slots=True)
class CompletedCalls:
    """The results that attempts at one position have produced.

    They are kept until the task moves past that position.
    """

    results: dict[Identity, dict[_CallId, Any]] = field(default_factory=lambda: defaultdict(dict))
    timer_call: WallTimerCall | None = None
    """The call to repeat, if a wall-clock timer has failed."""
    _count: int = 0

    def has_grown(self) -> bool:
        """Return whether any results have been added since this method was last called."""
        before = self._count
        self._count = sum(map(len, self.results.values()))
        return self._count > before


class Slot(NamedTuple):
    """Where one call's result is stored."""

    results: dict[_CallId, Any]
    id: _CallId


class CallMemo:
    """One task's view of the calls that succeeded in earlier attempts."""

    def __init__(self, successes: Mapping[Position, CompletedCalls]) -> None:
        self.successes = successes
        """The cached calls. They cover only the positions at which a task is blocked, so nothing is cached
        during a first attempt."""
        self.passed: set[Position] = set()
        """The positions of the timers and held-back results that have run since the last commit."""
        self.timer_calls: dict[str, WallTimerCall] = {}
        """Each step's most recent timer call since the last commit."""
        self._counts = Counter[tuple[Identity, bytes]]()

    def slot(self, work: Work, *call: object) -> Slot | None:
        """Return the slot for the next call made for `work`, or None if its result isn't cached.

        `call` is the step and its arguments. Calls with different arguments never share a slot.
        """
        if not self.successes or (successes := self.successes.get(position_of(work))) is None:
            return None

        try:
            arguments = pickle.dumps(call)  # unlike the arguments, bytes are hashable and immutable
        except Exception:  # noqa: BLE001  # user classes may raise anything; the call is then just repeated
            return None

        identity = identity_of(work)
        self._counts[identity, arguments] += 1
        return Slot(successes.results[identity], (arguments, self._counts[identity, arguments]))

    def forget_unused(self) -> None:
        """Drop the results that a failed attempt didn't use, at every position that it reached.

        Arguments can differ between attempts, for example if they include the current time. The results of
        such calls would otherwise pile up.
        """
        for position in {identity[0] for identity, _ in self._counts} & self.successes.keys():
            results = self.successes[position].results
            for identity, calls in list(results.items()):
                for arguments, number in list(calls):
                    if number > self._counts[identity, arguments]:
                        del calls[arguments, number]
                if not calls:
                    del results[identity]

    def after_commit(self) -> None:
        self.passed.clear()
        self.timer_calls.clear()
        self._counts.clear()
