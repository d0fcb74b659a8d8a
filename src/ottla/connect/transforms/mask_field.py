"""The `MaskField` transformation."""

from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.checks import check_names, check_not_blank
from ottla.connect.transforms.shared.hidden_fields import HidesFields
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import require_map
from ottla.connect.values.hash_map import copy_capacity, hash_map, hash_map_with_changes
from ottla.connect.values.invalid_value import InvalidValue, type_name
from ottla.connect.values.numbers import BITS, parse_decimal, truncate_to_bits
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.times import timestamp_at
from ottla.java.double import short_float32

_PURPOSE: Final = "mask fields"
_EMPTY: Final = {datetime: timestamp_at(0), date: timestamp_at(0).date(), time: time()}
_MASKED_TYPES: Final = (str, bool, int, float, Decimal, list, dict)


class MaskField(KeyOrValue, HidesFields):
    """Masks fields with a fixed value, or with their type's empty value, such as `0`.

    Nulls are passed through unchanged.
    """

    fields: list[str] = setting(check=check_names, importance="HIGH")
    """The names of the fields to mask. To mask nested fields, apply Flatten first."""
    replacement: str | None = setting(default=None, check=check_not_blank, importance="LOW")
    """The value to mask all of the fields with. Only string and numeric fields support this."""

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if value is None:
            return schema, None
        self.stop_source_without_fields(self.fields, value, record)
        if schema is None:
            entries = require_map(value, _PURPOSE)
            self.require(self.fields, entries, record)
            masked = {name: self._mask(name, None, entries.get(name)) for name in self.fields}
            return None, hash_map_with_changes(entries, hash_map(masked, max(copy_capacity(masked), 16)))

        fields = self.fields_of(schema, value, _PURPOSE)
        self.require(self.fields, fields, record)
        for name in self.fields:
            if name in fields:
                fields[name] = self._mask(name, schema.fields.get(name), fields[name])
        return schema, fields

    def _mask(self, name: str, schema: Schema | None, value: Any) -> Any:
        try:
            if value is None:
                return None
            if not isinstance(value, date | time | Decimal) and value.__class__ not in _MASKED_TYPES:
                value = simplify_value(value)
            kind = schema.type if schema else None
            return (
                _empty(kind, value) if self.replacement is None else _replaced(kind, value, self.replacement)
            )
        except InvalidValue as error:
            raise error.within(name) from None


def _empty(kind: Type | None, value: Any) -> Any:
    for temporal, empty in _EMPTY.items():
        if isinstance(value, temporal):
            return empty
    if value.__class__ not in _MASKED_TYPES or kind is Type.STRUCT:
        raise InvalidValue(
            f"Cannot mask value of type: {kind or type_name(value)}. Remove it with ReplaceField."
        )
    return value.__class__()


def _replaced(kind: Type | None, value: Any, replacement: str) -> Any:
    if value.__class__ is str:
        return replacement
    if value.__class__ not in (int, float, Decimal):
        raise InvalidValue(f"Cannot mask value of type {type_name(value)} with custom replacement.")

    number = parse_decimal(replacement)
    if number is None:
        raise InvalidValue("Unable to convert the replacement to number")
    if kind is Type.FLOAT32:
        return short_float32(float(number))
    return (
        truncate_to_bits(number, BITS.get(kind or Type.INT64, 64))
        if value.__class__ is int
        else value.__class__(number)
    )
