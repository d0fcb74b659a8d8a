"""Decides which heartbeats should report the tasks' restore progress."""

from collections.abc import Mapping

from ottla.streams.group.tasks import ChangelogProgress, TaskId


class ProgressReports:
    """Schedules a member's progress reports.

    The member reports once per interval, and also whenever a task's lag crosses the acceptable threshold.
    """

    def __init__(self) -> None:
        self._interval_ms = self._acceptable_lag = 0
        self._last: Mapping[TaskId, ChangelogProgress] | None = None
        self._last_s = 0.0

    def configure(self, interval_ms: int, acceptable_lag: int) -> None:
        """Apply the group's settings."""
        self._interval_ms = interval_ms
        self._acceptable_lag = acceptable_lag

    def next_report(
        self, progress: Mapping[TaskId, ChangelogProgress], now_s: float
    ) -> Mapping[TaskId, ChangelogProgress] | None:
        """Return `progress` if the next heartbeat must report it. Call `reset` if that heartbeat fails."""
        is_recent = now_s < self._last_s + self._interval_ms / 1000
        if self._last is not None and is_recent and self._summary(progress) == self._summary(self._last):
            return None

        self._last = progress
        self._last_s = now_s
        return progress

    def reset(self) -> None:
        """Force a report in the next heartbeat, because the coordinator may have missed the last one."""
        self._last = None

    def _summary(self, progress: Mapping[TaskId, ChangelogProgress]) -> dict[TaskId, bool]:
        return {id_: task.is_within(self._acceptable_lag) for id_, task in progress.items()}
