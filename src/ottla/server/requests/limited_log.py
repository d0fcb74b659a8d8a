"""Log lines that any client can cause, limited so that they can't fill the disk."""

import logging
from typing import Final

from ottla.protocol.now import Now

_LINES_PER_SECOND_MAX: Final = 20


class LimitedLog:
    """Writes a limited number of lines per second, and counts the others."""

    def __init__(self, logger: logging.Logger, summary: str) -> None:
        """`summary` is the line about the omitted ones, with `%s` for their number."""
        self._logger, self._summary = logger, summary
        self._second = self._logged = self._omitted = 0

    def info(self, now: Now, text: str, *arguments: object) -> None:
        second = now.mono_ms // 1_000
        if second != self._second:
            if self._omitted:
                self._logger.info(self._summary, self._omitted)
            self._second, self._logged, self._omitted = second, 0, 0
        if self._logged == _LINES_PER_SECOND_MAX:
            self._omitted += 1
            return
        self._logged += 1
        self._logger.info(text, *arguments)
