"""Converts a value to a tree for `write_json`."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import date, time
from decimal import Decimal
from functools import partial
from itertools import chain
from typing import Any, Final

from msgspec import Raw

from ottla.connect.api.schema import DECIMAL_NAME, Schema, Type
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.numbers import FLOATS, format_decimal, format_integer
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.validation import LOGICAL_NAMES, Validators, as_builtin, as_decimal, as_float
from ottla.java.double import format_double, short_float32

Writer = Callable[[Any], Any]
_UNCHANGED: Final = frozenset({str, bool, bytes, type(None)})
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
class Writers(Validators):
    """Compiles a writer function for each schema. Writers raise DataError on invalid values."""

    has_numeric_decimals: bool

    def _of_schemaless(self) -> Writer:
        return write_schemaless

    def _of_present(self, schema: Schema) -> Writer:
        if schema.name == DECIMAL_NAME and self.has_numeric_decimals:
            return lambda value: Raw(format_decimal(as_decimal(value)))
        if schema.type in FLOATS and schema.name not in LOGICAL_NAMES:
            return partial(_write_number, schema.type)
        return super()._of_present(schema)

    def _passthrough_values(self, schema: Schema) -> tuple[set[type], type, float, float]:
        classes, number_class, low, high = super()._passthrough_values(schema)
        if number_class is float:
            return classes, float, _PLAIN_FLOAT_MIN, _PLAIN_FLOAT_END
        return classes, number_class, low, high

    def _of_map(self, schema: Schema) -> Writer:
        if schema.key_schema is None:
            return lambda value: write_schemaless(as_builtin(dict, Type.MAP, value))
        write_pairs = super()._of_map(schema)
        if schema.key_schema.type is not Type.STRING:
            return write_pairs
        return lambda value: {"null" if key is None else str(key): item for key, item in write_pairs(value)}


def _write_number(kind: Type, value: Any) -> Any:
    if value.__class__ is not float:
        value = as_float(kind, value)
    return _write_float(short_float32(value) if kind is Type.FLOAT32 else value)
