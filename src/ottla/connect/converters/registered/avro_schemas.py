"""Converts between Avro and Connect schemas.

Uses the same `connect.*` attributes as Confluent's converter.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from ottla.connect.api.schema import (
    DATE_SCHEMA,
    DECIMAL_NAME,
    TIME_SCHEMA,
    TIMESTAMP_SCHEMA,
    Schema,
    Type,
    decimal_schema,
)
from ottla.connect.converters.registered.base import NotInConnect
from ottla.connect.converters.registered.names import sanitize_name, sanitize_names
from ottla.schemas.avro import types as avro

UNION_NAME: Final = "io.confluent.connect.avro.Union"
_NAMESPACE: Final = "io.confluent.connect.avro"
_KINDS: Final = {
    **dict.fromkeys((Type.INT8, Type.INT16, Type.INT32), "int"),
    Type.INT64: "long",
    Type.FLOAT32: "float",
    Type.FLOAT64: "double",
    Type.BOOLEAN: "boolean",
    Type.STRING: "string",
    Type.BYTES: "bytes",
}
_TYPES: Final = {
    **{kind: type_ for type_, kind in _KINDS.items()},
    "enum": Type.STRING,
    "fixed": Type.BYTES,
    "array": Type.ARRAY,
    "map": Type.MAP,
    "record": Type.STRUCT,
}
_LOGICAL: Final = {"date": DATE_SCHEMA, "time-millis": TIME_SCHEMA, "timestamp-millis": TIMESTAMP_SCHEMA}
_NAMED_PREFIX: Final = "org.apache.avro."
_NAMED: Final = {
    "long": (
        "time-micros",
        *("timestamp-micros", "timestamp-nanos"),
        *("local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos"),
    ),
    "string": ("uuid",),
    "fixed": ("uuid", "duration"),
}
"""Logical types that Connect lacks, by Avro kind. Their values stay plain, and the schema's name records the
type."""
BIG_DECIMAL: Final = Schema(Type.STRING, name=f"{_NAMED_PREFIX}big-decimal", version=1)
"""The schema for Avro's `big-decimal`, whose values are strings of digits.

Each value has its own scale, which Connect's Decimal can't express.
"""
_PRECISION: Final = "connect.decimal.precision"
_TYPES_MAX: Final = 100_000
"""The limit on a schema's expanded size, where a named type is counted each time it is used."""


def logical_schema(type_: avro.Type) -> Schema | None:
    """Return the Connect schema for an Avro logical type."""
    name = type_.attributes.get("logicalType")
    scale = type_.attributes.get("scale", 0)
    if name == "decimal" and type_.kind in ("bytes", "fixed") and isinstance(scale, int):
        return decimal_schema(scale)
    if name == "big-decimal" and type_.kind == "bytes":
        return BIG_DECIMAL
    schema = _LOGICAL.get(str(name))
    return schema if schema is not None and _KINDS[schema.type] == type_.kind else None


def members_of(union: avro.Type) -> dict[str, avro.Type]:
    """Return a union's non-null branches by name.

    If there are several branches, they become the fields of a struct.
    """
    branches = [branch for branch in union.inner if branch.kind != "null"]
    has_clash = len({branch.simple_name or branch.kind for branch in branches}) < len(branches)
    return {(branch.name if has_clash else branch.simple_name) or branch.kind: branch for branch in branches}


def is_map_of_entries(type_: avro.Type) -> bool:
    """Return whether an array represents a map with non-string keys."""
    entry = type_.inner[0] if type_.kind == "array" else type_
    is_marked = (
        entry.attributes.get("connect.internal.type") == "MapEntry" or entry.name == f"{_NAMESPACE}.MapEntry"
    )
    return type_.kind == "array" and is_marked and entry.fields.keys() == {"key", "value"}


