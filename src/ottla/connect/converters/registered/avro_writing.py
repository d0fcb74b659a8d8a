"""Converts Connect values to the Avro data that `PlainAvro` encodes.

An Avro type's `origin` is the Connect schema that the type was generated from. Given an origin, a writer
applies the origin's defaults and validates the value during the conversion, so that each value is traversed
only once. Without an origin, only Avro's own rules and defaults apply.
"""

from collections.abc import Mapping
from typing import Any, Final

from ottla.client.schemas.avro_plain import label_of
from ottla.connect.api.schema import Schema
from ottla.connect.api.schema import Type as ConnectType
from ottla.connect.converters.registered.avro_reading import DatumReaders
from ottla.connect.converters.registered.avro_scalars import (
    Convert,
    as_plain,
    scalar_writer,
    type_mismatch_error,
)
from ottla.connect.converters.registered.avro_schemas import (
    field_name,
    is_map_of_entries,
    is_union,
    members_of,
)
from ottla.connect.converters.registered.base import checked
from ottla.connect.values.invalid_value import REQUIRED_NULL, UNKNOWN_FIELD, InvalidValue
from ottla.connect.values.validation import as_builtin
from ottla.schemas.avro.types import Field, Type

_NOT_NULLABLE: Final = (
    'The value is null, but the Avro schema requires one. Make its type a union with "null".'
)


class DatumWriters:
    """Compiles a writer function for each type in an Avro schema. Writers raise DataError."""

    def __init__(self, branch_names: Mapping[Type, Mapping[Type, str]] | None = None) -> None:
        """Create the writers.

        Pass `branch_names` to write unions as `(name, datum)`, so that fastavro doesn't have to search for
        the branch.
        """
        self._branch_names = branch_names or {}
        self._default_of = DatumReaders().default_of
        self._records: dict[Type, Convert] = {}
        """The writers for record types without an origin. Only these types can be recursive."""

    def writer_of(self, type_: Type, origin: Schema | None = None) -> Convert:
        """Return the function that converts a Connect value to an Avro datum."""
        write = self._writer(type_, origin)
        if origin is None or origin.optional:
            return write
        return lambda value: write(_required_default(origin) if value is None else value)

    def _writer(self, type_: Type, origin: Schema | None) -> Convert:
        """Like `writer_of`, but the caller must replace a null that `origin` does not allow."""
        match type_.kind:
            case "record" if origin is None and type_ in self._records:
                return self._records[type_]
            case "record":
                return self._record_writer(type_, origin)
            case "union" if origin is not None and is_union(origin):
                # Connect represents this union as a struct, which must be valid before a branch is chosen.
                return checked(self._union_writer(type_, None), origin, "AVRO")
            case "union":
                return self._union_writer(type_, origin)
            case "array":
                return self._array_writer(type_, origin)
            case "map":
                return self._map_writer(type_, origin)
        return scalar_writer(type_, origin)

    def _record_writer(self, record: Type, origin: Schema | None) -> Convert:
        fields: list[tuple[str, Field, Schema | None, Convert]] = []
        keys = frozenset(map(field_name, record.fields.values()))

        def write_record(value: Any) -> dict[str, Any]:
            if value.__class__ is not dict:
                value = _as_collection(value, record, origin)
            if not keys.issuperset(value):
                raise _unknown_field(value, record, origin)

            datum = {}
            for key, field, field_origin, write in fields:
                item = value.get(key)
                try:
                    if item is None:
                        item = self._replace_null(field, field_origin, is_missing=key not in value)
                    datum[field.name] = write(item)
                except InvalidValue as error:
                    raise error.within(key) from None
            return datum

        if origin is None:
            self._records[record] = write_record
        for field in record.fields.values():
            key = field_name(field)
            field_origin = None if origin is None else origin.fields[key]
            fields.append((key, field, field_origin, self._writer(field.type, field_origin)))
        return write_record

    def _replace_null(self, field: Field, origin: Schema | None, *, is_missing: bool) -> Any:
        """Return the value for a null or missing field. An explicit null is kept where it is allowed."""
        if origin is not None and origin.optional:
            return origin.default if is_missing else None
        if origin is not None:
            return _required_default(origin)

        if is_missing:
            return self._default_of(field)
        # Null means "unknown". Substituting the default would turn an unknown value into a claim, such as "no
        # allergies".
        branches = field.type.inner if field.type.kind == "union" else [field.type]
        if all(branch.kind != "null" for branch in branches):
            raise InvalidValue(_NOT_NULLABLE)
        return None

    def _union_writer(self, union: Type, origin: Schema | None) -> Convert:
        members = members_of(union)
        is_nullable = len(members) < len(union.inner)
        if len(members) != 1:
            writers = {key: self._labelled_writer(union, branch) for key, branch in members.items()}
            return lambda value: None if value is None and is_nullable else _to_branch(value, writers, union)

        [branch] = members.values()
        write = self._writer(branch, origin)
        name = self._branch_names.get(union, {}).get(branch)

        def write_optional(value: Any) -> Any:
            if value is None and is_nullable:
                return ("null", None) if name else None
            return (name, write(value)) if name else write(value)

        return write_optional

    def _labelled_writer(self, union: Type, branch: Type) -> Convert:
        write = self.writer_of(branch)
        label = label_of(branch)
        name = self._branch_names.get(union, {}).get(branch)

        def write_labelled(value: Any) -> Any:
            datum = {label: write(value)}
            return (name, datum) if name else datum

        return write_labelled

    def _array_writer(self, array: Type, origin: Schema | None) -> Convert:
        write = self.writer_of(array.inner[0], None if origin is None else _item_origin(origin))

        def write_array(value: Any) -> list[Any]:
            value = _as_collection(value, array, origin)
            if isinstance(value, dict):
                return [write({"key": key, "value": item}) for key, item in value.items()]
            return [write(item) for item in value]

        return write_array

    def _map_writer(self, map_: Type, origin: Schema | None) -> Convert:
        write = self.writer_of(map_.inner[0], None if origin is None else origin.value_schema)

        def write_map(value: Any) -> dict[str, Any]:
            value = _as_collection(value, map_, origin)
            if not all(isinstance(key, str) for key in value):
                raise type_mismatch_error(value, map_)
            return {key: write(item) for key, item in value.items()}

        return write_map


