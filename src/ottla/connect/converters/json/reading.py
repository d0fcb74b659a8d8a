"""Converts parsed JSON (a tree from `read_json`) to a Connect value with a given schema."""

from binascii import a2b_base64
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final

from ottla.connect.api.schema import DATE_SCHEMA, DECIMAL_NAME, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.converters.json.syntax import FRACTION_PARSERS
from ottla.connect.values.hash_map import hash_map, typed_hash_map
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.nulls import absent_defaults, for_null
from ottla.connect.values.numbers import BITS, FLOATS, decimal_from_bytes, fits, to_float
from ottla.connect.values.times import DAY_MS, timestamp_at
from ottla.java.double import short_float32

Reader = Callable[[Any], Any]
_CHANGED: Final = frozenset({dict, list, Decimal})
_NODE_TYPES: Final = {str: "STRING", bool: "BOOLEAN", list: "ARRAY", dict: "OBJECT", type(None): "NULL"}
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")
_SCHEMA_SIZE: Final = 32
ALLOWANCE: Final = 16 * 1024 * 1024


@dataclass(slots=True)
class Rules:
    """Settings and state shared by all readers of one converter."""

    replaces_null: bool | None
    allowance: int = ALLOWANCE
    """How much more the current record may grow, roughly in characters.

    Each record brings its own schema. Without a limit, that schema's defaults and optional fields could
    expand a small record until the task runs out of memory.
    """
    fractions: type[float] | type[Decimal] = float
    """The preferred type for fractional numbers in schemaless data."""

    def spend(self, size: int) -> None:
        self.allowance -= size
        if self.allowance < 0:
            raise InvalidValue("The schema's fields and defaults make the value too large.")


def read_schemaless(node: Any, fractions: type[float] | type[Decimal] = float) -> Any:
    """Convert parsed JSON to a schemaless Connect value. The result shares objects with `node`."""
    kind = node.__class__
    if kind is dict:
        if not _CHANGED.isdisjoint(map(type, node.values())):
            for key, child in node.items():
                if child.__class__ in _CHANGED:
                    node[key] = read_schemaless(child, fractions)
        return hash_map(node)
    if kind is list:
        return [read_schemaless(child, fractions) if child.__class__ in _CHANGED else child for child in node]
    return FRACTION_PARSERS[fractions](node) if kind is Decimal else node


def reader_of(schema: Schema | None, rules: Rules) -> Reader:
    """Return a function that converts parsed JSON to a value of `schema`.

    The function expects fractional numbers as `Decimal`, and raises DataError.
    """
    if schema is None:
        return lambda node: read_schemaless(node, rules.fractions)

    read = _logical_reader(schema) or _plain_reader(schema, rules)
    default = for_null(schema, rules.replaces_null)
    is_mutable = default.__class__ in (list, dict)
    size = 0 if schema.default is None else _default_size(schema)  # a later writer may insert the default
    rules.spend(_SCHEMA_SIZE + size)

    def read_nullable(node: Any) -> Any:
        if node is not None:
            return read(node)
        if default is None and not schema.optional:
            raise InvalidValue(f"Invalid null value for required {schema.type} field")
        rules.spend(size)
        return deepcopy(default) if is_mutable else default

    return read_nullable


def _default_size(schema: Schema) -> int:
    """Return an upper bound on a default's size, given that each null may expand to a nested default."""
    own = len(repr(schema.default)) * (8 if schema.default.__class__ in (list, dict) else 1)
    parts = filter(None, (*schema.fields.values(), schema.key_schema, schema.value_schema))
    return (1 if schema.default is None else own) * max(map(_default_size, parts), default=1)


def _logical_reader(schema: Schema) -> Reader | None:
    if schema.name == DECIMAL_NAME:
        return lambda node: _read_decimal(schema, node)
    if schema.name == DATE_SCHEMA.name:
        return lambda node: timestamp_at(_expect(int, "Date", node) * DAY_MS).date()
    if schema.name == TIMESTAMP_SCHEMA.name:
        return lambda node: timestamp_at(_expect(int, "Timestamp", node))
    return _read_time if schema.name == TIME_SCHEMA.name else None


