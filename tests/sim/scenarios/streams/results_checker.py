"""Checks the results of an application whose topics deliberately lose records."""

from collections.abc import Iterable

from ottla.sim.invariants import Invariant, Violation


class ResultsChecker:
    """Knows which numbered records were written, and which effects the destroyed topics may have had.

    The application joins each record with a table, and counts it. A result has the count and the number of
    the record. The number is negative if the table lacked the key.
    """

    def __init__(self) -> None:
        self.written = 0
        """The number of the last written record. Numbers start at 1."""
        self.may_lack_until = 0
        """Records up to this number may have been destroyed before they were counted."""
        self.may_lack_keys = False
        """Whether the changelog of the table was destroyed."""
        self.may_lack_counts_until = 0
        """Counts may jump up to the record with this number, because their changelog was destroyed."""
        self._seen: set[int] = set()
        self._counts: dict[str, int] = {}

    @property
    def is_complete(self) -> bool:
        return self._seen.issuperset(range(self.may_lack_until + 1, self.written + 1))

    def check(self, results: Iterable[tuple[str, int, int]]) -> None:
        """Check the next results, each with key, count and number. Raises Violation."""
        for key, count, signed in results:
            number = abs(signed)
            before = self._counts.get(key, 0)
            if number in self._seen:
                raise Violation(Invariant.EXACTLY_ONCE, f"record {number} was counted twice")
            if signed < 0 and not self.may_lack_keys:
                raise Violation(Invariant.EXACTLY_ONCE, f"the table lacked the key of record {number}")
            if count != before + 1 and number > self.may_lack_counts_until:
                raise Violation(
                    Invariant.EXACTLY_ONCE, f"record {number} changed a count from {before} to {count}"
                )
            self._seen.add(number)
            self._counts[key] = count

    def check_complete(self) -> None:
        """Raise Violation if a record that was not destroyed has no result."""
        missing = sorted(set(range(self.may_lack_until + 1, self.written + 1)) - self._seen)
        if missing:
            raise Violation(
                Invariant.EXACTLY_ONCE, f"{len(missing)} records were skipped, first {missing[0]}"
            )
