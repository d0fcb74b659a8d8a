"""A task's clocks and timers."""

from collections.abc import Mapping
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.streams.processors.idling import IdleTimers
from ottla.streams.topology.graph import SavedTime
from ottla.streams.topology.offset_metadata import STREAM_TIME
from ottla.streams.topology.timers import Timers, WallTimers
from ottla.streams.topology.work import describe_work

_CLOCK_SKEW_MS: Final = 1_000
"""How far apart two correctly set clocks may be."""
_REMEDY: Final = (
    "If a device's clock is fast, give the input topic message.timestamp.type=LogAppendTime, or return "
    "min(device time, record.timestamp) from the `timestamp` function of `app.stream`."
)


class TaskClock:
    """Tracks a task's wall-clock time and stream time, and the times that its steps save."""

    def __init__(self, now_ms: int, saved_ms: Mapping[str, int], due_ms: Mapping[int, int]) -> None:
        self.now_ms = now_ms
        """The current wall-clock time."""
        self._saved = {name: SavedTime(ms) for name, ms in saved_ms.items()}
        """The saved times, by name. If a step has been removed, its times are still kept, just like its
        state."""
        self.stream_time = self.saved_time(STREAM_TIME)
        """The latest timestamp of any record."""
        self.moved_by: RawRecord | None = None
        """The record that last advanced the stream time, or None if that happened before the task started."""
        self.wall_timers = WallTimers(due_ms)
        self.stream_timers = Timers()
        self.stream_timers.handled_ms = self.stream_time.ms
        self.idle_timers = IdleTimers()

    def saved_time(self, name: str) -> SavedTime:
        """See `ProcessorContext.saved_time`."""
        return self._saved.setdefault(name, SavedTime(-1))

    def explain_late(self, timestamp_ms: int) -> str:
        """Explain why a record is late if a clock that runs fast is the cause. Otherwise, return "".

        A fast clock is the cause when the stream time is in the future, but the record's timestamp isn't.
        """
        if not timestamp_ms <= self.now_ms + _CLOCK_SKEW_MS < self.stream_time.ms:
            return ""
        ahead_s = round((self.stream_time.ms - self.now_ms) / 1000)
        origin = "" if self.moved_by is None else f" It was advanced by {describe_work(self.moved_by)}."
        return f"The stream time is {ahead_s} s ahead of the wall clock.{origin} {_REMEDY}"

    def saved_ms(self) -> dict[str, int]:
        """Return the value of each saved time, by name."""
        return {name: time.ms for name, time in self._saved.items()}

    def restore(self, saved_ms: Mapping[str, int]) -> None:
        """Roll back to an earlier result of `saved_ms`."""
        for name, ms in saved_ms.items():
            self._saved[name].ms = ms
