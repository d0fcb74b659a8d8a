"""Logs the tools' warnings and errors to stderr, in Kafka's log format."""

import sys
import time


def local_time() -> str:
    """Return the current local time, formatted like `2026-01-31 12:00:00,123`."""
    nanoseconds = time.time_ns()
    date_time = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(nanoseconds // 1_000_000_000))
    return f"{date_time},{nanoseconds // 1_000_000 % 1000:03}"


def log(level: str, message: str, logger: str, error: Exception | None = None) -> None:
    """Print a line like `[2026-01-31 12:00:00,123] WARN message (logger)`, then `error`'s stack trace."""
    line = f"[{local_time()}] {level} {message} ({logger})\n"
    if error is not None:
        from ottla.cli.java.exceptions import format_stack_trace

        line += format_stack_trace(error)
    sys.stderr.write(line)


def log_trace(error: Exception, logger: str) -> None:
    """Log an error, using its stack trace as the message."""
    from ottla.cli.java.exceptions import format_stack_trace

    log("ERROR", format_stack_trace(error), logger)
