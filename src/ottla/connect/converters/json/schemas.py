"""Converts schemas to and from the JSON form used in an envelope's `schema` field."""

from dataclasses import replace
from typing import Any, Final

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.converters.json.reading import Rules, reader_of
from ottla.connect.converters.json.writing import Writers
from ottla.connect.values.numbers import truncate_to_bits

_NAMES: Final = {kind: kind.lower() for kind in Type} | {Type.FLOAT32: "float", Type.FLOAT64: "double"}
_TYPES: Final = {name: kind for kind, name in _NAMES.items()}


def write_schema(schema: Schema | None, writers: Writers) -> Any:
    """Convert a Connect schema to its JSON form. Raises DataError."""
    if schema is None:
        return None
    tree: dict[str, Any] = {"type": _NAMES[schema.type]}
    match schema.type:
        case Type.ARRAY:
            tree["items"] = write_schema(schema.value_schema, writers)
        case Type.MAP:
            tree["keys"] = write_schema(schema.key_schema, writers)
            tree["values"] = write_schema(schema.value_schema, writers)
        case Type.STRUCT:
            tree["fields"] = [
                write_schema(field, writers) | {"field": name} for name, field in schema.fields.items()
            ]

    details = {
        "optional": schema.optional,
        "name": schema.name,
        "version": schema.version,
        "doc": schema.doc,
        "parameters": dict(schema.parameters) if schema.parameters else None,
        "default": None if schema.default is None else writers.of(schema)(schema.default),
    }
    return tree | {name: detail for name, detail in details.items() if detail is not None}


def read_schema(node: Any, rules: Rules) -> Schema | None:
    """Convert the JSON form of a schema to a Connect schema. Raises DataError."""
    return None if node is None else _read(node, rules)


def _read(node: Any, rules: Rules) -> Schema:
    type_name = _member(node, "type", str)
    if type_name is None:
        raise DataError("Schema must contain 'type' field")
    if type_name not in _TYPES:
        raise DataError(f"Unknown schema type. The types are: {', '.join(_TYPES)}.")

    parameters = _member(node, "parameters", dict)
    version = _member(node, "version", int)
    if parameters and not all(isinstance(value, str) for value in parameters.values()):
        raise DataError("Schema parameters must have string values.")

    schema = Schema(
        _TYPES[type_name],
        optional=node.get("optional") is True,
        name=_member(node, "name", str),
        version=None if version is None else truncate_to_bits(version, 32),
        doc=_member(node, "doc", str),
        parameters=parameters or None,
        **_read_parts(_TYPES[type_name], node, rules),
    )

    if "default" not in node:
        return schema
    return replace(schema, default=reader_of(schema, rules)(node["default"]))


def _read_parts(kind: Type, node: dict[str, Any], rules: Rules) -> dict[str, Any]:
    def part(name: str, refusal: str) -> Schema:
        if node.get(name) is None:
            raise DataError(refusal)
        return _read(node[name], rules)

    if kind is Type.ARRAY:
        return {"value_schema": part("items", "Array schema did not specify the element type")}
    if kind is Type.MAP:
        return {
            "key_schema": part("keys", "Map schema did not specify the key type"),
            "value_schema": part("values", "Map schema did not specify the value type"),
        }
    if kind is not Type.STRUCT:
        return {}

    if _member(node, "fields", list) is None:
        raise DataError('Struct schema\'s "fields" argument is not an array.')
    fields = {_member(field, "field", str): _read(field, rules) for field in node["fields"]}
    if None in fields or len(fields) < len(node["fields"]):
        raise DataError("Struct schema's field name not specified properly")
    return {"fields": fields}


def _member(node: Any, name: str, expected: type) -> Any:
    """Return a member of a JSON object, or None if it is missing or has the wrong type."""
    member = node.get(name) if isinstance(node, dict) else None
    return member if member.__class__ is expected else None
