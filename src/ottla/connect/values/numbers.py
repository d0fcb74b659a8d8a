"""Emulates Java's fixed-width integers and `BigDecimal`."""

import re
from decimal import MAX_EMAX, MAX_PREC, MIN_EMIN, Context, Decimal
from functools import lru_cache
from typing import Final

from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import InvalidValue

BITS: Final = {Type.INT8: 8, Type.INT16: 16, Type.INT32: 32, Type.INT64: 64}
FLOATS: Final = (Type.FLOAT32, Type.FLOAT64)
DIGITS_MAX: Final = 4000
"""The maximum number of digits, because converting between decimal and binary takes quadratic time."""
_EXACT: Final = Context(prec=MAX_PREC, Emax=MAX_EMAX, Emin=MIN_EMIN)
_DECIMAL: Final = re.compile(r"[+-]?(?:\d++\.?\d*+|\.\d++)(?:[eE][+-]?\d{1,9})?")
_TOO_LONG: Final = f"The number has more than {DIGITS_MAX} digits."


def fits(number: int | Decimal, bits: int) -> bool:
    """Return whether a signed integer of this width can hold the number."""
    return -(1 << bits - 1) <= number < 1 << bits - 1


def truncate_to_bits(number: int | Decimal, bits: int) -> int:
    """Truncate a number to a signed integer of the given width, like a cast in Java."""
    if isinstance(number, Decimal):
        if scale_of(number) <= -bits:  # a multiple of 10**bits, and so of 2**bits
            return 0
        number = int(_limited(number))
    half = 1 << bits - 1
    return (number + half) % (2 * half) - half


def float_unless_lossy(number: str | Decimal) -> float | Decimal:
    """Return a JSON number as a float, or as a Decimal if a float would lose some of its digits.

    Some programs print floats with more digits than they need, so we compare at the number's own length.
    """
    rounded = float(number)
    if repr(rounded) == number:
        return rounded

    exact = Decimal(number)
    places = len(exact.as_tuple().digits) - 1
    return rounded if exact in (Decimal(repr(rounded)), Decimal(f"{rounded:.{places}e}")) else exact


def to_float(number: float | Decimal) -> float:
    """Convert a number to the nearest float, or to infinity on overflow."""
    try:
        return float(number)
    except OverflowError:
        return float("inf" if number > 0 else "-inf")


def parse_decimal(text: str) -> Decimal | None:
    """Parse a string like `new BigDecimal(text)`, returning None if it is not a number."""
    if len(text) > DIGITS_MAX or not _DECIMAL.fullmatch(text):
        return None
    number = Decimal(text)
    return number or number.copy_abs()


def scale_of(number: Decimal) -> int:
    """Return the number of digits after the decimal point. Raises DataError."""
    _check_finite(number)
    return -int(number.as_tuple().exponent)


def format_decimal(number: Decimal) -> str:
    """Format a number the same way as `BigDecimal.toString`. Raises DataError."""
    _check_finite(number)
    return _EXACT.to_sci_string(number or number.copy_abs())


def format_integer(number: int) -> str:
    """Format an integer in decimal. Raises DataError if it has too many digits."""
    if number.bit_length() > DIGITS_MAX * 10 // 3:
        raise InvalidValue(_TOO_LONG)
    return str(int(number))


def decimal_to_bytes(number: Decimal, schema: Schema) -> bytes:
    """Encode the unscaled value in two's complement. Raises DataError if the number would need rounding."""
    scale = _schema_scale(schema)
    _check_finite(number)
    unscaled = _limited(number.scaleb(scale, _EXACT))
    whole = int(unscaled)
    if whole != unscaled:
        raise InvalidValue(
            f"Decimal value has mismatching scale for given Decimal schema. Schema has scale {scale}, "
            f"value has scale {scale_of(number)}."
        )
    return whole.to_bytes((whole if whole >= 0 else ~whole).bit_length() // 8 + 1, signed=True)


def decimal_from_bytes(data: bytes, schema: Schema) -> Decimal:
    """Return the number whose unscaled value is `data`. Raises DataError."""
    if not data or len(data) > DIGITS_MAX // 2:
        raise InvalidValue("Invalid bytes for Decimal field")
    return _limited(Decimal(int.from_bytes(data, signed=True))).scaleb(-_schema_scale(schema), _EXACT)


def _check_finite(number: Decimal) -> None:
    if not number.is_finite():
        raise InvalidValue("A Decimal must be finite.")


def _limited(number: Decimal) -> Decimal:
    if number and number.adjusted() >= DIGITS_MAX:
        raise InvalidValue(_TOO_LONG)
    return number


def _schema_scale(schema: Schema) -> int:
    return _parse_scale(str((schema.parameters or {}).get("scale")))


@lru_cache(64)
def _parse_scale(text: str) -> int:
    if not re.fullmatch(r"[+-]?[0-9]{1,9}", text):
        raise InvalidValue("Invalid Decimal schema: scale parameter not found.")
    return int(text)
