"""The plain form of dates, times and decimals, which needs no schema to be understood.

Debezium and Avro encode 08:30 as the number 30600000000, and `JsonConverter` writes 61.50 as `GAY=`. Such a
value loses its meaning together with its schema. In the plain form, it is an ISO 8601 string or a `Decimal`,
as Ottla's client reads and writes it.
"""

from collections.abc import Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final

from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.debezium import EPOCH, INFINITE_DATES, INFINITE_TIMESTAMPS, is_unavailable_array
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.logical_types import Convert, decoders, logical_type, meaning, unchanged
from ottla.connect.values.schema_cache import SchemaCache

_SECOND_NS: Final = 10**9
_DAY_NS: Final = 86_400 * _SECOND_NS
_CYCLE_DAYS: Final = 146_097
"""The calendar repeats every 400 years, which is this many days."""
_TWO_DIGITS: Final = [f"{number:02}" for number in range(60)]
_SCALARS: Final = frozenset({str, int, float, bool, Decimal, type(None)})
_PLAIN_TYPES: Final = {
    "date": "date-text",
    "time": "time-local",
    "timestamp": "timestamp-local",
    "instant": "timestamp-text",
    "duration": "duration-text",
    "decimal": "decimal",
}
"""The logical type of the plain form, by the family of the encoded form."""


@lru_cache(256)
def plain_type(logical: str) -> str:
    """Return the type of a field's plain form. It has no unit or scale, so it can't change any value."""
    if logical.endswith("[]"):
        return f"{plain_type(logical.removesuffix('[]'))}[]"
    return logical if logical.endswith("-text") else _PLAIN_TYPES.get(meaning(logical).family, logical)


@lru_cache(256)
def speller(logical: str) -> Convert | None:
    """Return the function that gives a value its plain form, or None if the type has no other form.

    The function leaves null and values in the plain form unchanged. It raises DataError.
    """
    if logical.endswith("[]"):
        spell_item = speller(logical.removesuffix("[]"))
        return spell_item and partial(_spell_array, spell_item)
    if not (by_class := _spellers_by_class(logical)):
        return None

    def spell(value: Any) -> Any:
        if (convert := by_class.get(value.__class__)) is None:
            return iso_text(value) if isinstance(value, date | time) else value
        try:
            return convert(value)
        except (ValueError, KeyError, TypeError):
            raise InvalidValue(f"The value is not a valid {meaning(logical).family}.") from None

    return spell


def plain_value(schema: Schema | None, value: Any) -> Any:
    """Return a value with all its fields in the plain form, so that its schema can be dropped."""
    return _with_iso_texts(value) if schema is None else (_OF_SCHEMAS.get(schema) or unchanged)(value)


def iso_text(value: date | time) -> str:
    """Format a date or a time. It only gets an offset if it has a zone."""
    return value.isoformat().replace("+00:00", "Z")


def _with_iso_texts(value: Any) -> Any:
    """Spell out the dates and times that a transformation has put into a value without a schema."""
    if value.__class__ is dict and not _SCALARS.issuperset(map(type, value.values())):
        return {name: _with_iso_texts(item) for name, item in value.items()}
    return iso_text(value) if isinstance(value, date | time) else value


def _spellers_by_class(logical: str) -> Mapping[type, Convert]:
    family, unit_ns, _, _ = meaning(logical)
    if family == "date" and unit_ns:
        return {int: lambda days: INFINITE_DATES.get(days) or _date_text(days)}
    if unit_ns and (text_of := _BY_NANOSECONDS.get(family)):
        return {int: lambda count: INFINITE_TIMESTAMPS.get(count) or text_of(count * unit_ns)}
    if logical == "duration-seconds":
        return {dict: lambda parts: _duration_text(parts["seconds"] * _SECOND_NS + parts["nanos"])}
    if family in ("decimal", "uuid", "period") or logical.endswith("-iso"):
        return decoders(logical)
    return {}


def _spell_array(spell_item: Convert, items: Any) -> Any:
    if not isinstance(items, list) or is_unavailable_array(items):
        return items
    return list(map(spell_item, items))


def _of_schema(schema: Schema | None) -> Convert | None:
    if schema is None:
        return None
    if spell := speller(logical_type(schema)):
        return spell

    if fields := {name: spell for name, field in schema.fields.items() if (spell := _of_schema(field))}:
        return partial(_spell_struct, fields)
    spell_key, spell_item = _of_schema(schema.key_schema), _of_schema(schema.value_schema)
    if schema.type is Type.MAP and (spell_key or spell_item):
        return partial(_spell_map, spell_key or unchanged, spell_item or unchanged)
    return spell_item and partial(_spell_array, spell_item)


def _spell_struct(fields: Mapping[str, Convert], struct: Any) -> Any:
    if not isinstance(struct, dict):
        return struct
    return struct | {name: spell(struct[name]) for name, spell in fields.items() if name in struct}


def _spell_map(spell_key: Convert, spell_item: Convert, entries: Any) -> Any:
    return entries and {spell_key(key): spell_item(item) for key, item in entries.items()}


# The functions below don't use `datetime`, which has neither nanoseconds nor all of PostgreSQL's years.


@lru_cache(1024)
def _date_text(days: int) -> str:
    cycles, rest = divmod(days, _CYCLE_DAYS)
    day = EPOCH.date() + timedelta(rest)
    if not cycles:
        return day.isoformat()
    year = day.year + 400 * cycles
    return (f"{year:04}" if 0 <= year <= 9999 else f"{year:+05}") + day.isoformat()[4:]


def _time_text(nanoseconds: int) -> str:
    if not 0 <= nanoseconds <= _DAY_NS:  # PostgreSQL allows 24:00:00
        raise ValueError
    seconds, fraction_ns = divmod(nanoseconds, _SECOND_NS)
    minutes, second = divmod(seconds, 60)
    hour, minute = divmod(minutes, 60)
    return f"{_TWO_DIGITS[hour]}:{_TWO_DIGITS[minute]}:{_TWO_DIGITS[second]}{_fraction_text(fraction_ns)}"


def _timestamp_text(nanoseconds: int) -> str:
    days, since_midnight_ns = divmod(nanoseconds, _DAY_NS)
    return f"{_date_text(days)}T{_time_text(since_midnight_ns)}"


def _duration_text(nanoseconds: int) -> str:
    seconds, fraction_ns = divmod(abs(nanoseconds), _SECOND_NS)
    return f"{'-' if nanoseconds < 0 else ''}PT{seconds}{_fraction_text(fraction_ns)}S"


def _fraction_text(nanoseconds: int) -> str:
    return f".{nanoseconds:09}".removesuffix("000") if nanoseconds else ""


_BY_NANOSECONDS: Final[Mapping[str, Convert]] = {
    "time": _time_text,
    "timestamp": _timestamp_text,
    "instant": lambda nanoseconds: f"{_timestamp_text(nanoseconds)}Z",
    "duration": _duration_text,
}
_OF_SCHEMAS: Final = SchemaCache(_of_schema, 1000)