class AvroWriter:
    """Converts a single Connect schema to Avro's JSON form."""

    def __init__(self, default_of: Callable[[Schema], Any]) -> None:
        """Create a writer. `default_of` converts a schema's default value to Avro's JSON form."""
        self._default_of = default_of
        self._records: list[tuple[str, Schema]] = []

    def write(self, schema: Schema, *, is_root: bool = False) -> Any:
        if is_union(schema):
            members = [self.write(field, is_root=True) for field in schema.fields.values()]
            return ["null", *members] if schema.optional else members
        required = self._required(replace(schema, optional=False))
        if is_root or not schema.optional:
            return required
        return ["null", required] if schema.default is None else [required, "null"]

    def _required(self, schema: Schema) -> Any:
        if schema.type is Type.STRUCT:
            return self._record(schema)
        if (schema.type, schema.name) == (BIG_DECIMAL.type, BIG_DECIMAL.name):
            return {"type": "bytes", "logicalType": "big-decimal"}

        keys = schema.key_schema
        values = schema.value_schema
        if values is None:
            json: dict[str, Any] = {"type": _KINDS[schema.type]}
        elif keys is None:
            json = {"type": "array", "items": self.write(values)}
        elif keys.type is Type.STRING and not keys.optional:
            json = {"type": "map", "values": self.write(values)}
        else:
            entry = Schema(Type.STRUCT, name=f"{_NAMESPACE}.MapEntry", fields={"key": keys, "value": values})
            json = {"type": "array", "items": self._record(entry, {"connect.internal.type": "MapEntry"})}

        if schema.name == DECIMAL_NAME:
            parameters = schema.parameters or {}
            json |= {
                "scale": int(parameters.get("scale", 0)),
                "precision": int(parameters.get(_PRECISION, 64)),
            }

        logical_types = {DECIMAL_NAME: "decimal", **{known.name: name for name, known in _LOGICAL.items()}}
        logical = logical_types.get(schema.name)
        named = {_NAMED_PREFIX + name: name for name in _NAMED.get(json["type"], ())}
        logical = logical or named.get(schema.name or "")
        small = schema.type.lower() if schema.type in (Type.INT8, Type.INT16) else None
        json |= _given({**_attributes(schema), "connect.type": small, "logicalType": logical})
        return json if len(json) > 1 else json["type"]

    def _record(self, schema: Schema, more: dict[str, Any] | None = None) -> Any:
        wanted = ".".join(map(sanitize_name, (schema.name or f"{_NAMESPACE}.ConnectDefault").split(".")))
        name = wanted
        number = 1
        while namesakes := [record for taken, record in self._records if taken == name]:
            if namesakes[0].fields == schema.fields:
                return name
            number += 1
            name = f"{wanted}{number}"

        self._records.append((name, schema))
        namespace, _, simple_name = name.rpartition(".")
        fields = [self._field(key, name, schema.fields[key]) for key, name in sanitize_names(schema.fields)]
        head = {"type": "record", "name": simple_name, "namespace": namespace, "fields": fields}
        return head | _given(more or _attributes(schema))

    def _field(self, key: str, name: str, schema: Schema) -> dict[str, Any]:
        json = {"name": name, "type": self.write(schema)}
        json |= _given({"connect.name": key if key != name else None})
        if schema.default is not None:
            return json | {"default": self._default_of(schema)}
        return json | {"default": None} if schema.optional else json


class AvroReader:
    """Converts an Avro type to a Connect schema. Raises NotInConnect."""

    def __init__(self, default_of: Callable[[avro.Field], Any]) -> None:
        """Create a reader. `default_of` returns a field's default as a Connect value."""
        self._default_of = default_of
        self._count = 0
        self._entered: list[avro.Type] = []

    def read(self, type_: avro.Type) -> Schema:
        self._count += 1
        if type_ in self._entered or self._count > _TYPES_MAX or type_.kind == "null":
            raise NotInConnect
        self._entered.append(type_)
        schema = self._union(type_) if type_.kind == "union" else self._plain(type_)
        self._entered.pop()
        return schema

    def _union(self, union: avro.Type) -> Schema:
        members = {name: self.read(branch) for name, branch in members_of(union).items()}
        fields = {name: member.as_optional() for name, member in members.items()}
        schema = (
            next(iter(members.values()))
            if len(members) == 1
            else Schema(Type.STRUCT, name=UNION_NAME, fields=fields)
        )
        return replace(schema, optional=len(members) < len(union.inner))

    def _plain(self, type_: avro.Type) -> Schema:
        attributes = type_.attributes
        kind = _TYPES[type_.kind]
        if logical := logical_schema(type_):
            precision = {_PRECISION: str(attributes["precision"])} if "precision" in attributes else {}
            return (
                replace(logical, parameters={**logical.parameters, **precision})
                if logical.parameters
                else logical
            )

        parts: dict[str, Any] = {
            "fields": {field_name(field): self._field(field) for field in type_.fields.values()}
        }
        if is_map_of_entries(type_):
            key, value = (self.read(type_.inner[0].fields[part].type) for part in ("key", "value"))
            kind = Type.MAP
            parts = {"key_schema": key, "value_schema": value}
        elif type_.inner:
            keys = Schema(Type.STRING) if kind is Type.MAP else None
            parts = {"key_schema": keys, "value_schema": self.read(type_.inner[0])}
        elif type_.kind == "int" and attributes.get("connect.type") in ("int8", "int16"):
            kind = Type(attributes["connect.type"].upper())

        own_name = None if type_.name.startswith(f"{_NAMESPACE}.ConnectDefault") else type_.name or None
        own: dict[str, Any] = {"name": own_name}
        if attributes.get("logicalType") in _NAMED.get(type_.kind, ()):
            own = {"name": f"{_NAMED_PREFIX}{attributes['logicalType']}", "version": 1}
        expected = {"name": str, "version": int, "doc": str, "parameters": dict}
        candidates = {key: attributes.get(f"connect.{key}") for key in expected}
        declared: dict[str, Any] = {
            key: value for key, value in candidates.items() if isinstance(value, expected[key])
        }
        return Schema(kind, **(own | declared), **parts)

    def _field(self, field: avro.Field) -> Schema:
        return replace(self.read(field.type), default=self._default_of(field))


def field_name(field: avro.Field) -> str:
    """Return a field's Connect name, which may contain characters that Avro does not allow."""
    return str(field.attributes.get("connect.name", field.name))


def is_union(schema: Schema) -> bool:
    """Return whether a struct can be converted back to a union. Enum and fixed branches can't be restored."""
    return schema.name == UNION_NAME and all(
        field.type is Type.STRUCT or name == _KINDS.get(field.type, field.type.lower())
        for name, field in schema.fields.items()
    )


def _attributes(schema: Schema) -> dict[str, Any]:
    parameters = schema.parameters and dict(schema.parameters)
    keys = ("connect.doc", "connect.version", "connect.parameters", "connect.name")
    return dict(zip(keys, (schema.doc, schema.version, parameters, schema.name), strict=True))


def _given(attributes: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in attributes.items() if value is not None}
