"""The format of the log of a worker and its tasks, which is that of Kafka's workers."""

import logging
import sys
from collections.abc import Callable
from typing import TextIO


class _Scrubbing(logging.Formatter):
    def __init__(self, line: str, scrub: Callable[[str], str]) -> None:
        super().__init__(line)
        self._scrub = scrub

    def format(self, record: logging.LogRecord) -> str:
        return self._scrub(super().format(record))


class _Handler(logging.StreamHandler[TextIO]):
    """Drops a line that can't be written. Python would print it with a traceback, and with its secrets."""

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802  # the name is the library's
        if not isinstance(sys.exception(), OSError):
            super().handleError(record)


def log_to_stdout(context: str = "", scrub: Callable[[str], str] = str) -> None:
    """Write the log to the standard output. `context` names a task, as in `[lab|task-0] ` (KIP-449)."""
    logging.addLevelName(logging.WARNING, "WARN")
    line = f"[%(asctime)s] %(levelname)s {context.replace('%', '%%')}%(message)s (%(name)s)"
    handler = _Handler(sys.stdout)
    handler.setFormatter(_Scrubbing(line, scrub))
    logging.basicConfig(level=logging.INFO, handlers=[handler], force=True)
