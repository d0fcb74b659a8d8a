"""Converts Avro data read by `PlainAvro`, as well as field defaults, to Connect values."""

from collections.abc import Mapping
from typing import Any

from ottla.client.schemas.avro_plain import label_of
from ottla.connect.converters.registered.avro_scalars import Convert, logical_reader, scalar_writer
from ottla.connect.converters.registered.avro_schemas import (
    field_name,
    is_map_of_entries,
    members_of,
)
from ottla.connect.values.invalid_value import InvalidValue
from ottla.schemas.avro.types import Field, Type
from ottla.schemas.avro.values import is_scalar_of


def is_labelled(union: Type) -> bool:
    """Return whether a union has more than one non-null branch."""
    return sum(branch.kind != "null" for branch in union.inner) > 1


class DatumReaders:
    """Compiles a reader function for each type in an Avro schema. Readers raise DataError."""

    def __init__(self) -> None:
        self._readers: dict[Type, Convert] = {}
        """The readers for record types.

        To allow recursive types, each reader is cached before the record's fields are compiled.
        """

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
        return logical_reader(type_) or _unchanged

    def default_of(self, field: Field) -> Any:
        """Return a field's default as a Connect value, or None if Connect can't represent it."""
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


def _unchanged(datum: Any) -> Any:
    return datum


def _or_null(convert: Convert) -> Convert:
    return _unchanged if convert is _unchanged else lambda datum: None if datum is None else convert(datum)


def _default_datum(default: Any, type_: Type) -> Any:
    match type_.kind, default:
        case "union", _ if type_.inner and (default is None or not is_labelled(type_)):
            # The default belongs to the first branch that it matches.
            matching = (branch for branch in type_.inner if (branch.kind == "null") == (default is None))
            return _default_datum(default, next(matching, type_.inner[0]))
        case "record", dict() if default.keys() >= type_.fields.keys():
            return {name: _default_datum(default[name], field.type) for name, field in type_.fields.items()}
        case "array", list():
            return [_default_datum(item, type_.inner[0]) for item in default]
        case "map", dict():
            return {key: _default_datum(item, type_.inner[0]) for key, item in default.items()}
        case "bytes" | "fixed", str():
            return scalar_writer(type_)(default.encode("latin-1", "replace"))
        case _ if is_scalar_of(default, type_):
            return scalar_writer(type_)(default)
    raise InvalidValue("The default value does not match the field's type.")
