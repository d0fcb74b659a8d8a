"""Validates the structure of every record in a batch, without decoding it (`DefaultRecord`).

Every produced record passes through this module. It behaves the same whether it is compiled or interpreted,
because none of its numbers exceed 64 bits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, final

from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.varints import INVALID_STRUCTURE, read_varint, read_varlong

if TYPE_CHECKING:
    from mypy_extensions import i64

    from ottla.protocol.records.batch import BatchHeader

_STEPS_MAX: Final = 5_000
_HEADER_SIZE: Final = 61
_CODEC_AND_TIMESTAMP_TYPE: Final = 0x0F
_NULL: Final = -1
_MARGIN: Final = bytes(32)
_WINDOW_BYTES: Final = 32 * 1024
_SMALL_WINDOW_BYTES: Final = 256
_LARGE_RECORD_BYTES: Final = 4 * 1024
_TRUNCATED: Final = "Incorrect declared batch size, premature EOF reached"


@final
class RecordScan:
    """A single pass over `count` records (at least one), which must exactly fill `data` from `start`.

    Compiled code is only fast on `bytes`, so the scan copies `data` one window at a time. When the records
    are large it uses small windows, so that most keys and values are never copied.
    """

    def __init__(self, data: bytes | bytearray | memoryview, start: i64, count: i64, size_max: i64) -> None:
        self.is_complete = False
        self.has_null_key = False
        self._delta_min: i64 = 0
        self._delta_max: i64 = 0
        self._data = data
        self._size: i64 = len(data)
        self._count = count
        self._record_size_max = size_max
        self._records_read: i64 = 0
        self._headers_left: i64 = 0
        self._at = start
        self._record_end = start
        has_large_records = self._size > count * _LARGE_RECORD_BYTES
        self._window_bytes: i64 = _SMALL_WINDOW_BYTES if has_large_records else _WINDOW_BYTES

    # These return an `int`, because adding anything to an `i64` can overflow silently.

    @property
    def timestamp_delta_min(self) -> int:
        return self._delta_min

    @property
    def timestamp_delta_max(self) -> int:
        return self._delta_max

    def advance(self) -> int:  # noqa: C901  # a single loop over local variables is faster
        """Scan the next few thousand records and headers, and return how many were scanned.

        Raises InvalidRecord.
        """
        steps: i64 = 0
        position = self._at
        window, start, limit = self._window_at(position)

        while steps < _STEPS_MAX:
            steps += 1
            if position >= limit:
                window, start, limit = self._window_at(position)

            is_header = self._headers_left > 0
            if is_header:
                self._headers_left -= 1
            else:
                size, position = _read_int(window, start, position)
                if size < 0 or size > self._record_size_max:
                    raise _invalid_size(size, self._record_size_max)
                self._record_end = position + size
                delta, position = _read_long(window, start, position + 1)  # skip the unused attributes byte
                offset, position = _read_int(window, start, position)
                self._add_record(delta, offset)

            key_size, position = _read_int(window, start, position)
            if key_size < 0:
                if is_header or key_size != _NULL:
                    raise InvalidRecord(INVALID_STRUCTURE)
                self.has_null_key = True
            else:
                position += key_size
                if position >= limit:
                    window, start, limit = self._window_at(position)

            value_size, position = _read_int(window, start, position)
            position += _length(value_size)
            if not is_header:
                if position >= limit:
                    window, start, limit = self._window_at(position)
                self._headers_left, position = _read_int(window, start, position)

            if self._headers_left <= 0:
                if self._headers_left < 0 or position != self._record_end:
                    raise InvalidRecord(INVALID_STRUCTURE)
                if self._records_read >= self._count:
                    self._finish(position)
                    break

        self._at = position
        return steps

    def _add_record(self, timestamp_delta: i64, offset_delta: i64) -> None:
        if offset_delta != self._records_read:
            raise InvalidRecord("The offsets of the records are not consecutive")
        if timestamp_delta < self._delta_min or not offset_delta:
            self._delta_min = timestamp_delta
        if timestamp_delta > self._delta_max or not offset_delta:
            self._delta_max = timestamp_delta
        self._records_read += 1

    def _finish(self, at: i64) -> None:
        if at > self._size:
            raise InvalidRecord(_TRUNCATED)
        if at < self._size:
            raise InvalidRecord("Incorrect declared batch size, records still remaining in file")
        self.is_complete = True

    def _window_at(self, at: i64) -> tuple[bytes, i64, i64]:
        """Return a copy of the data window at `at`, the window's position, and its usable limit.

        The window extends `_MARGIN` bytes past the limit, so that it includes all the varints before the next
        key or value.
        """
        if at >= self._size:
            raise InvalidRecord(_TRUNCATED)
        if self._size <= self._window_bytes:
            return b"".join([self._data, _MARGIN]), 0, self._size
        end = at + self._window_bytes
        if end >= self._size:
            return bytes(self._data[at:]) + _MARGIN, at, self._size
        return bytes(self._data[at:end]), at, end - len(_MARGIN)


def scan_plain_batch(
    data: bytearray | memoryview, header: BatchHeader, earliest_ms: int, latest_ms: int, needs_keys: bool
) -> int:
    """Validate a typical small batch in one call, and return the steps used. Raises InvalidRecord.

    Returns 0 if the batch is compressed, is too large, uses log append time, is invalid for its topic, or
    declares the wrong maximum timestamp.
    """
    if header.attributes & _CODEC_AND_TIMESTAMP_TYPE or header.record_count > _STEPS_MAX // 10:
        return 0

    scan = RecordScan(data, _HEADER_SIZE, header.record_count, header.length)
    steps = scan.advance()
    smallest = header.base_timestamp + scan.timestamp_delta_min
    largest = header.base_timestamp + scan.timestamp_delta_max

    if not scan.is_complete or (needs_keys and scan.has_null_key) or largest != header.max_timestamp:
        return 0
    return steps if smallest >= 0 and earliest_ms <= smallest and largest <= latest_ms else 0


def _read_int(window: bytes, start: i64, at: i64) -> tuple[i64, i64]:
    number, after = read_varint(window, at - start)
    return number, start + after


def _read_long(window: bytes, start: i64, at: i64) -> tuple[i64, i64]:
    number, after = read_varlong(window, at - start)
    return number, start + after


def _length(size: i64) -> i64:
    """Return how many bytes follow a value's size field, which is 0 for a null value."""
    if size >= 0:
        return size
    if size != _NULL:
        raise InvalidRecord(INVALID_STRUCTURE)
    return 0


def _invalid_size(size: i64, size_max: i64) -> InvalidRecord:
    if size < 0:
        return InvalidRecord(f"Invalid record size: {size} is negative.")
    return InvalidRecord(
        f"Invalid record size: {size} exceeds the configured maximum record size of {size_max}."
    )
