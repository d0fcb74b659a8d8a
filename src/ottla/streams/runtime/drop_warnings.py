"""Warns of the records that a task drops, without a line in the log for each."""

import logging
from math import inf
from typing import Final

from ottla.streams.tasks.task import StreamTask

_CAUSE_INTERVAL_S: Final = 60
_DROPPED: Final = (
    "Records that task %s has dropped: %d. They were too late for their window, lacked a key or value, "
    "found no row in the table of an inner join, or failed."
)
_log = logging.getLogger("ottla.streams")


class DropWarnings:
    """The warnings of one task."""

    def __init__(self, task: StreamTask) -> None:
        self._task = task
        self._next_count = 1
        self._next_cause_s = -inf

    def log_if_due(self, now_s: float) -> None:
        """Log at 1, 10, 100 and so on dropped records, and each minute while a fast clock is a cause."""
        runner = self._task.runner
        if runner.dropped_records >= self._next_count:
            self._next_count = 10 ** len(str(runner.dropped_records))
            _log.warning(_DROPPED, self._task.id, runner.dropped_records)
        if runner.late_cause and now_s >= self._next_cause_s:
            self._next_cause_s = now_s + _CAUSE_INTERVAL_S
            _log.warning("Records are late in task %s. %s", self._task.id, runner.late_cause)
        runner.late_cause = ""
