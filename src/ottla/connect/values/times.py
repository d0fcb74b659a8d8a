"""Converts dates, times and timestamps to epoch milliseconds, which is how Java's `Date` stores them."""

from datetime import UTC, date, datetime, time, timedelta
from typing import Final

from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import InvalidValue

DAY_MS: Final = 86_400_000
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)
ISO_SCHEMAS: Final = {
    "date": Schema(Type.STRING, name="ottla.time.IsoDate", version=1),
    "time": Schema(Type.STRING, name="ottla.time.IsoTime", version=1),
    "date-time": Schema(Type.STRING, name="ottla.time.IsoDateTime", version=1),
}
"""The schemas of ISO 8601 strings, by JSON Schema's name for their format. A time may have an offset."""


def to_ms(value: date | time) -> int:
    """Convert a date or time to epoch milliseconds. Naive values are assumed to be in UTC."""
    if isinstance(value, time):
        return to_ms(datetime.combine(_EPOCH, value)) % DAY_MS
    if not isinstance(value, datetime):
        return (value.toordinal() - _EPOCH.toordinal()) * DAY_MS
    return ((value if value.utcoffset() is not None else value.replace(tzinfo=UTC)) - _EPOCH) // _MILLISECOND


def timestamp_at(wall_ms: int) -> datetime:
    """Convert epoch milliseconds to a UTC `datetime`. Raises DataError if it is out of range."""
    try:
        return _EPOCH + _MILLISECOND * wall_ms
    except OverflowError:
        raise InvalidValue("The date is outside the years 1 to 9999. Check the unit of the number.") from None
