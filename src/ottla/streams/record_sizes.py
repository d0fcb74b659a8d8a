"""Detects results that are too large for the producer, early enough to skip their input record."""

from collections.abc import Sequence
from typing import Final

from ottla.link.producer.batch import record_size
from ottla.link.producer.settings import ProducerSettings
from ottla.records.batch import HEADER_SIZE
from ottla.records.records import Header

RECORD_BYTES_MAX: Final = ProducerSettings.max_request_size - HEADER_SIZE
_SMALL_BYTES: Final = RECORD_BYTES_MAX // 2


def is_too_large(key: bytes | None, value: bytes | None, headers: Sequence[Header] = ()) -> bool:
    """Return whether a record exceeds `max.request.size`."""
    if not headers and len(key or b"") + len(value or b"") < _SMALL_BYTES:
        return False  # avoids computing the exact size, which is slower
    return record_size(key, value, headers) > RECORD_BYTES_MAX
