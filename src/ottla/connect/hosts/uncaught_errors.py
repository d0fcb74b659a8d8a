"""Reports uncaught errors safely. Python's default would print messages that may quote records."""

import asyncio
import logging
import threading
from functools import partial
from typing import Any

from ottla.client.runtime.error_details import log_failure
from ottla.client.serdes.invalid_data import describe_error
from ottla.connect.api.errors import ConnectError, TaskStopped, explain
from ottla.connect.core.task_spec import TaskProgress

_log = logging.getLogger("ottla.connect")


def report_uncaught_errors(progress: TaskProgress) -> None:
    """Log this process's uncaught errors, and surface thread errors as task warnings."""
    threading.excepthook = partial(_on_thread_error, progress)
    asyncio.get_running_loop().set_exception_handler(_on_loop_error)


def _on_thread_error(progress: TaskProgress, arguments: threading.ExceptHookArgs) -> None:
    error = arguments.exc_value
    if error is None or isinstance(error, SystemExit | TaskStopped):
        return
    reason = f" {error}" if isinstance(error, ConnectError) else ""
    warning = f"A connector thread failed: {describe_error(error)}.{reason}"
    progress.thread_warning = warning
    log_failure(_log, error, "%s", warning)


def _on_loop_error(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Log the error without setting a task warning, since the event loop keeps running."""
    error = context.get("exception")
    if error is None:
        _log.warning("%s", context["message"])
    elif not isinstance(error, TaskStopped | asyncio.CancelledError):
        log_failure(_log, error, "An event loop callback failed: %s", explain(error))
