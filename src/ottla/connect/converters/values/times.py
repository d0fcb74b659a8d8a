"""Converts dates, times and timestamps to epoch milliseconds, which is how Java's `Date` stores them."""

from datetime import UTC, date, datetime, time, timedelta
from typing import Final

from ottla.connect.converters.values.invalid_value import InvalidValue

DAY_MS: Final = 86_400_000
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)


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
