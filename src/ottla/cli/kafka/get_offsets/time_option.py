"""Parses the option `--time` of `kafka-get-offsets`. Errors of the tool without a stack trace."""

from typing import Final

from ottla.cli.java.exceptions import TerseFailure
from ottla.cli.java.number import LONG, is_number
from ottla.client.core.admin.offsets import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
)

_TIMES: Final = {
    "latest": LATEST,
    "earliest": EARLIEST,
    "max-timestamp": MAX_TIMESTAMP,
    "earliest-local": EARLIEST_LOCAL,
    "latest-tiered": LATEST_TIERED,
    "earliest-pending-upload": EARLIEST_PENDING_UPLOAD,
}


def timestamp(text: str) -> int:
    """Parse a timestamp: a name like `latest`, or a number. Raises TerseFailure."""
    if text in _TIMES:
        return _TIMES[text]
    if not is_number(text, LONG):
        known = " / ".join(f"{value} or {word}" for word, value in _TIMES.items())
        raise TerseFailure(
            f"Malformed time argument {text}. Please use {known}, or a specified long format timestamp"
        )
    return int(text)
