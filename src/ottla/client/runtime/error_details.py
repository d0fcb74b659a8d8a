"""The opt-in logger for full error messages and tracebacks.

Ordinary log lines omit the message of an error from application code, because it may quote a record. This
logger shows it. It never inherits a level, so setting the root logger to DEBUG can't expose records.
"""

import logging
from collections.abc import Iterator
from itertools import count
from traceback import format_exception
from typing import Final

from ottla.protocol.errors import KafkaError

DETAILS_LOGGER: Final = "ottla.error_details"
_HINT: Final = f" [for the full error, which may quote records, set the logger {DETAILS_LOGGER} to DEBUG]"
_hints = count()
"""Counts the lines that could carry the hint. Only the first one in the process does."""
_details_log = logging.getLogger(DETAILS_LOGGER)


def log_failure(
    log: logging.Logger, error: BaseException, message: str, *args: object, level: int = logging.WARNING
) -> None:
    """Log `message % args`, which must not quote a record, and then the details of `error` if enabled."""
    if log.isEnabledFor(level) and not _is_enabled() and _has_details(error) and next(_hints) == 0:
        first_line, newline, frames = (message % args).partition("\n")
        log.log(level, "%s", f"{first_line}{_HINT}{newline}{frames}", stacklevel=2)
    else:
        log.log(level, message, *args, stacklevel=2)
    log_details(error)


def log_details(error: BaseException) -> None:
    """Log the message and traceback of `error` and its causes, if the user has enabled that by name."""
    if _is_enabled():
        tracebacks = ("".join(format_exception(cause, chain=False)) for cause in _chain(error))
        # Use WARNING, because Python drops lower levels in a program that hasn't configured a handler.
        _details_log.warning("%s", "Caused by:\n".join(tracebacks).rstrip())


def _is_enabled() -> bool:
    return _details_log.level != logging.NOTSET and _details_log.isEnabledFor(logging.WARNING)


def _has_details(error: BaseException) -> bool:
    """Return whether the ordinary line may omit a message. Ottla's own errors are logged in full."""
    return not all(isinstance(cause, KafkaError) for cause in _chain(error))


def _chain(error: BaseException) -> Iterator[BaseException]:
    """Yield an error and its causes, including those that `raise ... from None` hides to protect records."""
    seen = set()
    cause: BaseException | None = error
    while cause is not None and id(cause) not in seen:
        seen.add(id(cause))
        yield cause
        cause = cause.__context__ if cause.__cause__ is None else cause.__cause__
