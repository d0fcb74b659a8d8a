"""A field together with its type, which must be applied before the field leaves its schema or header."""

from collections.abc import Callable
from datetime import date, time
from typing import Any, Final, NamedTuple, Self

from ottla.connect.api.records import Header
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.logical_types import logical_type, meaning
from ottla.connect.values.plain_form import speller
from ottla.schemas.iso_times import parse_iso_date, parse_iso_time, parse_iso_timestamp

_PARSERS: Final[dict[str, Callable[[str], date | time]]] = {
    "date": parse_iso_date,
    **dict.fromkeys(("time", "zonedtime"), parse_iso_time),
    **dict.fromkeys(("timestamp", "instant", "zoned"), parse_iso_timestamp),
}
_NEVER_A_TIME: Final = frozenset({"duration", "period", "year", "bytes", "bits"})
"""The families whose numbers or strings could be mistaken for a time."""


class TypedField(NamedTuple):
    """A value with its schema, if it has one, and its logical type."""

    value: Any
    schema: Schema | None
    logical: str
    """The name of the logical type, or an empty string if it is unknown."""

    @classmethod
    def of(cls, value: Any, schema: Schema | None, header_type: str | None = None) -> Self:
        """Combine a value with its schema's type, or else with the type that its record's header names."""
        return cls(value, schema, (header_type or "") if schema is None else logical_type(schema))

    @property
    def family(self) -> str:
        return meaning(self.logical).family

    def spelled(self) -> Any:
        """Return the value in a form that needs no type, such as an ISO string. Raises DataError."""
        value, schema, logical = self
        if isinstance(value, date | time):
            return value
        if schema is not None and schema.type is Type.ARRAY and isinstance(value, list):
            return [self.of(item, schema.value_schema).spelled() for item in value]
        if spell := speller(logical):
            return spell(value)
        if schema is not None and schema.type is Type.STRUCT and isinstance(value, dict):
            return {name: self.of(item, schema.fields.get(name)).spelled() for name, item in value.items()}
        return value

    def as_header(self, name: str) -> Header:
        """Return a header with this value. Its readers get only text, without a type. Raises DataError."""
        plain = self.spelled()
        # With its schema, a time of day would be written with a Z.
        is_unchanged = (plain is self.value or plain == self.value) and not isinstance(plain, time)
        return Header(name, plain, self.schema if is_unchanged else None)

    def as_temporal(self) -> Any:
        """Return a `date`, `time` or `datetime` if the type says that it is one, or else the value unchanged.

        Raises DataError.
        """
        family = self.family
        if family in _NEVER_A_TIME:
            raise InvalidValue(f"The type {family} is neither a date nor a time.")
        if family not in _PARSERS or not isinstance(plain := self.spelled(), str):
            return self.value

        try:
            return _PARSERS[family](plain)
        except ValueError:
            raise InvalidValue(
                "The value is infinite, 24:00:00, outside the years 1 to 9999, or not in ISO 8601 format. "
                "Cast it to string instead."
            ) from None
