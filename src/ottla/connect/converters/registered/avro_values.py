"""Converts between Connect values and the Avro values that `PlainAvro` writes and reads."""

from collections.abc import Callable, Mapping
from datetime import date, time
from decimal import Decimal
from functools import partial
from io import BytesIO
from types import UnionType
from typing import Any, Final

from fastavro import schemaless_reader, schemaless_writer

from ottla.client.schemas.avro_plain import label_of
from ottla.connect.api.schema import DATE_SCHEMA, DECIMAL_NAME, TIME_SCHEMA, Schema, decimal_schema
from ottla.connect.converters.registered.avro_schemas import (
    BIG_DECIMAL,
    field_name,
    is_map_of_entries,
    logical_schema,
    members_of,
)
from ottla.connect.converters.values.invalid_value import InvalidValue, type_name
from ottla.connect.converters.values.numbers import (
    decimal_from_bytes,
    decimal_text,
    decimal_to_bytes,
    parse_decimal,
    scale_of,
)
from ottla.connect.converters.values.python_types import simplified
from ottla.connect.converters.values.times import DAY_MS, timestamp_at, to_ms
from ottla.schemas.avro.types import Field, Type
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
"""The class of the values that are their own datum, by kind. Integers must also be within their limit."""
_INTEGER_LIMITS: Final = {"int": 2**31, "long": 2**63}
_BIG_DECIMAL: Final[Any] = {
    "type": "record",
    "name": "BigDecimal",
    "fields": [{"name": "unscaled", "type": "bytes"}, {"name": "scale", "type": "int"}],
}
"""The content of the bytes of a `big-decimal`."""


def is_labelled(union: Type) -> bool:
    """Return whether a union has more than one branch beside null."""
    return sum(branch.kind != "null" for branch in union.inner) > 1


class AvroValues:
    """Compiles one function for each type of an Avro schema. The functions raise DataError."""

    def __init__(self) -> None:
        self._readers: dict[Type, Convert] = {}
        """The readers of records. Each is entered before its fields are compiled, which may refer to it."""
        self._writers: dict[Type, Convert] = {}
        """The writers of records, likewise."""

    def reader_of(self, type_: Type) -> Convert:
        """Return the function that converts an Avro datum to a Connect value."""
        match type_.kind:
            case "record":
                return self._readers.get(type_) or self._record_reader(type_)
            case "union":
                return self._union_reader(type_)
            case "array":
                read = self.reader_of(type_.inner[0])
                if is_map_of_entries(type_):
                    return lambda datum: {entry["key"]: entry["value"] for entry in map(read, datum)}
                return lambda datum: [read(item) for item in datum]
            case "map":
                read = self.reader_of(type_.inner[0])
                return lambda datum: {key: read(item) for key, item in datum.items()}
        logical = logical_schema(type_)
        return _unchanged if logical is None else partial(_logical_value, logical=logical)

    def writer_of(self, type_: Type) -> Convert:
        """Return the function that converts a Connect value to an Avro datum."""
        match type_.kind:
            case "record":
                return self._writers.get(type_) or self._record_writer(type_)
            case "union":
                return self._union_writer(type_)
            case "array":
                return self._array_writer(type_)
            case "map":
                return self._map_writer(type_)
        return _scalar_writer(type_)

    def default_of(self, field: Field) -> Any:
        """Return the default of a field as a Connect value, or None if Connect can't express it."""
        try:
            datum = _default_datum(field.attributes.get("default"), field.type)
            return None if datum is None else self.reader_of(field.type)(datum)
        except InvalidValue:
            return None

    def _record_reader(self, record: Type) -> Convert:
        def read_record(datum: Mapping[str, Any]) -> dict[str, Any]:
            return {
                key: datum[name] if read is _unchanged else read(datum[name]) for name, key, read in fields
            }

        self._readers[record] = read_record
        fields = [
            (name, field_name(field), self.reader_of(field.type)) for name, field in record.fields.items()
        ]
        return read_record

    def _union_reader(self, union: Type) -> Convert:
        members = [
            (name, label_of(branch), _or_null(self.reader_of(branch)))
            for name, branch in members_of(union).items()
        ]
        if len(members) == 1:
            [(_, _, read_member)] = members
            return read_member
        return _or_null(lambda datum: {name: read(datum.get(label)) for name, label, read in members})

    def _record_writer(self, record: Type) -> Convert:
        def write_record(value: Any) -> dict[str, Any]:
            if value.__class__ is not dict:
                value = _as(dict, value, record)
            datum = {}
            count = 0
            for name, key, field, write in fields:
                given = value.get(key)
                count += key in value
                is_defaulted = given is None and (key not in value or field.type.kind != "union")
                try:
                    datum[name] = write(self.default_of(field) if is_defaulted else given)
                except InvalidValue as error:
                    raise error.within(name) from None
            if count < len(value):
                raise InvalidValue(
                    f"The value has a field that Avro's {record} lacks. Drop it with ReplaceField."
                )
            return datum

        self._writers[record] = write_record
        fields = [
            (name, field_name(field), field, self.writer_of(field.type))
            for name, field in record.fields.items()
        ]
        return write_record

    def _union_writer(self, union: Type) -> Convert:
        members = {
            name: (label_of(branch), self.writer_of(branch)) for name, branch in members_of(union).items()
        }
        if len(members) == 1:
            [(_, write)] = members.values()
        else:
            write = partial(_to_branch, members=members, union=union)
        return _or_null(write) if len(members) < len(union.inner) else write

    def _array_writer(self, array: Type) -> Convert:
        write = self.writer_of(array.inner[0])
        is_map = is_map_of_entries(array)

        def write_array(value: Any) -> list[Any]:
            value = _as(dict | list if is_map else list, value, array)
            if isinstance(value, dict):
                return [write({"key": key, "value": item}) for key, item in value.items()]
            return [write(item) for item in value]

        return write_array

    def _map_writer(self, map_: Type) -> Convert:
        write = self.writer_of(map_.inner[0])

        def write_map(value: Any) -> dict[str, Any]:
            value = _as(dict, value, map_)
            if not all(isinstance(key, str) for key in value):
                raise _misfit(value, map_)
            return {key: write(item) for key, item in value.items()}

        return write_map


