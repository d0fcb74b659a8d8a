"""Infers a typed value from a string such as a header, like Java's `Values.parseString`."""

import math
import re
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.values.numbers import BITS, FLOATS, fits, parse_decimal, scale_of
from ottla.java.double import exact_float32, short_float32

Typed = tuple[Schema | None, Any]
BLANKS: Final = "".join(map(chr, range(33)))
"""The characters that Java's `trim` removes."""
_SCHEMAS: Final = {kind: Schema(kind) for kind in Type}
_STRING: Final = _SCHEMAS[Type.STRING]
_WIDENING: Final = [*BITS, *FLOATS]
_LITERALS: Final[dict[str, Typed]] = {
    "null": (None, None),
    "true": (_SCHEMAS[Type.BOOLEAN], True),
    "false": (_SCHEMAS[Type.BOOLEAN], False),
}
_TOKEN: Final = re.compile(r'(?:[^\\:,{}\[\]"]++|\\.?)++|.', re.DOTALL)
_TEMPORAL: Final = re.compile(r"(\d{4}-\d\d-\d\d)?(T?)(\d\d:\d\d:\d\d\.\d{3}Z)?", re.ASCII)


def parse_string(text: str) -> Typed:
    """Infer a string's schema and value. A string that can't be parsed in full stays a string."""
    trimmed = text.strip(BLANKS)
    try:
        typed = _Parser(trimmed).parse_all() if trimmed.startswith(("[", "{")) else _scalar(trimmed)
    except (ValueError, RecursionError):
        typed = None
    return typed or (_STRING, text)


class _Parser:
    """Parses arrays and maps in a JSON-like syntax. Methods raise ValueError."""

    def __init__(self, text: str) -> None:
        self._tokens: list[str] = [token for token in reversed(_TOKEN.findall(text)) if token.strip(BLANKS)]
        """The remaining tokens, in reverse order."""

    def parse_all(self) -> Typed | None:
        typed = self._value()
        return None if self._tokens else typed

    def _value(self) -> Typed:
        if self._accept('"'):
            text = "".join(iter(self._next, '"'))
            return _temporal(text) or (_STRING, text)
        if self._accept("["):
            return self._array()
        if self._accept("{"):
            return self._map()

        # A time's two colons split it into five tokens.
        if typed := _temporal("".join(self._tokens[:-6:-1]).strip(BLANKS)):
            del self._tokens[-5:]
            return typed
        if typed := _scalar(self._next().strip(BLANKS)):
            return typed
        raise ValueError

    def _array(self) -> Typed:
        elements = []
        while not self._accept("]"):
            elements.append(self._value())
            if not self._accept(",") and self._tokens[-1:] != ["]"]:
                raise ValueError
        schema, values = _unify(elements)
        return Schema(Type.ARRAY, value_schema=schema), values

    def _map(self) -> Typed:
        typed_keys = []
        typed_values = []
        while not self._accept("}"):
            typed_keys.append(self._value())
            if isinstance(typed_keys[-1][1], list | dict | None) or not self._accept(":"):
                raise ValueError
            typed_values.append(self._value())
            self._accept(",")

        key_schema, keys = _unify(typed_keys)
        value_schema, values = _unify(typed_values) if key_schema else (None, [v for _, v in typed_values])
        schema = Schema(Type.MAP, key_schema=key_schema, value_schema=value_schema)
        return schema, dict(zip(keys, values, strict=True))

    def _accept(self, token: str) -> bool:
        return bool(self._tokens and self._tokens[-1] == token and self._tokens.pop())

    def _next(self) -> str:
        if not self._tokens:
            raise ValueError
        return self._tokens.pop()


def _unify(elements: list[Typed]) -> tuple[Schema | None, list[Any]]:
    """Return the elements' common schema, if any, and their values converted to that schema."""
    schemas = [schema for schema, _ in elements if schema is not None]
    values = [value for _, value in elements]

    if schemas and all(schema.type in _WIDENING and not schema.name for schema in schemas):
        common = max(schemas, key=lambda schema: _WIDENING.index(schema.type))
    elif len({(schema.type, schema.name) for schema in schemas}) == 1:
        common = schemas[-1]
    else:
        return None, values

    if len(schemas) < len(elements):  # the common schema does not allow null
        raise ValueError
    if common.type is Type.FLOAT32:
        return common, [short_float32(value) for value in values]
    if common.type is Type.FLOAT64:
        return common, [exact_float32(v) if s and s.type is Type.FLOAT32 else float(v) for s, v in elements]
    return common, values


def _scalar(text: str) -> Typed | None:
    first = text[:1]
    if not first.isdigit() and first not in ("+", "-"):
        return _LITERALS.get(text)
    number = parse_decimal(text)
    return _temporal(text) if number is None else _number(number)


def _number(number: Decimal) -> Typed:
    if fits(number, 64) and int(number) == number:
        return _SCHEMAS[next(kind for kind, bits in BITS.items() if fits(number, bits))], int(number)
    if scale_of(number) != 0:
        for kind, value in zip(FLOATS, (short_float32(float(number)), float(number)), strict=True):
            if math.isfinite(value):
                return _SCHEMAS[kind], value
    return decimal_schema(scale_of(number)), number


def _temporal(text: str) -> Typed | None:
    match = _TEMPORAL.fullmatch(text.replace("\\:", ":"))
    if not match or not text or bool(match[2]) != bool(match[1] and match[3]):
        return None

    try:
        if match[2]:
            return TIMESTAMP_SCHEMA, datetime.fromisoformat(match[0])
        if match[1]:
            return DATE_SCHEMA, date.fromisoformat(match[1])
        return TIME_SCHEMA, time.fromisoformat(match[3][:-1])
    except ValueError:
        return None
