"""Compares recursive schemas using coinduction.

While a pair of schemas is being compared, we assume that the pair is compatible.
"""

from collections.abc import Callable, Hashable, Iterable
from itertools import islice
from typing import Final

from ottla.schemas.conflicts import Budget, Conflict

CONFLICTS_MAX: Final = 10


class ComparisonCache:
    """Caches the result for each pair of schemas, so that shared parts are only compared once."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._compatible: dict[Hashable, None] = {}
        """The pairs that are assumed or known to be compatible, oldest first."""
        self._conflicts: dict[Hashable, list[Conflict]] = {}

    def conflicts(self, pair: Hashable, compare: Callable[[], Iterable[Conflict]]) -> list[Conflict]:
        """Return the first few conflicts in a pair. Raises InvalidSchema if the budget runs out."""
        self._budget.spend()
        if pair in self._compatible or pair in self._conflicts:
            return self._conflicts.get(pair, [])

        count = len(self._compatible)
        self._compatible[pair] = None
        conflicts = list(dict.fromkeys(islice(compare(), CONFLICTS_MAX)))
        if conflicts:
            self._conflicts[pair] = conflicts
            while len(self._compatible) > count:  # later results may have assumed this pair is compatible
                self._compatible.popitem()
        return conflicts
