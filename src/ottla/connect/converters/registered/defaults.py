"""Inserts the defaults of a schema into a value. A null that the schema allows stays null."""

from copy import deepcopy
from typing import Any

from ottla.connect.api.schema import Schema


def has_defaults(schema: Schema) -> bool:
    parts = filter(None, (*schema.fields.values(), schema.value_schema))
    return schema.default is not None or any(map(has_defaults, parts))


def with_defaults(value: Any, schema: Schema, source: Any) -> Any:
    """Return a copy of `value`. `source` is the value itself, or the JSON from which it was read.

    A field gets its default if `source` lacks it, or if it is required and null.
    """
    if value is None:
        return None if schema.optional else deepcopy(schema.default)
    inner = schema.value_schema
    if inner is not None and isinstance(value, list):
        return [with_defaults(item, inner, given) for item, given in zip(value, source, strict=True)]
    if not isinstance(value, dict):
        return value
    if inner is not None:
        return {key: with_defaults(item, inner, source[key]) for key, item in value.items()}
    return value | {
        name: with_defaults(value[name], field, source[name]) if name in source else deepcopy(field.default)
        for name, field in schema.fields.items()
        if name in source or field.default is not None
    }
