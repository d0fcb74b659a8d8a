"""Validates a value against its schema, and converts it to a tree for `write_json`."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import date, time
from decimal import Decimal
from functools import partial
from itertools import chain
from typing import Any, Final

from msgspec import Raw

from ottla.connect.api.schema import DATE_SCHEMA, DECIMAL_NAME, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.values.invalid_value import (
    REQUIRED_NULL,
    UNKNOWN_FIELD,
    InvalidValue,
    invalid_type_error,
)
from ottla.connect.values.nulls import absent_defaults, for_null
from ottla.connect.values.numbers import (
    BITS,
    FLOATS,
    decimal_to_bytes,
    format_decimal,
    format_integer,
    to_float,
)
from ottla.connect.values.python_types import as_dict, simplify_value
from ottla.connect.values.times import DAY_MS, to_ms
from ottla.java.double import format_double, short_float32

Writer = Callable[[Any], Any]
_UNCHANGED: Final = frozenset({str, bool, bytes, type(None)})
_CLASSES: Final[dict[Type, type]] = {
    Type.BOOLEAN: bool,
    Type.STRING: str,
    Type.BYTES: bytes,
    Type.ARRAY: list,
}
_TEMPORAL: Final = (DATE_SCHEMA.name, TIME_SCHEMA.name, TIMESTAMP_SCHEMA.name)
_TEMPORAL_CLASSES: Final = (date, time)
LOGICAL_NAMES: Final = (DECIMAL_NAME, *_TEMPORAL)
_LONG: Final = 2**63
_PLAIN_FLOAT_MIN: Final = 1e-3
_PLAIN_FLOAT_END: Final = 1e7
"""Java writes a float outside these bounds with an exponent."""
_INSPECTED: Final[tuple[Any, ...]] = (float, dict, list)
_PLAIN: Final = _UNCHANGED | {int, *_INSPECTED}
_PLAIN_DEPTH_MAX: Final = 32


def are_json_ready(values: Sequence[Any]) -> bool:
    """Return whether the values can be serialized as they are, without `write_schemaless`.

    For speed, all values at one nesting level are tested together.
    """
    for _ in range(_PLAIN_DEPTH_MAX):
        kinds = set(map(type, values))
        floats, dicts, lists = (
            [value for value in values if value.__class__ is kind] if kind in kinds else []
            for kind in _INSPECTED
        )
        if not kinds <= _PLAIN or not set(map(type, chain.from_iterable(dicts))) <= {str}:
            return False
        if any(_write_float(number) is not number for number in floats):
            return False
        if not (values := [*chain.from_iterable(chain(map(dict.values, dicts), lists))]):
            return True
    return False


def write_schemaless(value: Any) -> Any:
    """Convert a schemaless value to a tree that `write_json` accepts. Raises DataError."""
    kind = value.__class__
    if kind is dict:
        return _write_dict(value)
    if kind in _UNCHANGED:
        return value
    if kind is int:
        return value if -_LONG <= value < _LONG else Raw(format_integer(value))
    if kind is float:
        return _write_float(value)
    if kind is list:
        return [item if item.__class__ in _UNCHANGED else write_schemaless(item) for item in value]
    if isinstance(value, date | time):
        return value.isoformat().replace("+00:00", "Z")
    return (
        Raw(format_decimal(value)) if isinstance(value, Decimal) else write_schemaless(simplify_value(value))
    )


def _write_dict(value: dict[Any, Any]) -> Any:
    tree = value.copy()
    for key, item in value.items():
        if key.__class__ is not str:
            return _write_pairs(value)
        kind = item.__class__
        if kind not in _UNCHANGED and not (kind is int and -_LONG <= item < _LONG):
            try:
                tree[key] = write_schemaless(item)
            except InvalidValue as error:
                raise error.within(key) from None
    return tree


def _write_pairs(value: dict[Any, Any]) -> Any:
    pairs = [(write_schemaless(key), write_schemaless(item)) for key, item in value.items()]
    return dict(pairs) if all(key.__class__ is str for key, _ in pairs) else pairs


def _write_float(value: float) -> Any:
    if _PLAIN_FLOAT_MIN <= abs(value) < _PLAIN_FLOAT_END or value == 0:
        return value
    return Raw(format_double(value)) if math.isfinite(value) else format_double(value)


@dataclass(frozen=True)
class Writers:
    """Compiles a writer function for each schema. Writers raise DataError on invalid values."""

    replaces_null: bool | None
    has_numeric_decimals: bool

    def of(self, schema: Schema | None) -> Writer:
        """Compile the writer for a schema."""
        if schema is None:
            return write_schemaless

        write = self._of_present(schema)
        default = for_null(schema, self.replaces_null)

        def write_nullable(value: Any) -> Any:
            if value is not None:
                return write(value)
            if default is None and not schema.optional:
                raise InvalidValue(REQUIRED_NULL)
            return None if default is None else write(default)

        return write_nullable

    def _of_present(self, schema: Schema) -> Writer:
        kind = schema.type
        if schema.name == DECIMAL_NAME:
            return partial(self._write_decimal, schema)
        if schema.name in _TEMPORAL:
            return partial(_write_temporal, schema)
        if kind in BITS:
            return _integer_writer(kind)
        if kind in FLOATS:
            return partial(_write_number, kind)
        if kind is Type.STRUCT:
            return self._of_struct(schema)
        if kind is Type.MAP:
            return self._of_map(schema)
        expected = _CLASSES[kind]
        if kind is Type.ARRAY:
            write = self.of(schema.value_schema)
            return lambda value: [write(item) for item in as_builtin(list, kind, value)]
        return lambda value: value if value.__class__ is expected else as_builtin(expected, kind, value)

    def _of_struct(self, schema: Schema) -> Writer:
        fields = [
            (name, *self._passthrough_values(field), self.of(field)) for name, field in schema.fields.items()
        ]
        absent = dict.fromkeys(schema.fields) | absent_defaults(schema, self.replaces_null)

        def write_struct(value: Any) -> Any:
            tree = absent | (value if value.__class__ is dict else as_builtin(dict, Type.STRUCT, value))
            if len(tree) > len(absent):
                unknown = next(name for name in tree if name not in absent)
                raise InvalidValue(UNKNOWN_FIELD).within(unknown)
            for name, classes, number_class, low, high, write in fields:
                item: Any = tree[name]
                kind = type(item)
                if (kind is number_class and low <= item < high) or kind in classes:
                    continue
                try:
                    tree[name] = write(item)
                except InvalidValue as error:
                    raise error.within(name) from None
            return tree

        return write_struct

    def _passthrough_values(self, schema: Schema) -> tuple[set[type], type, float, float]:
        """Return what a schema's writer leaves unchanged: whole classes, and a range of one number class."""
        classes: set[type] = set()
        if schema.optional and for_null(schema, self.replaces_null) is None:
            classes.add(type(None))
        if schema.name in LOGICAL_NAMES:
            return classes, int, 0, 0
        if schema.type is Type.FLOAT64:
            return classes, float, _PLAIN_FLOAT_MIN, _PLAIN_FLOAT_END
        if schema.type in (Type.BOOLEAN, Type.STRING, Type.BYTES):
            classes.add(_CLASSES[schema.type])
        limit = 1 << BITS[schema.type] - 1 if schema.type in BITS else 0
        return classes, int, -limit, limit

    def _of_map(self, schema: Schema) -> Writer:
        if schema.key_schema is None:
            return lambda value: write_schemaless(as_builtin(dict, Type.MAP, value))
        write_key = self.of(schema.key_schema)
        write = self.of(schema.value_schema)
        is_object = schema.key_schema.type is Type.STRING

        def write_map(value: Any) -> Any:
            pairs = [(write_key(key), write(item)) for key, item in as_builtin(dict, Type.MAP, value).items()]
            return {"null" if key is None else str(key): item for key, item in pairs} if is_object else pairs

        return write_map

    def _write_decimal(self, schema: Schema, value: Any) -> Any:
        if not isinstance(value, Decimal):
            raise invalid_type_error("Decimal", value)
        return Raw(format_decimal(value)) if self.has_numeric_decimals else decimal_to_bytes(value, schema)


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


