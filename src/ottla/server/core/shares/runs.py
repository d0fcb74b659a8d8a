"""Run-length encoding for record delivery states.

This makes the cost of a change depend on the number of runs, rather than the number of records.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from ottla.server.core.shares.record_state import FINAL_STATES, RecordState

NO_WRITE: Final = 0
_NO_MEMBER: Final = ""


class Run(NamedTuple):
    """A range of consecutive records that share the same state."""

    first: int
    last: int
    state: RecordState
    delivery_count: int
    member_id: str = _NO_MEMBER
    """The member that has acquired the records."""
    lock_until_ms: int = 0
    write_id: int = NO_WRITE
    """The id of the pending state write or dead-letter copy. `state` takes effect once that operation
    completes."""
    reason: str = ""
    """Why the records are in the ARCHIVING state, or an empty string if a previous leader put them there."""

    @property
    def is_available(self) -> bool:
        return self.state is RecordState.AVAILABLE and not self.write_id

    @property
    def is_locked(self) -> bool:
        """Whether a member has acquired the records and hasn't acknowledged them yet."""
        return self.state is RecordState.ACQUIRED

    @property
    def is_finished(self) -> bool:
        return self.state in FINAL_STATES and not self.write_id


class Runs(list[Run]):
    """A list of runs in offset order, in which adjacent runs with the same state are merged."""

    def overlapping(self, first: int, last: int) -> list[Run]:
        """Return the runs that overlap the offset range from `first` to `last`."""
        return self[self._position(first) : bisect_right(self, last, key=_first_offset)]

    def change(self, first: int, last: int, change: Callable[[Run], Run]) -> None:
        """Apply `change` to any records from `first` to `last`, splitting runs as needed."""
        if first > last:
            return

        low = self._position(first)
        high = bisect_right(self, last, key=_first_offset)
        changed: list[Run] = []
        for run in self[low:high]:
            inside = run._replace(first=max(run.first, first), last=min(run.last, last))
            if run.first < first:
                changed.append(run._replace(last=min(run.last, first - 1)))
            if inside.first <= inside.last:
                changed.append(change(inside))
            if run.last > last:
                changed.append(run._replace(first=last + 1))

        # Merge with the neighbouring runs, which may now have the same state.
        left = self[max(0, low - 1) : low]
        right = self[high : high + 1]
        self[low - len(left) : high + len(right)] = _joined([*left, *changed, *right])

    def change_all(self, change: Callable[[Run], Run]) -> None:
        self[:] = _joined([change(run) for run in self])

    def _position(self, offset: int) -> int:
        """Return the index of the run that contains `offset`, or else of the last run before it."""
        return max(0, bisect_right(self, offset, key=_first_offset) - 1)


def _first_offset(run: Run) -> int:
    return run.first


def _joined(runs: Iterable[Run]) -> list[Run]:
    """Merge adjacent runs that have the same state."""
    joined: list[Run] = []
    for run in runs:
        if joined and joined[-1][2:] == run[2:]:
            joined[-1] = joined[-1]._replace(last=run.last)
        else:
            joined.append(run)
    return joined
