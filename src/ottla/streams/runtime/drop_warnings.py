"""Warns about dropped records without logging a line for each one."""

import logging
from math import inf
from typing import Final

from ottla.streams.tasks.task import StreamTask

_CAUSE_INTERVAL_S: Final = 60
_DROPPED: Final = (
    "Task %s has dropped %d record(s) so far. Records are dropped if they are too late for their window, "
    "are missing a key or value, have no matching table row in an inner join, or fail to be processed."
)
_log = logging.getLogger("ottla.streams")


class DropWarnings:
    """Rate-limits one task's warnings about dropped records."""

    def __init__(self, task: StreamTask) -> None:
        self._task = task
        self._next_count = 1
        self._next_cause_s = -inf

    def log_if_due(self, now_s: float) -> None:
        """Log a warning if one is due.

        Dropped records are logged when their count reaches 1, 10, 100 and so on. If a fast clock is making
        records late, that is also logged, at most once a minute.
        """
        runner = self._task.runner
        if runner.dropped_records >= self._next_count:
            self._next_count = 10 ** len(str(runner.dropped_records))
            _log.warning(_DROPPED, self._task.id, runner.dropped_records)
        if runner.late_cause and now_s >= self._next_cause_s:
            self._next_cause_s = now_s + _CAUSE_INTERVAL_S
            _log.warning("Task %s is receiving late records. %s", self._task.id, runner.late_cause)
        runner.late_cause = ""
