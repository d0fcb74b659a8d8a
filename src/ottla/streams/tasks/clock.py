"""A task's clocks and timers."""

from collections.abc import Mapping
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.streams.processors.idling import IdleTimers
from ottla.streams.topology.graph import SavedTime
from ottla.streams.topology.offset_metadata import STREAM_TIME, OffsetMetadata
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

    def __init__(self, now_ms: int, metadata: OffsetMetadata) -> None:
        self.now_ms = now_ms
        """The current wall-clock time."""
        self._saved = {name: SavedTime(ms) for name, ms in metadata.times.items()}
        """The saved times, by name. If a step has been removed, its times are still kept, just like its
        state."""
        self.stream_time = self.saved_time(STREAM_TIME)
        """The latest timestamp of any record."""
        self.moved_by: RawRecord | None = None
        """The record that last advanced the stream time, or None if that happened before the task started."""
        self.wall_timers = WallTimers(metadata.due_ms, _first_timer_ms(now_ms, metadata))
        self.stream_timers = Timers()
        self.idle_timers = IdleTimers()

    @property
    def next_due_ms(self) -> int:
        """When the next wall-clock timer or idle timer is due. A due timer needs a check."""
        return 0 if self.wall_timers.is_waiting else min(self.wall_timers.next_ms, self.idle_timers.next_ms)

    @property
    def timer_result_ms(self) -> int:
        """The earliest timestamp that isn't late for a window, unless the stream time is in the future."""
        return min(self.stream_time.ms, self.now_ms)

    def move_to(self, now_ms: int) -> None:
        """Follow the wall clock. If it has been set back, the timers keep their remaining times."""
        if now_ms < self.now_ms:
            self.shift(now_ms - self.now_ms)
        self.now_ms = now_ms
        self.wall_timers.start_waiting(now_ms)

    def shift(self, change_ms: int) -> None:
        """Set the clock by this much, without letting any time pass for the timers."""
        self.now_ms += change_ms
        self.wall_timers.shift(change_ms)
        self.idle_timers.shift(change_ms)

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


def _first_timer_ms(now_ms: int, metadata: OffsetMetadata) -> int:
    """Return the time for wall-clock timers until the task's first check has finished.

    This is the time of their last stored call. Without one, or if the clock has been set back since then,
    only the stream time shows how far the task has read.
    """
    called_ms = metadata.timer_ms
    if called_ms is None:
        called_ms = max(
            (due_ms - interval_ms for interval_ms, due_ms in metadata.due_ms.items()), default=None
        )
    if called_ms is not None and called_ms <= now_ms:
        return called_ms

    stream_ms = metadata.times.get(STREAM_TIME, -1)
    return min(stream_ms, now_ms) if stream_ms >= 0 else now_ms
