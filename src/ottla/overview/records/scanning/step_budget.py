"""Limits the time and memory used by one read step, no matter how many topics it reads."""

import asyncio
from typing import Final

_STEP_S: Final = 0.3
_HELD_BYTES_MAX: Final = 2**24


class StepBudget:
    """Tracks the time and memory that a step has used so far."""

    def __init__(self, held_bytes: int) -> None:
        self.held_bytes = held_bytes
        """The estimated memory used by all the matching records."""
        self.has_advanced = False
        self._clock = asyncio.get_running_loop().time
        self._deadline_s = self._clock() + _STEP_S

    @property
    def is_full(self) -> bool:
        return self.held_bytes > _HELD_BYTES_MAX

    @property
    def is_late(self) -> bool:
        """Whether it is time to stop fetching.

        This is always False until the step has made some progress, because otherwise a slow read would never
        finish.
        """
        return self.has_advanced and self._clock() > self._deadline_s

    @property
    def is_exceeded(self) -> bool:
        """Whether to stop immediately, even though that discards fetched data."""
        return self.is_full or self._clock() > self._deadline_s + _STEP_S
