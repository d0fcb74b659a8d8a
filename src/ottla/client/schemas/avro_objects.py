"""Converts objects to the dictionaries that fastavro writes, and back."""

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from datetime import date, datetime, time
from decimal import Decimal
from functools import cache
from types import NoneType, UnionType
from typing import Any, Final, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from msgspec import Struct, convert, structs, to_builtins

from ottla.client.schemas.avro_models import ModelOutput
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.round_trip import field_names

_LOGICAL_TYPES: Final = (datetime, date, time, Decimal, UUID)
_SCALARS: Final = frozenset({NoneType, bool, int, float, str, bytes})
_INT_MIN = -(2**31)
_INT_MAX = 2**31 - 1
_INT_SCHEMAS: Final = ("int", {"type": "int"})
_RECORD_NAME: Final = "-type"
"""The key that tells fastavro which of a union's record types a dictionary represents. fastavro also accepts
a (name, record) tuple."""


class NamedTypes:
    """The types that a parsed schema defines, by full name."""

    def __init__(self, schemas: Mapping[str, Any]) -> None:
        self.schemas = schemas
        self.field_types = {
            name: {field["name"]: field["type"] for field in schema.get("fields", ())}
            for name, schema in schemas.items()
        }
        """Each record's field types by field name, which every value of that record needs."""


def to_datum(data: Any, schema: Any, named: NamedTypes) -> Any:
    """Convert `data` to a datum for fastavro."""
    if type(data) in _SCALARS:
        if type(data) is int and not _INT_MIN <= data <= _INT_MAX and schema in _INT_SCHEMAS:
            raise OverflowError  # fastavro would write it, but Java couldn't read it
        return data

    if isinstance(schema, list):
        return _to_branch(data, schema, named)
    if isinstance(schema, str):
        schema = named.schemas.get(schema, {"type": schema})

    kind = schema["type"]
    if kind == "record" and (values := _field_values(data)) is not None:
        types = named.field_types[schema["name"]]
        if isinstance(data, ModelOutput) and (lost := [name for name in data if name not in types]):
            field = f".{lost[0]}" if data.declares(lost[0]) else "[...]"
            raise InvalidData(f"the Avro schema is missing a field - at `{schema['name']}{field}`")
        return {name: to_datum(value, types[name], named) for name, value in values.items() if name in types}
    if kind == "array" and isinstance(data, list | tuple | set | frozenset):
        return [to_datum(item, schema["items"], named) for item in data]
    if kind == "map" and isinstance(data, Mapping):
        return {to_builtins(key): to_datum(item, schema["values"], named) for key, item in data.items()}
    if "logicalType" in schema and isinstance(data, _LOGICAL_TYPES):
        return data
    return to_builtins(data, builtin_types=(bytes,), enc_hook=_plain_float)


def from_datum(datum: Any, type_: Any) -> Any:
    """Convert a datum that fastavro has read, including its record names, to `type_`.

    msgspec can't choose between the classes in a union, so this function selects the class by the Avro
    record's name. Raises ValueError or TypeError.
    """
    name, datum = datum if isinstance(datum, tuple) else ("", datum)
    if datum is not None and get_origin(type_) in (Union, UnionType):
        options = [option for option in get_args(type_) if option is not NoneType]
        matches = [option for option in options if _is_named(option, name)] or options
        type_ = matches[0] if len(matches) == 1 else type_
    elif datum is None and NoneType in get_args(type_):
        return None

    origin = get_origin(type_)
    arguments = get_args(type_)
    if isinstance(datum, dict) and (attributes := _attributes(type_)):
        return type_(
            **{attribute: from_datum(datum[key], hint) for key, attribute, hint in attributes if key in datum}
        )
    if isinstance(datum, list) and origin is list:
        return [from_datum(item, arguments[0]) for item in datum]
    if isinstance(datum, dict) and origin is dict:
        return {convert(key, arguments[0]): from_datum(item, arguments[1]) for key, item in datum.items()}
    return convert(without_names(datum), type_)


def without_names(datum: Any) -> Any:
    """Return `datum` stripped of the record names that select union branches."""
    if isinstance(datum, tuple) and len(datum) == 2:  # a (name, value) pair
        return without_names(datum[1])
    if isinstance(datum, dict):
        return {key: without_names(value) for key, value in datum.items() if key != _RECORD_NAME}
    return [without_names(item) for item in datum] if isinstance(datum, list) else datum


def _to_branch(data: Any, union: list[Any], named: NamedTypes) -> Any:
    """Convert data for a union. An object is written as the record that is named after its class."""
    branches = [
        named.schemas.get(branch, branch) if isinstance(branch, str) else branch
        for branch in union
        if branch != "null"
    ]
    if len(branches) == 1 and not isinstance(data, tuple):
        return to_datum(data, branches[0], named)

    records = [branch for branch in branches if isinstance(branch, dict) and branch["type"] == "record"]
    chosen = None
    if isinstance(data, tuple) and len(data) == 2 and data[0] in [record["name"] for record in records]:
        chosen, data = data
    elif isinstance(data, Mapping):
        chosen = data.get(_RECORD_NAME)
    class_ = data.model if isinstance(data, ModelOutput) else type(data)
    for record in records:
        if record["name"] == chosen or _is_named(class_, record["name"]):
            return {**to_datum(data, record, named), _RECORD_NAME: record["name"]}

    for branch in branches:
        if isinstance(data, list | tuple) and isinstance(branch, dict) and branch["type"] == "array":
            return to_datum(data, branch, named)

    has_logical_type = any(
        isinstance(branch, dict) and ("logicalType" in branch or records) for branch in branches
    )
    builtin_types = (bytes, *_LOGICAL_TYPES) if has_logical_type else (bytes,)
    return to_builtins(data, builtin_types=builtin_types, enc_hook=_plain_float)


def _plain_float(data: object) -> float:
    """Convert a subclass of `float`, such as `numpy.float64`. msgspec calls this for any unknown class."""
    if not isinstance(data, float):
        raise TypeError(f"Encoding objects of type {type(data).__name__} is unsupported")
    return float(data)


def _is_named(class_: Any, full_name: str) -> bool:
    return getattr(class_, "__name__", None) == full_name.rpartition(".")[2]


def _field_values(data: Any) -> Mapping[str, Any] | None:
    """Return an object's fields, keyed by their schema names, or None if it has no fields."""
    if isinstance(data, Mapping):
        return data
    if isinstance(data, Struct):
        values = dict(zip(data.__struct_encode_fields__, structs.astuple(data), strict=True))
        config = data.__struct_config__
        return values if config.tag_field is None else {config.tag_field: config.tag, **values}
    names = field_names(data)
    return None if names is None else {name: getattr(data, name) for name in names}


@cache
def _attributes(type_: Any) -> list[tuple[str, str, Any]]:
    """Return (Avro name, attribute name, type) for each field of a dataclass or struct."""
    if isinstance(type_, type) and issubclass(type_, Struct):
        return [(field.encode_name, field.name, field.type) for field in structs.fields(type_)]
    if not is_dataclass(type_):
        return []
    hints = get_type_hints(type_, include_extras=True)
    return [(field.name, field.name, hints[field.name]) for field in fields(type_) if field.init]
