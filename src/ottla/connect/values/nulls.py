"""Decides when a schema's default stands in for a value.

A null in an optional field says "unknown", so it stays, whereas Kafka replaces it. `replaces` is the setting
`replace.null.with.default`: true and false have Kafka's meanings, and None is this rule.
"""

from collections.abc import Mapping
from typing import Any

from ottla.connect.api.schema import Schema


def for_null(schema: Schema, replaces: bool | None = None) -> Any:
    """Return the value that an explicit null becomes."""
    is_replaced = not schema.optional if replaces is None else replaces
    return schema.default if is_replaced else None


def absent_defaults(struct: Schema, replaces: bool | None) -> dict[str, Any]:
    """Return the defaults of a struct's fields that only apply if the field is absent, and not to a null."""
    fields = struct.fields.items() if replaces is None else ()
    return {name: field.default for name, field in fields if field.optional and field.default is not None}


def field_value(struct: Mapping[str, Any], name: str, schema: Schema, replaces: bool | None = None) -> Any:
    if (value := struct.get(name)) is not None:
        return value
    return schema.default if name not in struct and replaces is None else for_null(schema, replaces)
