"""Compares recursive schemas: a pair that is being compared is assumed to be compatible (coinduction)."""

from collections.abc import Callable, Hashable, Iterable
from itertools import islice
from typing import Final

from ottla.schemas.conflicts import Budget, Conflict

CONFLICTS_MAX: Final = 10


class ComparisonCache:
    """Remembers the result for each pair, so that shared parts are compared once."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._compatible: dict[Hashable, None] = {}
        """The pairs that are assumed or known to be compatible, oldest first."""
        self._conflicts: dict[Hashable, list[Conflict]] = {}

    def conflicts(self, pair: Hashable, compare: Callable[[], Iterable[Conflict]]) -> list[Conflict]:
        """Return the first conflicts of a pair. Raises InvalidSchema if the budget is spent."""
        self._budget.spend()
        if pair in self._compatible or pair in self._conflicts:
            return self._conflicts.get(pair, [])
        count = len(self._compatible)
        self._compatible[pair] = None
        found = list(dict.fromkeys(islice(compare(), CONFLICTS_MAX)))
        if found:
            self._conflicts[pair] = found
            while len(self._compatible) > count:  # later results may rest on the wrong assumption
                self._compatible.popitem()
        return found
