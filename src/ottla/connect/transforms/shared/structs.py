"""Helpers for reading fields from structs and schemaless maps, and for building modified schemas."""

from collections.abc import Iterable, Mapping
from typing import Any

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.api.transformation import Transformation
from ottla.connect.values.hash_map import hash_map_with_changes
from ottla.connect.values.invalid_value import type_name
from ottla.connect.values.nulls import field_value
from ottla.connect.values.python_types import as_dict

_ADVICE = "Use a converter that yields fields, such as JsonConverter, or wrap the value with HoistField."


class ReadsFields(Transformation):
    """A transformation that reads the fields of a struct."""

    replace_null_with_default: bool | None = None
    """Whether a null field gets its schema's default. If unset, only an optional field keeps its null."""

    def fields_of(self, schema: Schema, value: Any, purpose: str) -> dict[str, Any]:
        """Return a new dict containing all of a struct's fields. Raises DataError."""
        given = require_struct(schema, value, purpose)
        fields = dict.fromkeys(schema.fields) | given
        for name, field in schema.fields.items():
            if fields[name] is None:
                fields[name] = field_value(given, name, field, self.replace_null_with_default)
        return fields


def require_map(value: Any, purpose: str) -> dict[Any, Any]:
    """Return a schemaless value's entries, which the caller must not modify. Raises DataError."""
    entries = value if value.__class__ is dict else as_dict(value)
    if entries is None:
        problem = (
            f"Only Map objects supported in absence of schema for [{purpose}], found: {type_name(value)}"
        )
        raise DataError(f"{problem}. {_advice(value)}")
    return entries


def require_struct(schema: Schema, value: Any, purpose: str) -> dict[str, Any]:
    """Return a struct's fields, which the caller must not modify. Raises DataError."""
    fields = value if value.__class__ is dict else as_dict(value)
    if fields is None or schema.type is not Type.STRUCT:
        problem = f"Only Struct objects supported for [{purpose}], found: {type_name(value)}"
        raise DataError(f"{problem} with schema {schema.type}. {_advice(value)}")
    return fields


def struct_like(original: Schema, fields: Iterable[tuple[str, Schema]]) -> Schema:
    """Return a required struct with the name, version, doc and parameters of `original`. Raises DataError."""
    unique: dict[str, Schema] = {}
    for name, schema in fields:
        if name in unique:
            raise DataError(f"Cannot create field because of field name duplication {name[:64]}")
        unique[name] = schema
    return Schema(
        Type.STRUCT,
        name=original.name,
        version=original.version,
        doc=original.doc,
        parameters=original.parameters,
        fields=unique,
    )


def _advice(value: object) -> str:
    if value is None:
        return "To let tombstones pass, use the predicate RecordIsTombstone with negate=true."
    return _ADVICE


def with_converted(entries: Mapping[Any, Any], converted: Mapping[str, Any]) -> dict[Any, Any]:
    """Return a map with new values for some fields. An absent field stays so, since null would erase it."""
    return hash_map_with_changes(entries, {name: item for name, item in converted.items() if name in entries})
