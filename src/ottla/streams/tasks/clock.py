"""The times of a task, and its timers."""

from collections.abc import Mapping

from ottla.streams.processors.idling import IdleTimers
from ottla.streams.topology.graph import SavedTime
from ottla.streams.topology.offset_metadata import STREAM_TIME
from ottla.streams.topology.timers import Timers


class TaskClock:
    """The wall-clock time and the stream time of a task, and the times that its steps save."""

    def __init__(self, now_ms: int, saved_ms: Mapping[str, int]) -> None:
        self.now_ms = now_ms
        """The time by the wall clock."""
        self._saved = {name: SavedTime(ms) for name, ms in saved_ms.items()}
        """The times of removed steps are kept, like their state."""
        self.stream_time = self.saved_time(STREAM_TIME)
        """The latest timestamp of all records."""
        self.wall_timers = Timers()
        self.stream_timers = Timers()
        self.stream_timers.handled_ms = self.stream_time.ms
        self.idle_timers = IdleTimers()

    def saved_time(self, name: str) -> SavedTime:
        """See `ProcessorContext.saved_time`."""
        return self._saved.setdefault(name, SavedTime(-1))

    def saved_ms(self) -> dict[str, int]:
        """Return the value of each saved time, by name."""
        return {name: time.ms for name, time in self._saved.items()}

    def restore(self, saved_ms: Mapping[str, int]) -> None:
        """Go back to an earlier result of `saved_ms`."""
        for name, ms in saved_ms.items():
            self._saved[name].ms = ms