def _required_default(origin: Schema) -> object:
    if origin.default is None:
        raise InvalidValue(REQUIRED_NULL)
    return origin.default


def _item_origin(origin: Schema) -> Schema | None:
    """Return the origin of an Avro array's items. A map with non-string keys is an array of entries."""
    if origin.key_schema is None or origin.value_schema is None:
        return origin.value_schema
    return Schema(ConnectType.STRUCT, fields={"key": origin.key_schema, "value": origin.value_schema})


def _as_collection(value: Any, type_: Type, origin: Schema | None) -> Any:
    """Coerce a value to the built-in collection that a record, array or map requires."""
    if origin is not None:
        return as_builtin(list if origin.type is ConnectType.ARRAY else dict, origin.type, value)
    value = as_plain(value)
    expected = list if type_.kind == "array" else dict
    if isinstance(value, expected) or (isinstance(value, dict) and is_map_of_entries(type_)):
        return value
    raise type_mismatch_error(value, type_)


def _unknown_field(value: Mapping[str, Any], record: Type, origin: Schema | None) -> InvalidValue:
    if origin is None:
        return InvalidValue(
            f"The value has a field that is not in Avro's {record}. Drop it with ReplaceField."
        )
    return InvalidValue(UNKNOWN_FIELD).within(next(key for key in value if key not in origin.fields))


def _to_branch(value: Any, writers: Mapping[str, Convert], union: Type) -> Any:
    """Convert a value using the first branch that accepts it. `writers` is keyed by Connect field name."""
    candidates = list(writers.values())
    if isinstance(value, dict) and value.keys() <= writers.keys():  # Connect's struct for a union
        chosen = [name for name, item in value.items() if item is not None]
        if len(chosen) == 1:
            value = value[chosen[0]]
            candidates = [writers[chosen[0]]]
    for write in candidates:
        try:
            return write(value)
        except InvalidValue:
            continue
    raise type_mismatch_error(value, union)
