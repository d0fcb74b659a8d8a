"""Applies a schema's defaults to a value. Nulls are preserved wherever the schema allows them."""

from copy import deepcopy
from typing import Any

from ottla.connect.api.schema import Schema


def has_defaults(schema: Schema) -> bool:
    parts = filter(None, (*schema.fields.values(), schema.value_schema))
    return schema.default is not None or any(map(has_defaults, parts))


def with_defaults(value: Any, schema: Schema, source: Any) -> Any:
    """Return a copy of `value` with the schema's defaults filled in.

    `source` is either the value itself or the JSON that the value was read from. A field takes its default if
    the field is missing from `source`, or is required but null.
    """
    if value is None:
        return None if schema.optional else deepcopy(schema.default)

    inner = schema.value_schema
    if inner is not None and isinstance(value, list):
        return [with_defaults(item, inner, original) for item, original in zip(value, source, strict=True)]
    if not isinstance(value, dict):
        return value
    if inner is not None:
        return {key: with_defaults(item, inner, source[key]) for key, item in value.items()}
    return value | {
        name: with_defaults(value[name], field, source[name]) if name in source else deepcopy(field.default)
        for name, field in schema.fields.items()
        if name in source or field.default is not None
    }
