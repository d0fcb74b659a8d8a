"""Converts primitives, enums, fixed values and logical types between Connect and Avro.

Avro stores decimals, dates and times exactly as Connect does, so the value model converts them.
"""

from collections.abc import Callable
from contextlib import suppress
from datetime import date, time
from decimal import Decimal
from functools import partial
from io import BytesIO
from typing import Any, Final

from fastavro import schemaless_writer

from ottla.client.schemas.avro_logical import as_object
from ottla.connect.api.schema import DECIMAL_NAME, Schema, decimal_schema
from ottla.connect.converters.registered.avro_schemas import (
    BIG_DECIMAL,
    logical_schema,
)
from ottla.connect.values.invalid_value import InvalidValue, type_name
from ottla.connect.values.numbers import (
    BITS,
    decimal_from_bytes,
    decimal_to_bytes,
    format_decimal,
    parse_decimal,
    scale_of,
)
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.times import temporal_from_number, temporal_to_number
from ottla.connect.values.validation import LOGICAL_NAMES, Validators
from ottla.schemas.avro.types import Type
from ottla.schemas.avro.values import is_scalar_of

Convert = Callable[[Any], Any]
_PLAIN: Final = frozenset({type(None), bool, int, float, str, bytes, dict, list})
_LOGICAL_CLASSES: Final = (Decimal, date, time)
_UNCHANGED_CLASSES: Final = {
    "boolean": bool,
    "int": int,
    "long": int,
    "float": float,
    "double": float,
    "string": str,
}
"""For each Avro kind, the Python class whose values need no conversion. Integers must also be in range."""
_INTEGER_LIMITS: Final = {"int": 2**31, "long": 2**63}


def type_mismatch_error(value: Any, type_: Type) -> InvalidValue:
    """Return the error for a value that an Avro type cannot hold."""
    return InvalidValue(
        f"The type {type_name(value)}, or this particular value, does not fit Avro's {type_}."
    )


def as_plain(value: Any) -> Any:
    """Convert a value such as an enum member or a dataclass to the built-in type that represents it."""
    return (
        value if value.__class__ in _PLAIN or isinstance(value, _LOGICAL_CLASSES) else simplify_value(value)
    )


def scalar_writer(type_: Type, origin: Schema | None = None) -> Convert:
    """Return a function that converts a Connect value to a datum. The value must also fit `origin`."""
    kind = type_.kind
    logical = logical_schema(type_)
    unchanged, limit = _unchanged_values(type_, origin)
    check = None if origin is None else Validators(replaces_null=False).of(origin)

    def write_scalar(value: Any) -> Any:
        if value.__class__ is unchanged and (not limit or -limit <= value < limit):
            return value

        if check is not None:
            check(value)
        if isinstance(value, _LOGICAL_CLASSES) or (kind == "bytes" and isinstance(value, str)):
            value = _logical_datum(value, type_, logical)
        elif value.__class__ not in _PLAIN:
            value = simplify_value(value)

        if kind in ("bytes", "fixed"):
            if isinstance(value, bytes) and len(value) == type_.attributes.get("size", len(value)):
                return value
        elif is_scalar_of(value, type_):
            return _float_datum(value, type_) if kind in ("float", "double") else value
        raise type_mismatch_error(value, type_)

    return write_scalar


def _unchanged_values(type_: Type, origin: Schema | None) -> tuple[Any, int]:
    """Return the class that needs no conversion (or None), and the integer range limit (or 0)."""
    if origin is not None and origin.name in LOGICAL_NAMES:
        return None, 0  # Avro would accept a plain number as a date, but Connect does not
    if origin is not None and origin.type in BITS:
        return int, 2 ** (BITS[origin.type] - 1)
    return _UNCHANGED_CLASSES.get(type_.kind), _INTEGER_LIMITS.get(type_.kind, 0)


def _float_datum(value: float | str, type_: Type) -> float:
    try:
        return float(value)
    except OverflowError:
        raise InvalidValue(f"The number is too large for Avro's {type_}.") from None


def _big_decimal_value(type_: Type, datum: bytes) -> str:
    with suppress(EOFError, IndexError, ValueError, ArithmeticError):
        if isinstance(number := as_object(datum, type_), Decimal):
            return format_decimal(number)
    raise InvalidValue("Invalid bytes for big-decimal field")


def _big_decimal_datum(digits: str) -> bytes:
    if (number := parse_decimal(digits)) is None:
        raise InvalidValue("Avro's big-decimal needs a number.")
    scale = scale_of(number)
    output = BytesIO()
    schemaless_writer(output, "bytes", decimal_to_bytes(number, decimal_schema(scale)))
    schemaless_writer(output, "int", scale)
    return output.getvalue()


def logical_reader(type_: Type) -> Convert | None:
    """Return the function that converts a logical type's datum to a Connect value, if the two differ."""
    if (logical := logical_schema(type_)) is None:
        return None
    if logical is BIG_DECIMAL:
        return partial(_big_decimal_value, type_)
    if logical.name == DECIMAL_NAME:
        return partial(decimal_from_bytes, schema=logical)
    return partial(temporal_from_number, logical)


def _logical_datum(value: Decimal | date | time | str, type_: Type, logical: Schema | None) -> Any:
    if logical is BIG_DECIMAL:
        return _big_decimal_datum(str(value))
    if (
        logical is None
        or isinstance(value, str)
        or isinstance(value, Decimal) != (logical.name == DECIMAL_NAME)
    ):
        return value
    if isinstance(value, Decimal):
        data = decimal_to_bytes(value, logical)
        return data.rjust(type_.attributes.get("size", 0), b"\xff" if value < 0 else b"\0")
    return temporal_to_number(logical, value)
