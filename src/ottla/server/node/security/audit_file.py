"""Writes the audit log file, rotating full files to `FILE.1`, `FILE.2` and so on."""

import logging
import os
from functools import partial
from typing import Final

from ottla.server.config.broker_values import BrokerValues
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.requests.audit_log import AuditLog
from ottla.server.runtime.loop.clock import Clock

_log = logging.getLogger("ottla.server")
BYTES_MAX: Final = 100 * 1024 * 1024
_OLDER_FILES_MAX: Final = 9
_MODE: Final = 0o640
"""File permissions. The owner's Unix group may read the file, for example to ship it to a central log."""
_STANDARD_STREAMS: Final = {"/dev/stdout": 1, "/dev/stderr": 2}


def open_audit_log(values: BrokerValues, clock: Clock) -> AuditLog:
    """Open the audit log at `ottla.audit.log.file`. Raises StorageError."""
    path = values.text("ottla.audit.log.file")
    try:
        append_line(path, "")
    except OSError as error:
        raise StorageError(
            f"Can't write the audit log {path}: {error.strerror}. Change ottla.audit.log.file."
        ) from None
    return AuditLog(partial(_append_or_report, path), clock)


def _append_or_report(path: str, line: str) -> None:
    try:
        append_line(path, line + "\n")
    except OSError as error:
        _log.error("Can't write the audit log %s: %s. Lost: %s", path, error.strerror, line)


def append_line(path: str, line: str) -> None:
    """Append a line, reopening the file each time so that other programs can rotate it."""
    with open(path, "a", encoding="utf-8", errors="backslashreplace", opener=_open) as file:
        file.write(line)
        # A pipe has no position, and a link such as /dev/stdout must not be renamed.
        is_full = file.seekable() and file.tell() >= BYTES_MAX and not os.path.islink(path)

    if is_full:
        for number in range(_OLDER_FILES_MAX, 0, -1):
            newer = f"{path}.{number - 1}" if number > 1 else path
            if os.path.exists(newer):
                os.replace(newer, f"{path}.{number}")


def _open(path: str, flags: int) -> int:
    # Linux can't open a standard stream by name if it is a socket or another user's pipe.
    if path in _STANDARD_STREAMS:
        return os.dup(_STANDARD_STREAMS[path])
    return os.open(path, flags, _MODE)
