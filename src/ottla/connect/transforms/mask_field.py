"""The `MaskField` transformation."""

import re
from dataclasses import replace
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type, decimal_schema
from ottla.connect.transforms.shared.checks import check_names, check_not_blank
from ottla.connect.transforms.shared.hidden_fields import HidesFields
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import require_map
from ottla.connect.transforms.shared.type_paths import TypesByPath
from ottla.connect.transforms.shared.typed_field import TypedField
from ottla.connect.values.hash_map import copy_capacity, hash_map, hash_map_with_changes
from ottla.connect.values.invalid_value import InvalidValue, type_name
from ottla.connect.values.logical_types import logical_type, meaning
from ottla.connect.values.numbers import (
    BITS,
    decimal_to_bytes,
    format_decimal,
    parse_decimal,
    scale_of,
    truncate_to_bits,
)
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.times import timestamp_at
from ottla.java.double import short_float32

_PURPOSE: Final = "mask fields"
_EMPTY: Final = {datetime: timestamp_at(0), date: timestamp_at(0).date(), time: time()}
_MASKED_TYPES: Final = (str, bool, int, float, Decimal, list, dict)
_EMPTY_TEXTS: Final = {
    "date": "1970-01-01",
    **dict.fromkeys(("time", "zonedtime"), "00:00:00"),
    **dict.fromkeys(("timestamp", "instant", "zoned"), "1970-01-01T00:00:00"),
    **dict.fromkeys(("duration", "period"), "PT0S"),
    **dict.fromkeys(("bytes", "bits"), ""),
    "uuid": "00000000-0000-0000-0000-000000000000",
    "json": "{}",
}
"""The empty value for each family of logical types that a string can hold."""
_has_offset: Final = re.compile(r"(?:Z|[+-]\d\d:?\d\d)\Z").search


class MaskField(KeyOrValue, HidesFields):
    """Masks fields with a fixed value, or with their type's empty value, such as `0` or `1970-01-01`.

    Nulls are passed through unchanged.
    """

    fields: list[str] = setting(check=check_names, importance="HIGH")
    """The names of the fields to mask. To mask nested fields, apply Flatten first."""
    replacement: str | None = setting(default=None, check=check_not_blank, importance="LOW")
    """The value to mask all of the fields with. Only string and numeric fields support this."""

    def __post_init__(self) -> None:
        self._schemas = SchemaCache(self._with_plain_strings)

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if value is None:
            return schema, None
        self.stop_source_without_fields(self.fields, value, record)
        if schema is None:
            entries = require_map(value, _PURPOSE)
            self.require(self.fields, entries, record)
            types = self.header_types(record)
            masked = {
                name: self._mask(name, TypedField.of(entries.get(name), None, types.get((name,))))
                for name in self.fields
            }
            return None, hash_map_with_changes(entries, hash_map(masked, max(copy_capacity(masked), 16)))

        fields = self.fields_of(schema, value, _PURPOSE)
        self.require(self.fields, fields, record)
        for name in self.fields:
            if name in fields:
                fields[name] = self._mask(name, TypedField.of(fields[name], schema.fields.get(name)))
        return schema if self.replacement is None else self._schemas.get(schema), fields

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return {
            path: "string" if len(path) == 1 and self._loses_type(path[0], logical) else logical
            for path, logical in types.items()
        }

    def _with_plain_strings(self, schema: Schema) -> Schema:
        plain = {
            name: Schema(Type.STRING, field.optional, field.default)
            for name, field in schema.fields.items()
            if field.type is Type.STRING and self._loses_type(name, logical_type(field))
        }
        return replace(schema, fields={**schema.fields, **plain}) if plain else schema

    def _loses_type(self, name: str, logical: str) -> bool:
        """Return whether a typed string gets the replacement. A string such as `***` is no longer a UUID."""
        return (
            self.replacement is not None and name in self.fields and meaning(logical).family in _EMPTY_TEXTS
        )

    def _mask(self, name: str, field: TypedField) -> Any:
        value = field.value
        try:
            if value is None:
                return None
            if not isinstance(value, date | time | Decimal) and value.__class__ not in _MASKED_TYPES:
                value = simplify_value(value)
            if field.family == "decimal" and isinstance(value, dict | str):
                return _decimal_like(value, _number(self.replacement or "0"))

            kind = field.schema.type if field.schema else Type.STRUCT if field.family == "point" else None
            if self.replacement is not None:
                return _replaced(kind, value, self.replacement)
            return _empty_text(field) if value.__class__ is str else _empty(kind, value)
        except InvalidValue as error:
            raise error.within(name) from None


def _number(replacement: str) -> Decimal:
    if (number := parse_decimal(replacement)) is None:
        raise InvalidValue("Unable to convert the replacement to number")
    return number


def _decimal_like(original: dict[str, Any] | str, number: Decimal) -> dict[str, Any] | str:
    """Return a decimal in the same form as `original`: as digits, or as a struct with a scale."""
    if isinstance(original, str):
        return format_decimal(number)
    scale = scale_of(number)
    return {"scale": scale, "value": decimal_to_bytes(number, decimal_schema(scale))}


def _empty_text(field: TypedField) -> str:
    kind = meaning(field.logical)
    has_zone = kind.is_temporal and (kind.is_local is False or _has_offset(field.value))
    return _EMPTY_TEXTS.get(kind.family, "") + ("Z" if has_zone else "")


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

    number = _number(replacement)
    if kind is Type.FLOAT32:
        return short_float32(float(number))
    return (
        truncate_to_bits(number, BITS.get(kind or Type.INT64, 64))
        if value.__class__ is int
        else value.__class__(number)
    )