def _plain_reader(schema: Schema, rules: Rules) -> Reader:
    kind = schema.type
    if kind in BITS:
        return _integer_reader(kind)
    if kind in FLOATS:
        return _read_float if kind is Type.FLOAT64 else lambda node: short_float32(_read_float(node))
    if kind is Type.STRUCT:
        return _struct_reader(schema, rules)
    if kind is Type.MAP:
        return _map_reader(schema, rules)
    if kind is Type.ARRAY:
        read = reader_of(schema.value_schema, rules)
        return lambda node: [read(child) for child in _expect(list, kind, node)]
    if kind is Type.BYTES:
        return _read_bytes
    expected = str if kind is Type.STRING else bool
    return lambda node: node if node.__class__ is expected else _expect(expected, kind, node)


def _struct_reader(schema: Schema, rules: Rules) -> Reader:
    fields = [
        (name, *_passthrough_values(field), reader_of(field, rules)) for name, field in schema.fields.items()
    ]
    size = sum(len(name) + 8 for name in schema.fields)
    defaults = absent_defaults(schema, rules.replaces_null)
    default_sizes = {name: _default_size(schema.fields[name]) for name in defaults}

    def read_struct(node: Any) -> Any:
        rules.spend(size)
        get = (node if node.__class__ is dict else _expect(dict, Type.STRUCT, node)).get
        value = {}
        for name, unchanged, limit, read in fields:
            child: Any = get(name)
            value[name] = child
            if child.__class__ is not unchanged or (limit and not -limit <= child < limit):
                try:
                    value[name] = read(child)
                except InvalidValue as error:
                    raise error.within(name) from None
        for name, default in defaults.items():
            if name not in node:
                rules.spend(default_sizes[name])
                value[name] = deepcopy(default)
        return value

    return read_struct


def _passthrough_values(schema: Schema) -> tuple[Any, int]:
    """Return the class of the JSON values that don't need converting.

    For integers, also return their range limit.
    """
    if schema.name:
        return None, 0
    if schema.type in BITS:
        return int, 1 << BITS[schema.type] - 1
    return {Type.STRING: str, Type.BOOLEAN: bool}.get(schema.type), 0


def _map_reader(schema: Schema, rules: Rules) -> Reader:
    keys = schema.key_schema
    read = reader_of(schema.value_schema, rules)
    if keys is None or keys.type is Type.STRING:
        return lambda node: hash_map(
            {key: read(child) for key, child in _expect(dict, Type.MAP, node).items()}
        )
    read_key = reader_of(keys, rules)

    def read_pairs(node: Any) -> Any:
        if any(len(_expect(list, "an entry of a map", pair)) != 2 for pair in _expect(list, Type.MAP, node)):
            raise InvalidValue("Found invalid map entry, expected length 2")
        if node and keys.type in (Type.ARRAY, Type.MAP, Type.STRUCT):
            raise InvalidValue(f"A map key can't be of type {keys.type} in Python.")
        return typed_hash_map({read_key(key): read(child) for key, child in node}, keys)

    return read_pairs


def _integer_reader(kind: Type) -> Reader:
    limit = 1 << BITS[kind] - 1

    def read_integer(node: Any) -> Any:
        if node.__class__ is int and -limit <= node < limit:
            return node
        if node.__class__ is not int:
            _expect(Decimal, kind, node)
        if fits(node, BITS[kind]) and int(node) == node:
            return int(node)
        raise InvalidValue(f"The number does not fit into {kind}.")

    return read_integer


def _read_float(node: Any) -> float:
    if node.__class__ is int:
        return to_float(node)
    return float(
        node if node.__class__ is Decimal or node in _NOT_FINITE else _expect(Decimal, "a float", node)
    )


def _read_bytes(node: Any) -> bytes:
    try:
        return a2b_base64("".join(_expect(str, Type.BYTES, node).split()), strict_mode=True)
    except ValueError:
        raise InvalidValue("Invalid bytes field: the text is not Base64.") from None


def _read_decimal(schema: Schema, node: Any) -> Decimal:
    if node.__class__ is str:
        return decimal_from_bytes(_read_bytes(node), schema)
    return Decimal(node if node.__class__ is int else _expect(Decimal, "Decimal", node))


def _read_time(node: Any) -> Any:
    if not 0 <= _expect(int, "Time", node) < DAY_MS:
        raise InvalidValue(
            "Time values must use number of milliseconds greater than 0 and less than 86400000"
        )
    return timestamp_at(node).time()


def _expect(expected: type, name: str, node: Any) -> Any:
    if node.__class__ is not expected:
        raise InvalidValue(
            f"Invalid type for {name}: the JSON has {_NODE_TYPES.get(node.__class__, 'NUMBER')}"
        )
    return node
