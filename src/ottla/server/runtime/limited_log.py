"""Rate-limits the log lines that clients can trigger, so that clients can't fill the disk."""

import logging
from typing import Final

from ottla.server.core.state_machine.now import Now

_NAME_CHARACTERS_MAX: Final = 255
"""The maximum length of a name in a log line, which is enough for any valid topic name."""
_LINE_CHARACTERS: Final = 200
"""The number of characters that count as one extra line against the limit.

Characters are counted in a line's arguments, after escaping.
"""


class LimitedLog:
    """Writes a limited number of lines per period, and counts the lines that it drops."""

    def __init__(
        self, logger: logging.Logger, summary: str, *, lines_max: int = 20, period_ms: int = 1_000
    ) -> None:
        """`summary` is the message that reports dropped lines, with `%s` for the count."""
        self._logger = logger
        self._summary = summary
        self._lines_max = lines_max
        self._period_ms = period_ms
        self._period = self._logged = self._omitted = 0

    def info(self, now: Now, text: str, *arguments: object) -> None:
        self._write(logging.INFO, now, text, arguments)

    def warning(self, now: Now, text: str, *arguments: object) -> None:
        self._write(logging.WARNING, now, text, arguments)

    def _write(self, level: int, now: Now, text: str, arguments: tuple[object, ...]) -> None:
        if self.admits(now.mono_ms, *arguments):
            self._logger.log(level, text, *arguments)

    def admits(self, mono_ms: int, *arguments: object) -> bool:
        """Count a line with these arguments against the limit, and return whether it may be logged."""
        period = mono_ms // self._period_ms
        if period != self._period:
            if self._omitted:
                self._logger.info(self._summary, self._omitted)
            self._period = period
            self._logged = 0
            self._omitted = 0

        if self._logged >= self._lines_max:
            self._omitted += 1
            return False

        self._logged += 1 + len(ascii(arguments)) // _LINE_CHARACTERS
        return True


def shortened(name: str) -> str:
    """Truncate a client-supplied name if it is too long for the log."""
    return name if len(name) <= _NAME_CHARACTERS_MAX else f"{name[:_NAME_CHARACTERS_MAX]}..."
