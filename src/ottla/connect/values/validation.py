"""Checks that a value fits its schema, by the same rules for every converter."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from typing import Any, Final

from ottla.connect.api.schema import DATE_SCHEMA, DECIMAL_NAME, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.values.invalid_value import (
    REQUIRED_NULL,
    UNKNOWN_FIELD,
    InvalidValue,
    invalid_type_error,
)
from ottla.connect.values.nulls import absent_defaults, for_null
from ottla.connect.values.numbers import BITS, FLOATS, decimal_to_bytes, to_float
from ottla.connect.values.python_types import as_dict, simplify_value
from ottla.connect.values.times import temporal_to_number

Check = Callable[[Any], Any]
_CLASSES: Final[dict[Type, type]] = {
    Type.BOOLEAN: bool,
    Type.STRING: str,
    Type.BYTES: bytes,
    Type.ARRAY: list,
}
_TEMPORAL: Final = (DATE_SCHEMA.name, TIME_SCHEMA.name, TIMESTAMP_SCHEMA.name)
LOGICAL_NAMES: Final = (DECIMAL_NAME, *_TEMPORAL)
"""The names of Connect's own logical types, whose values are Python objects instead of numbers or bytes."""


@dataclass(frozen=True)
class Validators:
    """Compiles a function for each schema, which raises DataError if a value doesn't fit.

    The function returns the value in its schema's primitive types: a dataclass becomes a dict, a Decimal its
    unscaled bytes, and a date its number of days. A converter can therefore subclass this, and validate and
    convert a value in one pass.
    """

    replaces_null: bool | None

    def of(self, schema: Schema | None) -> Check:
        """Compile the function for a schema."""
        if schema is None:
            return self._of_schemaless()

        check = self._of_present(schema)
        default = for_null(schema, self.replaces_null)

        def check_nullable(value: Any) -> Any:
            if value is not None:
                return check(value)
            if default is None and not schema.optional:
                raise InvalidValue(REQUIRED_NULL)
            return None if default is None else check(default)

        return check_nullable

    def _of_schemaless(self) -> Check:
        return lambda value: value

    def _of_present(self, schema: Schema) -> Check:
        kind = schema.type
        if schema.name == DECIMAL_NAME:
            return lambda value: decimal_to_bytes(as_decimal(value), schema)
        if schema.name in _TEMPORAL:
            return partial(temporal_to_number, schema)
        if kind in BITS:
            return _integer_check(kind)
        if kind in FLOATS:
            return partial(as_float, kind)
        if kind is Type.STRUCT:
            return self._of_struct(schema)
        if kind is Type.MAP:
            return self._of_map(schema)
        expected = _CLASSES[kind]
        if kind is Type.ARRAY:
            check = self.of(schema.value_schema)
            return lambda value: [check(item) for item in as_builtin(list, kind, value)]
        return lambda value: value if value.__class__ is expected else as_builtin(expected, kind, value)

    def _of_struct(self, schema: Schema) -> Check:
        fields = [
            (name, *self._passthrough_values(field), self.of(field)) for name, field in schema.fields.items()
        ]
        absent = dict.fromkeys(schema.fields) | absent_defaults(schema, self.replaces_null)

        def check_struct(value: Any) -> Any:
            tree = absent | (value if value.__class__ is dict else as_builtin(dict, Type.STRUCT, value))
            if len(tree) > len(absent):
                unknown = next(name for name in tree if name not in absent)
                raise InvalidValue(UNKNOWN_FIELD).within(unknown)
            for name, classes, number_class, low, high, check in fields:
                item: Any = tree[name]
                kind = type(item)
                if (kind is number_class and low <= item < high) or kind in classes:
                    continue
                try:
                    tree[name] = check(item)
                except InvalidValue as error:
                    raise error.within(name) from None
            return tree

        return check_struct

    def _passthrough_values(self, schema: Schema) -> tuple[set[type], type, float, float]:
        """Return the values that a struct's field keeps unchecked: whole classes, and a range of numbers."""
        classes: set[type] = set()
        if schema.optional and for_null(schema, self.replaces_null) is None:
            classes.add(type(None))
        if schema.name in LOGICAL_NAMES:
            return classes, int, 0, 0
        if schema.type is Type.FLOAT64:
            return classes, float, -math.inf, math.inf
        if schema.type in (Type.BOOLEAN, Type.STRING, Type.BYTES):
            classes.add(_CLASSES[schema.type])
        limit = 1 << BITS[schema.type] - 1 if schema.type in BITS else 0
        return classes, int, -limit, limit

    def _of_map(self, schema: Schema) -> Check:
        """Compile the function for a map. It returns a list of pairs, because a key can be a struct."""
        check_key = self.of(schema.key_schema)
        check = self.of(schema.value_schema)
        return lambda value: [
            (check_key(key), check(item)) for key, item in as_builtin(dict, Type.MAP, value).items()
        ]


def as_decimal(value: Any) -> Decimal:
    if not isinstance(value, Decimal):
        raise invalid_type_error("Decimal", value)
    return value


def as_float(kind: Type, value: Any) -> Any:
    return to_float(value) if value.__class__ is int else as_builtin(float, kind, value)


def as_builtin(expected: type, kind: Type, value: Any) -> Any:
    """Coerce a value to the built-in class that its schema requires."""
    if value.__class__ is expected:
        return value
    if value.__class__ is not bool:
        try:
            simple = as_dict(value) if expected is dict else simplify_value(value)
        except InvalidValue:
            simple = None
        if simple.__class__ is expected:
            return simple
    raise invalid_type_error(kind, value)


def _integer_check(kind: Type) -> Check:
    limit = 1 << BITS[kind] - 1

    def check_integer(value: Any) -> Any:
        if value.__class__ is not int:
            value = as_builtin(int, kind, value)
        if -limit <= value < limit:
            return value
        raise InvalidValue(f"The number is too large for {kind}.")

    return check_integer
