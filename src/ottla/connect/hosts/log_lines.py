"""Formats worker and task logs the same way as Kafka's workers do."""

import logging
import sys
from collections.abc import Callable
from typing import TextIO


class _ScrubbingFormatter(logging.Formatter):
    def __init__(self, line: str, scrub: Callable[[str], str]) -> None:
        super().__init__(line)
        self._scrub = scrub

    def format(self, record: logging.LogRecord) -> str:
        return self._scrub(super().format(record))


class _Handler(logging.StreamHandler[TextIO]):
    """A handler that drops the lines that it can't write.

    Python would otherwise print those lines with their secrets unmasked.
    """

    # Overrides a standard library method.
    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        if not isinstance(sys.exception(), OSError):
            super().handleError(record)


def log_to_stdout(context: str = "", scrub: Callable[[str], str] = str) -> None:
    """Send logs to standard output. `context` identifies the task, as in `[lab|task-0] ` (KIP-449)."""
    logging.addLevelName(logging.WARNING, "WARN")
    line = f"[%(asctime)s] %(levelname)s {context.replace('%', '%%')}%(message)s (%(name)s)"
    handler = _Handler(sys.stdout)
    handler.setFormatter(_ScrubbingFormatter(line, scrub))
    logging.basicConfig(level=logging.INFO, handlers=[handler], force=True)
