"""The only place that reads the wall clock and the monotonic clock."""

import time
from collections.abc import Callable
from typing import Final

from ottla.server.core.state_machine.now import Now

_new: Final = tuple.__new__  # twice as fast as calling `Now(…)`, which every request needs


class Clock:
    """Reads the wall clock and the monotonic clock. Simulations pass in their own time functions."""

    __slots__ = ("_wall_s", "mono_s")

    def __init__(
        self, mono_s: Callable[[], float] = time.monotonic, wall_s: Callable[[], float] = time.time
    ) -> None:
        self.mono_s = mono_s
        """Returns the monotonic time. This is an attribute, not a method, because every request calls it."""
        self._wall_s = wall_s

    def now(self) -> Now:
        return _new(Now, (int(self.mono_s() * 1000), int(self._wall_s() * 1000)))

    def now_at(self, mono_s: float) -> Now:
        """Return the current time, reusing the monotonic time `mono_s` that the caller has just read."""
        return _new(Now, (int(mono_s * 1000), int(self._wall_s() * 1000)))

    def mono_ms(self) -> int:
        return int(self.mono_s() * 1000)
