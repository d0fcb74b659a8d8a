"""The `Flatten` transformation."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import require_map, require_struct, struct_like
from ottla.connect.transforms.shared.type_paths import TypesByPath
from ottla.connect.values.invalid_value import InvalidValue, type_name
from ottla.connect.values.logical_types import logical_type, meaning
from ottla.connect.values.nulls import field_value
from ottla.connect.values.python_types import as_dict
from ottla.connect.values.schema_cache import SchemaCache

_PURPOSE: Final = "flattening"
_NAMES_LENGTH_MAX: Final = 16 * 1024 * 1024
"""The limit on the total length of flattened names. Each name repeats its parents, so the total can grow
quadratically."""
_LEAVES: Final = frozenset({str, int, float, bool, list, type(None)})


class Flatten(KeyOrValue):
    """Flattens nested fields into top-level fields such as `patient.id`. Arrays are left unchanged."""

    delimiter: str = "."
    """The separator to insert between a parent's name and its field's name."""

    def __post_init__(self) -> None:
        self._schemas = SchemaCache(self._new_schema)
        self._names_length = 0

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if value is None:
            return schema, None
        self._names_length = 0
        if schema is None:
            return None, self._add_entries({}, require_map(value, _PURPOSE), "")
        require_struct(schema, value, _PURPOSE)
        flat_schema = self._schemas.get(schema)
        return flat_schema, self._add_fields(dict.fromkeys(flat_schema.fields), schema, value, "")

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return {(self.delimiter.join(path),): logical for path, logical in types.items() if path}

    def _add_entries(self, flat: dict[str, Any], entries: dict[Any, Any], prefix: str) -> dict[str, Any]:
        for key, value in entries.items():
            if not isinstance(key, str):
                raise DataError(f"Flatten requires string keys, found: {type_name(key)}")
            nested = None if value.__class__ in _LEAVES else as_dict(value)
            if nested is None:
                flat[self._name(prefix, key)] = value
            else:
                self._add_entries(flat, nested, self._name(prefix, key))
        return flat

    def _add_fields(self, flat: dict[str, Any], schema: Schema, struct: Any, prefix: str) -> dict[str, Any]:
        fields = require_struct(schema, struct, _PURPOSE)
        for name, child in schema.fields.items():
            if child.type is not Type.STRUCT or _is_number(child):
                flat[self._name(prefix, name)] = field_value(fields, name, child)
            elif (value := fields.get(name)) is not None:
                self._add_fields(flat, child, value, self._name(prefix, name))
        return flat

    def _new_schema(self, schema: Schema) -> Schema:
        return struct_like(schema, self._leaves(schema, ""))

    def _leaves(self, parent: Schema, prefix: str) -> Iterator[tuple[str, Schema]]:
        """Flatten a schema's fields. Each field inherits `optional` and its default from the parent."""
        defaults = as_dict(parent.default) or {}
        for name, child in parent.fields.items():
            default = defaults.get(name) if child.default is None else child.default
            field = replace(child, optional=child.optional or parent.optional, default=default)
            if child.type is Type.MAP:
                refusal = "Flatten transformation does not support MAP for record with schemas."
                raise InvalidValue(refusal).within(name)
            if child.type is Type.STRUCT and not _is_number(child):
                yield from self._leaves(field, self._name(prefix, name))
            else:
                yield self._name(prefix, name), field

    def _name(self, prefix: str, name: str) -> str:
        self._names_length += len(prefix)
        if self._names_length > _NAMES_LENGTH_MAX:
            raise DataError(f"The flattened names would exceed {_NAMES_LENGTH_MAX} characters.")
        return f"{prefix}{self.delimiter}{name}" if prefix else name


def _is_number(struct: Schema) -> bool:
    """Return whether a struct holds one decimal, whose scale and unscaled bytes mean nothing apart."""
    return meaning(logical_type(struct)).family == "decimal"
