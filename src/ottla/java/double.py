"""Parses and formats doubles like Java (`Double.parseDouble`, `Double.toString`)."""

import math
import re
import struct

_DECIMAL = re.compile(r"[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?[fFdD]?", re.ASCII)
_HEXADECIMAL = re.compile(
    r"[+-]?0[xX](?:[\da-fA-F]+\.?[\da-fA-F]*|\.[\da-fA-F]+)[pP][+-]?\d+[fFdD]?", re.ASCII
)
_FLOAT = struct.Struct(">f")
_NAMED = {"NaN": math.nan, "Infinity": math.inf, "+Infinity": math.inf, "-Infinity": -math.inf}


def parse_double(text: str) -> float:
    """Parse a double. Raises ValueError for the same strings as Java."""
    if text in _NAMED:
        return _NAMED[text]
    if _DECIMAL.fullmatch(text):
        return float(text.rstrip("fFdD"))
    if _HEXADECIMAL.fullmatch(text):
        return float.fromhex(text.rstrip("fFdD"))
    raise ValueError(text)


def format_double(value: float) -> str:
    """Format a double with a decimal point, using scientific notation outside 0.001 to 10,000,000."""
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "Infinity" if value > 0 else "-Infinity"
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return repr(value) if "e" not in repr(value) else f"{value:f}"

    digits, exponent = _shortest(abs(value))
    sign = "-" if value < 0 else ""
    return f"{sign}{digits[0]}.{digits[1:] or '0'}E{exponent}"


def exact_float32(value: float) -> float:
    """Round to 32 bits, like Java's `(double) (float) value`."""
    try:
        return float(_FLOAT.unpack(_FLOAT.pack(value))[0])
    except OverflowError:
        return math.copysign(math.inf, value)


def short_float32(value: float) -> float:
    """Round to 32 bits, and return the value that `Float.toString` prints: 0.1, not 0.10000000149011612."""
    exact = exact_float32(value)
    for digits in range(6 if abs(exact) > 1e-37 else 2, 10):  # the smallest floats have fewer digits
        short = float(f"{exact:.{digits}g}")
        if exact_float32(short) == exact:
            return short
    return exact


def _shortest(value: float) -> tuple[str, int]:
    """Return the shortest digit string that identifies `value`, and its first digit's power of ten."""
    mantissa, _, exponent = f"{value!r}".partition("e")
    whole, _, fraction = mantissa.partition(".")
    digits = (whole + ("" if fraction == "0" else fraction)).lstrip("0")
    leading_zeros = len(fraction) - len(fraction.lstrip("0")) if whole == "0" else 0
    power = int(exponent or 0) + (len(whole) - 1 if whole != "0" else -1 - leading_zeros)
    return digits.rstrip("0") or "0", power