def _integer_writer(kind: Type) -> Writer:
    limit = 1 << BITS[kind] - 1

    def write_integer(value: Any) -> Any:
        if value.__class__ is not int:
            value = as_builtin(int, kind, value)
        if -limit <= value < limit:
            return value
        raise InvalidValue(f"The number is too large for {kind}.")

    return write_integer


def _write_number(kind: Type, value: Any) -> Any:
    if value.__class__ is not float:
        value = to_float(value) if value.__class__ is int else as_builtin(float, kind, value)
    return _write_float(short_float32(value) if kind is Type.FLOAT32 else value)


def _write_temporal(schema: Schema, value: Any) -> int:
    if not isinstance(value, _TEMPORAL_CLASSES):
        raise invalid_type_error(str(schema.name).rpartition(".")[2], value)

    wall_ms = to_ms(value)
    if schema.name == DATE_SCHEMA.name:
        if wall_ms % DAY_MS:
            raise InvalidValue(
                "Kafka Connect Date type should not have any time fields set to non-zero values."
            )
        return wall_ms // DAY_MS
    if schema.name == TIME_SCHEMA.name and not 0 <= wall_ms < DAY_MS:
        raise InvalidValue("Kafka Connect Time type should not have any date fields set to non-zero values.")
    return wall_ms
