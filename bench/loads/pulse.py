"""A client that repeats an operation and records the time of each acknowledgement."""

import time
from collections.abc import Callable
from itertools import pairwise

from tests.support.repeated import Repeated

_PACE_S = 0.005


class Pulse(Repeated):
    """Repeats an operation in a thread while the `with` block runs."""

    def __init__(self, beat: Callable[[], object]) -> None:
        """`beat` must perform the operation and block until it is acknowledged."""
        super().__init__(self._record_beat, _PACE_S)
        self._beat = beat
        self._beats: list[float] = []

    def wait_for_beat(self) -> None:
        """Wait for the next acknowledgement."""
        before = len(self._beats)
        while len(self._beats) == before:
            assert self.is_running, "the client has failed"
            time.sleep(_PACE_S)

    def longest_pause_since(self, moment: float) -> float:
        """Return the longest time between two acknowledgements after `moment`, in seconds."""
        return max(after - before for before, after in pairwise(self._beats) if after > moment)

    def _record_beat(self) -> None:
        self._beat()
        self._beats.append(time.monotonic())
