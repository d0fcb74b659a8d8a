"""Converts a value to a tree for `write_json`, with its dates, times and decimals in the plain form."""

from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final

from msgspec import Raw

from ottla.connect.api.schema import DECIMAL_NAME, Schema, Type
from ottla.connect.converters.json.writing import Writer, Writers
from ottla.connect.values.debezium import is_unavailable_array
from ottla.connect.values.logical_types import logical_type
from ottla.connect.values.numbers import format_decimal
from ottla.connect.values.plain_form import speller
from ottla.connect.values.validation import LOGICAL_NAMES

_FLOAT_DIGITS: Final = 15


@dataclass(frozen=True)
class PlainWriters(Writers):
    """Compiles writers whose JSON can be understood without its schema."""

    has_numeric_decimals: bool = True

    def _of_present(self, schema: Schema) -> Writer:
        write = super()._of_present(schema)
        if (spell := speller(logical_type(schema))) is None:
            return write
        if schema.type is Type.ARRAY:
            return lambda items: items if is_unavailable_array(items) else write(items)
        if schema.name == DECIMAL_NAME:
            return lambda number: _write_decimal(number) if number.__class__ is Decimal else write(number)

        is_python_object = schema.name in LOGICAL_NAMES

        def write_plain(value: Any) -> Any:
            valid = write(value)
            plain = spell(value if is_python_object else valid)
            return _write_decimal(plain) if plain.__class__ is Decimal else plain

        return write_plain

    def _passthrough_values(self, schema: Schema) -> tuple[set[type], type, float, float]:
        classes, number_class, low, high = super()._passthrough_values(schema)
        if speller(logical_type(schema)):
            return classes & {type(None)}, int, 0, 0
        return classes, number_class, low, high


def _write_decimal(number: Decimal) -> Raw | str:
    """Write a JSON number, or a string if a reader that parses fractions as floats would lose digits."""
    text = format_decimal(number)
    if len(text) <= _FLOAT_DIGITS and "E" not in text:
        return Raw(text)
    return Raw(text) if text.lstrip("-").isdigit() or Decimal(repr(float(text))) == number else text
