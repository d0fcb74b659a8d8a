"""Converts between dates and times, and the numbers that store Connect's Date, Time and Timestamp."""

from datetime import UTC, date, datetime, time, timedelta
from typing import Final

from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, Schema, Type
from ottla.connect.values.invalid_value import InvalidValue, invalid_type_error

DAY_MS: Final = 86_400_000
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)
_TEMPORAL_CLASSES: Final = (date, time)
_NO_ZONE: Final = (
    "The value has no time zone, so its instant is unknown. Use a datetime with a tzinfo, or a string for a "
    "local time."
)
ISO_SCHEMAS: Final = {
    "date": Schema(Type.STRING, name="ottla.time.IsoDate", version=1),
    "time": Schema(Type.STRING, name="ottla.time.IsoTime", version=1),
    "date-time": Schema(Type.STRING, name="ottla.time.IsoDateTime", version=1),
}
"""The schemas of ISO 8601 strings, by JSON Schema's name for their format. A time may have an offset."""


def to_ms(value: date | time) -> int:
    """Count the milliseconds since 1970, or since midnight for a time of day.

    Raises DataError for a `datetime` without a zone.
    """
    if isinstance(value, time):
        return to_ms(datetime.combine(_EPOCH, value, value.tzinfo or UTC)) % DAY_MS
    if not isinstance(value, datetime):
        return (value.toordinal() - _EPOCH.toordinal()) * DAY_MS
    if value.utcoffset() is None:
        raise InvalidValue(_NO_ZONE)
    return (value - _EPOCH) // _MILLISECOND


def timestamp_at(wall_ms: int) -> datetime:
    """Convert epoch milliseconds to a UTC `datetime`. Raises DataError if it is out of range."""
    try:
        return _EPOCH + _MILLISECOND * wall_ms
    except OverflowError:
        raise InvalidValue("The date is outside the years 1 to 9999. Check the unit of the number.") from None


def temporal_to_number(schema: Schema, value: object) -> int:
    """Return the number that stores a Date, Time or Timestamp. Raises DataError."""
    if not isinstance(value, _TEMPORAL_CLASSES):
        raise invalid_type_error(str(schema.name).rpartition(".")[2], value)
    if schema.name not in (DATE_SCHEMA.name, TIME_SCHEMA.name):
        if not isinstance(value, datetime):
            raise InvalidValue(_NO_ZONE)
        return to_ms(value)

    if isinstance(value, datetime) and value.tzinfo is None:
        value = value.replace(tzinfo=UTC)  # neither type has a zone, so this only counts from 1970
    number = to_ms(value)
    if schema.name == DATE_SCHEMA.name:
        if number % DAY_MS:
            raise InvalidValue(
                "Kafka Connect Date type should not have any time fields set to non-zero values."
            )
        return number // DAY_MS

    if not 0 <= number < DAY_MS:
        raise InvalidValue("Kafka Connect Time type should not have any date fields set to non-zero values.")
    if isinstance(value, time) and value.utcoffset():
        raise InvalidValue("The type Time can't store an offset. Remove the tzinfo, or use a string.")
    return number


def temporal_from_number(schema: Schema, number: int) -> date | time:
    """Return the Date, Time or Timestamp that a number stores. Raises DataError."""
    if schema.name == DATE_SCHEMA.name:
        return timestamp_at(number * DAY_MS).date()
    if schema.name != TIME_SCHEMA.name:
        return timestamp_at(number)
    if not 0 <= number < DAY_MS:
        raise InvalidValue("The time is not within a day.")
    return timestamp_at(number).time()
