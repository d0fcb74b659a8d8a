"""Converts Avro field defaults to their logical types, which fastavro leaves as numbers or bytes."""

from collections.abc import Mapping
from io import BytesIO
from typing import Any, Final

from fastavro import schemaless_reader, schemaless_writer

_KINDS: Final[dict[type, tuple[str, ...]]] = {
    int: ("int", "long", "float", "double"),
    str: ("string", "bytes", "fixed", "enum"),
    list: ("array",),
    dict: ("map", "record"),
}
"""The Avro types that a JSON value can be the default of. Other JSON values never need converting."""


def convert_defaults(named: Mapping[str, Any]) -> None:
    """Convert, in place, the field defaults in a parsed schema's named types."""
    fields = [field for schema in named.values() for field in schema.get("fields", ()) if "default" in field]
    for field in fields:
        field["default"] = _convert_default(field["default"], field["type"], named)


def _convert_default(default: Any, schema: Any, named: Mapping[str, Any]) -> Any:
    if isinstance(schema, list):  # a union's default belongs to the first branch that it matches
        schema = next((branch for branch in schema if _matches(default, _resolve(branch, named))), "null")
    schema = _resolve(schema, named)

    if "logicalType" in schema and isinstance(default, int | str):
        return _logical_value(default, schema)
    if schema["type"] == "array" and isinstance(default, list):
        return [_convert_default(item, schema["items"], named) for item in default]
    if schema["type"] in ("map", "record") and isinstance(default, dict):
        types = {field["name"]: field["type"] for field in schema.get("fields", ())}
        others = schema.get("values", "null")
        return {key: _convert_default(item, types.get(key, others), named) for key, item in default.items()}
    return default


def _resolve(schema: Any, named: Mapping[str, Any]) -> Any:
    return named.get(schema, {"type": schema}) if isinstance(schema, str) else schema


def _matches(default: Any, schema: dict[str, Any]) -> bool:
    is_unknown_symbol = schema["type"] == "enum" and default not in schema["symbols"]
    return schema["type"] in _KINDS.get(type(default), ()) and not is_unknown_symbol


def _logical_value(default: int | str, schema: dict[str, Any]) -> Any:
    """Return the value that fastavro would read from a record containing `default`."""
    is_binary = isinstance(default, str) and schema["type"] in ("bytes", "fixed")
    out = BytesIO()
    try:
        schemaless_writer(out, schema, str(default).encode("latin-1") if is_binary else default)
        return schemaless_reader(BytesIO(out.getvalue()), schema, None)
    except (ValueError, TypeError, OverflowError):  # a placeholder for "none", such as "" for a UUID
        return default
