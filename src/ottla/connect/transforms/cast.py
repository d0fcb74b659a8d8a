"""The `Cast` transformation."""

import math
import re
from dataclasses import replace
from datetime import date, datetime, time
from decimal import Decimal
from functools import partial
from typing import Any, Final

from ottla.config.settings import setting
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.converters.simple_header_converter import format_header_value
from ottla.connect.transforms.shared.checks import split_pair
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import ReadsFields, require_map, with_converted
from ottla.connect.transforms.shared.type_paths import (
    TypesByPath,
)
from ottla.connect.transforms.shared.typed_field import TypedField
from ottla.connect.values.invalid_value import InvalidValue, type_name
from ottla.connect.values.logical_types import is_logical, meaning
from ottla.connect.values.numbers import BITS, FLOATS, fits, parse_decimal, to_float
from ottla.connect.values.parse_string import BLANKS
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.times import DAY_MS, to_ms
from ottla.java.double import exact_float32, parse_double, short_float32

_TARGETS: Final = (*BITS, *FLOATS, Type.BOOLEAN, Type.STRING)
_INTEGER: Final = re.compile(r"([+-]?)0*(\d{1,19})")
_BOOLEANS: Final = {
    **dict.fromkeys(("true", "t", "yes", "y", "1"), True),
    **dict.fromkeys(("false", "f", "no", "n", "0"), False),
}
_PURPOSE: Final = "cast types"


def _parse_spec(spec: list[str]) -> dict[str | None, Type]:
    """Parse `spec` into a target type for each field.

    The key None stands for the whole value. Raises ValueError.
    """
    if not spec:
        raise ValueError("Must specify at least one field to cast.")

    casts: dict[str | None, Type] = {}
    for entry in spec:
        *names, target = [part.strip() for part in split_pair(entry)]
        if len(names) > 1:
            raise ValueError(f"Invalid rename mapping: {entry}")
        if target.upper() not in _TARGETS:
            raise ValueError(
                f"Invalid type found in casting spec: {target}. Use {', '.join(_TARGETS).lower()}"
            )
        casts[names[0] if names else None] = Type(target.upper())

    if None in casts and len(spec) > 1:
        raise ValueError(
            "Cast transformations that specify a type to cast the entire value to may only specify a single "
            "cast in their spec"
        )
    return casts


class Cast(KeyOrValue, ReadsFields):
    """Converts fields, or the whole key or value, to another primitive type."""

    spec: list[str] = setting(check=_parse_spec, importance="HIGH")
    """A list of `field:type` pairs such as `bpm:int16,bed:string`, or a single type for the whole value.

    The supported types are `int8`, `int16`, `int32`, `int64`, `float32`, `float64`, `boolean` and `string`.
    Bytes can only be cast to a string, which is encoded in Base64. To become a boolean, a string must be
    `true`, `t`, `yes`, `y`, `1` or one of their opposites, in any letter case. A number that doesn't fit its
    type is invalid. A date or a time becomes a string in ISO 8601 format.
    """
    drop_fractions: bool = False
    """Whether a cast to an integer turns 0.5 into 0. Otherwise, a number with a fraction is invalid."""

    def __post_init__(self) -> None:
        self._casts = _parse_spec(self.spec)
        self._target_types: TypesByPath = {
            () if name is None else (name,): target.lower() for name, target in self._casts.items()
        }
        self._cast = partial(_cast, drops_fractions=self.drop_fractions)
        self._schemas = SchemaCache(self._new_schema)

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if value is None:
            return schema, None
        types = self.header_types(record)
        if target := self._casts.get(None):
            whole = TypedField.of(value, schema, types.get(()))
            return schema and self._schemas.get(schema), self._cast(whole, target)

        if schema is None:
            entries = require_map(value, _PURPOSE)
            changes = {
                name: self._field(name, TypedField.of(entries.get(name), None, types.get((name,))))
                for name in self._casts
                if name is not None
            }
            return None, with_converted(entries, changes)

        fields = self.fields_of(schema, value, _PURPOSE)
        for name in self._casts:
            if name is not None and name in schema.fields:
                fields[name] = self._field(name, TypedField.of(fields[name], schema.fields[name]))
        return self._schemas.get(schema), fields

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return {path: self._target_types.get(path, logical) for path, logical in types.items()}

    def _field(self, name: str, field: TypedField) -> Any:
        try:
            return self._cast(field, self._casts[name])
        except InvalidValue as error:
            raise error.within(name) from None

    def _new_schema(self, schema: Schema) -> Schema:
        if target := self._casts.get(None):
            plain = self._plain_schema(schema, target)
            return plain if is_logical(schema) else replace(schema, type=target, default=plain.default)
        fields = dict(schema.fields)
        for name, field in schema.fields.items():
            if target := self._casts.get(name):
                fields[name] = self._plain_schema(field, target)
        return replace(schema, fields=fields, default=None)

    def _plain_schema(self, schema: Schema, target: Type) -> Schema:
        return Schema(target, schema.optional, self._cast(TypedField.of(schema.default, schema), target))


