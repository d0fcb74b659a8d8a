"""Avro's decimals in readable form: `"12.50"` instead of the bytes of 1250."""

from decimal import Context, Decimal, DecimalException, Inexact, InvalidOperation
from typing import Any, Final

from ottla.client.schemas.avro_plain import label_of
from ottla.client.serdes.invalid_data import InvalidData
from ottla.schemas.avro.types import Type

_DIGITS_MAX: Final = 1_000
"""Longer numbers stay bytes, because their conversion takes quadratic time."""


def is_decimal(type_: Type) -> bool:
    if type_.kind not in ("bytes", "fixed") or type_.attributes.get("logicalType") != "decimal":
        return False
    precision = type_.attributes.get("precision")
    scale = type_.attributes.get("scale", 0)
    return type(precision) is type(scale) is int and 0 <= scale <= precision <= _DIGITS_MAX and precision > 0


def with_decimals(datum: Any, type_: Type, *, has_labels: bool) -> Any:
    """Convert a datum whose unions have labels. `has_labels` says whether the result keeps them."""
    match type_.kind, datum:
        case "union", dict():
            [(label, value)] = datum.items()
            branch = next(branch for branch in type_.inner if label_of(branch) == label)
            value = with_decimals(value, branch, has_labels=has_labels)
            return {label: value} if has_labels else value
        case "array", list():
            return [with_decimals(item, type_.inner[0], has_labels=has_labels) for item in datum]
        case _, dict():
            return {
                name: with_decimals(
                    item, type_.inner[0] if type_.inner else type_.fields[name].type, has_labels=has_labels
                )
                for name, item in datum.items()
            }
        case _, bytes() if len(datum) <= _DIGITS_MAX and is_decimal(type_):
            unscaled = int.from_bytes(datum, signed=True)
            scale = type_.attributes.get("scale", 0)
            return format(Decimal(f"{unscaled}e-{scale}"), "f")
    return datum


def decimal_bytes(number: Any, type_: Type, path: str) -> bytes:
    """Encode a decimal, given as a number or a string, without rounding. Raises InvalidData."""
    precision = type_.attributes["precision"]
    scale = type_.attributes.get("scale", 0)
    exact = Context(prec=precision, traps=[Inexact, InvalidOperation])
    try:
        unscaled = int(exact.quantize(exact.scaleb(Decimal(str(number)), scale), Decimal(1)))
        size = type_.attributes.get("size") or max(unscaled, ~unscaled).bit_length() // 8 + 1
        return unscaled.to_bytes(size, signed=True)
    except (DecimalException, ValueError, OverflowError):
        raise InvalidData(
            f"Expected a number of at most {precision} digits, {scale} after the point - at `{path}`"
        ) from None