def _unchanged(datum: Any) -> Any:
    return datum


def _or_null(convert: Convert) -> Convert:
    return _unchanged if convert is _unchanged else lambda given: None if given is None else convert(given)


def _as(expected: type | UnionType, value: Any, type_: Type) -> Any:
    """Return the value as the built-in collection that a record, an array or a map needs."""
    if value.__class__ not in _PLAIN and not isinstance(value, _LOGICAL_CLASSES):
        value = simplified(value)
    if not isinstance(value, expected):
        raise _misfit(value, type_)
    return value


def _misfit(value: Any, type_: Type) -> InvalidValue:
    return InvalidValue(f"The type {type_name(value)}, or this value of it, does not fit Avro's {type_}.")


def _scalar_writer(type_: Type) -> Convert:
    kind = type_.kind
    logical = logical_schema(type_)
    unchanged: Any = _UNCHANGED_CLASSES.get(kind)
    limit = _INTEGER_LIMITS.get(kind, 0)

    def write_scalar(value: Any) -> Any:
        if value.__class__ is unchanged and (not limit or -limit <= value < limit):
            return value
        if isinstance(value, _LOGICAL_CLASSES) or (kind == "bytes" and isinstance(value, str)):
            value = _logical_datum(value, type_, logical)
        elif value.__class__ not in _PLAIN:
            value = simplified(value)
        if kind in ("bytes", "fixed"):
            if isinstance(value, bytes) and len(value) == type_.attributes.get("size", len(value)):
                return value
        elif is_scalar_of(value, type_):
            return float(value) if kind in ("float", "double") else value
        raise _misfit(value, type_)

    return write_scalar


def _to_branch(value: Any, members: Mapping[str, tuple[str, Convert]], union: Type) -> Any:
    """Convert a value for the first branch that it fits. `members` has each branch's label and writer."""
    if isinstance(value, dict) and value.keys() <= members.keys():  # Connect's struct for a union
        chosen = [name for name, item in value.items() if item is not None]
        if len(chosen) == 1:
            value = value[chosen[0]]
            members = {"": members[chosen[0]]}
    for label, write in members.values():
        try:
            return {label: write(value)}
        except InvalidValue:
            continue
    raise _misfit(value, union)


def _default_datum(default: Any, type_: Type) -> Any:
    match type_.kind, default:
        case "union", _ if type_.inner and (default is None or not is_labelled(type_)):
            # The default of a union has the type of its first branch.
            return _default_datum(default, type_.inner[0])
        case "record", dict() if default.keys() >= type_.fields.keys():
            return {name: _default_datum(default[name], field.type) for name, field in type_.fields.items()}
        case "array", list():
            return [_default_datum(item, type_.inner[0]) for item in default]
        case "map", dict():
            return {key: _default_datum(item, type_.inner[0]) for key, item in default.items()}
        case "bytes" | "fixed", str():
            return _scalar_writer(type_)(default.encode("latin-1", "replace"))
        case _ if is_scalar_of(default, type_):
            return _scalar_writer(type_)(default)
    raise InvalidValue("The default does not have the type of its field.")


def _big_decimal_value(datum: bytes) -> str:
    try:
        parts: Any = schemaless_reader(BytesIO(datum), _BIG_DECIMAL, None)
    except (EOFError, IndexError, ValueError, OverflowError):
        raise InvalidValue("Invalid bytes for big-decimal field") from None
    return decimal_text(decimal_from_bytes(parts["unscaled"], decimal_schema(parts["scale"])))


def _big_decimal_datum(digits: str) -> bytes:
    if (number := parse_decimal(digits)) is None:
        raise InvalidValue("Avro's big-decimal needs a number.")
    scale = scale_of(number)
    parts = {"unscaled": decimal_to_bytes(number, decimal_schema(scale)), "scale": scale}
    schemaless_writer(output := BytesIO(), _BIG_DECIMAL, parts)
    return output.getvalue()


def _logical_value(datum: Any, logical: Schema) -> Any:
    if logical is BIG_DECIMAL:
        return _big_decimal_value(datum)
    if logical.name == DECIMAL_NAME:
        return decimal_from_bytes(datum, logical)
    if logical is DATE_SCHEMA:
        return timestamp_at(datum * DAY_MS).date()
    if logical is TIME_SCHEMA and not 0 <= datum < DAY_MS:
        raise InvalidValue("The time is not within a day.")
    return timestamp_at(datum).time() if logical is TIME_SCHEMA else timestamp_at(datum)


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
    return to_ms(value) // DAY_MS if logical is DATE_SCHEMA else to_ms(value)