def _cast(field: TypedField, target: Type, *, drops_fractions: bool) -> Any:
    if field.value is None:
        return None
    # A date that becomes an integer keeps its number, but a decimal's encoding is no number at all.
    value = field.spelled() if target is Type.STRING or field.family == "decimal" else field.value
    if not isinstance(value, Decimal | date | time) and value.__class__ not in (str, int, float, bool, bytes):
        if isinstance(simple := simplify_value(value), list | dict):
            raise InvalidValue(f"Cast transformation does not support casting from {type_name(value)}")
        return _cast(field._replace(value=simple), target, drops_fractions=drops_fractions)

    if target is Type.STRING:
        return format_header_value(field.schema if isinstance(value, float) else None, value)
    return _to_number(field._replace(value=value), target, drops_fractions=drops_fractions)


def _to_number(field: TypedField, target: Type, *, drops_fractions: bool) -> Any:
    value, schema, logical = field
    kind = meaning(logical)
    if isinstance(value, bytes) or kind.family in ("bytes", "bits"):
        raise InvalidValue("Unexpected type in Cast transformation: bytes. Bytes can only become a string.")
    if isinstance(value, str):
        if kind.is_temporal:
            raise InvalidValue(
                "The time is an ISO 8601 string. Use TimestampConverter with target.type=unix."
            )
        if kind.family != "decimal" or (number := parse_decimal(value)) is None:
            return _from_text(value, target)
        value = number

    if isinstance(value, date | time):
        value = to_ms(value) // (1 if isinstance(value, datetime | time) else DAY_MS)
    elif isinstance(value, float) and schema is not None and schema.type is Type.FLOAT32:
        value = exact_float32(value)

    result = _from_number(value, target)
    if target in BITS and result != value and not drops_fractions:
        raise InvalidValue("The number has a fraction. Cast it to float64, or set drop.fractions=true.")
    return result


def _from_text(text: str, target: Type) -> Any:
    if target is Type.BOOLEAN:
        return _parse_boolean(text)
    if target in FLOATS:
        try:
            return _from_number(parse_double(text.strip(BLANKS)), target)
        except (ValueError, OverflowError):
            pass
    elif (match := _INTEGER.fullmatch(text)) and fits(number := int(match[1] + match[2]), BITS[target]):
        return number
    raise InvalidValue(f"Value was out of range for requested data type {target}, or is not a number.")


def _parse_boolean(text: str) -> bool:
    try:
        return _BOOLEANS[text.strip().lower()]
    except KeyError:
        raise InvalidValue(f"A boolean must be one of {', '.join(_BOOLEANS)}.") from None


def _from_number(number: float | Decimal, target: Type) -> Any:
    if isinstance(number, Decimal) and not number.is_finite():
        raise InvalidValue("A Decimal must be finite.")

    if target in FLOATS:
        rounded = short_float32(to_float(number)) if target is Type.FLOAT32 else to_float(number)
        if not math.isinf(rounded) or rounded == number:
            return rounded
    elif -(2**64) < number < 2**64 and fits(whole := int(number), BITS.get(target, 64)):
        if target is not Type.BOOLEAN:
            return whole
        if whole == number:
            return whole != 0
    raise InvalidValue(f"The number doesn't fit the type {target}. Cast it to a wider type.")
