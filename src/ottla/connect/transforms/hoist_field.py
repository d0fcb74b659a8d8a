"""The `HoistField` transformation."""

from typing import Any

from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.type_paths import TypesByPath, types_nested
from ottla.connect.values.schema_cache import SchemaCache


class HoistField(KeyOrValue):
    """Wraps the key or value in a single-field struct, or in a map if it has no schema."""

    field: str
    """The name of the field that will hold the original key or value."""

    def __post_init__(self) -> None:
        self._schemas = SchemaCache(lambda schema: Schema(Type.STRUCT, fields={self.field: schema}))

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        return schema and self._schemas.get(schema), {self.field: value}

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return types_nested(types, self.field)
