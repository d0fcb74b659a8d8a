"""Converts configuration values to and from strings, according to type (`ConfigDef.parseType`)."""

from collections.abc import Callable
from typing import Final

from ottla.config.config_exception import format_java_value, invalid

Value = bool | int | float | str | tuple[str, ...] | None

_BITS: Final = {"SHORT": 16, "INT": 32, "LONG": 64}
_DIGITS_MAX: Final = 640
"""The number of digits that `int` always accepts, regardless of `sys.set_int_max_str_digits`."""
_JAVA_BLANK: Final = "".join(map(chr, range(33)))
"""Characters that Java's `trim` removes."""
_BLANK: Final = " \t\n\x0b\f\r"


def parse_type(name: str, text: str, type_: str) -> Value:
    """Parse a string as the given Kafka type. Raises ConfigException."""
    return _PARSERS[type_](name, text, text.strip(_JAVA_BLANK), type_)


def format_value(value: Value) -> str | None:
    """Format a parsed value for clients, in a form that `parse_type` accepts."""
    if value is None:
        return None
    return ",".join(value) if isinstance(value, tuple) else format_java_value(value)


def _boolean(name: str, text: str, trimmed: str, type_: str) -> Value:
    lowered = trimmed.lower()
    if lowered not in ("true", "false"):
        raise invalid(name, text, "Expected value to be either true or false")
    return lowered == "true"


def _integer(name: str, text: str, trimmed: str, type_: str) -> Value:
    digits = trimmed.removeprefix("-" if trimmed.startswith("-") else "+")
    if digits.isdecimal() and len(digits) <= _DIGITS_MAX:
        value = int(trimmed)
        limit = 1 << (_BITS[type_] - 1)
        if -limit <= value < limit:
            return value
    raise invalid(name, text, f"Not a number of type {type_}")


def _double(name: str, text: str, trimmed: str, type_: str) -> Value:
    from ottla.java.double import parse_double

    try:
        return parse_double(trimmed)
    except ValueError:
        raise invalid(name, text, f"Not a number of type {type_}") from None


def _text(name: str, text: str, trimmed: str, type_: str) -> Value:
    return trimmed


def _list(name: str, text: str, trimmed: str, type_: str) -> Value:
    return tuple(word.strip(_BLANK) for word in trimmed.split(",")) if trimmed else ()


_PARSERS: Final[dict[str, Callable[[str, str, str, str], Value]]] = {
    "BOOLEAN": _boolean,
    "SHORT": _integer,
    "INT": _integer,
    "LONG": _integer,
    "DOUBLE": _double,
    "STRING": _text,
    "PASSWORD": _text,
    "CLASS": _text,
    "LIST": _list,
}
