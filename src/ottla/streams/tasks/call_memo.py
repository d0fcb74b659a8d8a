"""Remembers what plain steps have written for the work at which a task has failed, to spare a retry that.

A task can only commit between input records. But one record can release many results, and so can a timer.
Unlike an asynchronous call, a plain step can't wait in place, so the task starts again at its last commit.

Example: a record closes 30 windows, and a service accepts 10 calls a second. Each attempt closes all 30
windows again, uses the remembered results, and adds 10 more. The attempt that has all 30 is committed.
"""

import pickle
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ottla.streams.topology.work import Identity, Position, Work, identity_of, position_of

_CallId = tuple[bytes, int]
"""The step with its arguments, and the number of such calls so far."""


class WallTimerCall(NamedTuple):
    """A call of a wall-clock timer."""

    interval_ms: int
    now_ms: int


@dataclass(slots=True)
class CompletedCalls:
    """What the attempts at one position have achieved. It is kept until that position is passed."""

    results: dict[Identity, dict[_CallId, Any]] = field(default_factory=lambda: defaultdict(dict))
    timer_call: WallTimerCall | None = None
    """The call to repeat, if a wall-clock timer has failed."""
    _count: int = 0

    def has_grown(self) -> bool:
        """Return whether there are more results than at the last call of this method."""
        before = self._count
        self._count = sum(map(len, self.results.values()))
        return self._count > before


class Slot(NamedTuple):
    """The place for the result of one call."""

    results: dict[_CallId, Any]
    id: _CallId


class CallMemo:
    """One task's view of the successes of earlier attempts."""

    def __init__(self, successes: Mapping[Position, CompletedCalls]) -> None:
        self.successes = successes
        """Only the positions at which a task waits. So the first attempt remembers nothing."""
        self.passed: set[Position] = set()
        """The positions of the timers and held-back results that have run since the last commit."""
        self.timer_calls: dict[str, WallTimerCall] = {}
        """By step, the last call since the last commit."""
        self._counts = Counter[tuple[Identity, bytes]]()

    def slot(self, work: Work, *call: object) -> Slot | None:
        """Return the slot of the next call for `work`, or None if its result is not remembered.

        `call` is the step with its arguments. A call with other arguments never gets the same slot.
        """
        if not self.successes or (successes := self.successes.get(position_of(work))) is None:
            return None
        try:
            arguments = pickle.dumps(call)  # unlike the arguments, these bytes are hashable and never change
        except Exception:  # noqa: BLE001  # the user's classes can raise any error. The call is then repeated
            return None
        identity = identity_of(work)
        self._counts[identity, arguments] += 1
        return Slot(successes.results[identity], (arguments, self._counts[identity, arguments]))

    def forget_unused(self) -> None:
        """Drop the results that a failed attempt has not asked for, at each position that it has reached.

        Arguments can differ in each attempt, for example if they have the time. Their results would pile up.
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
