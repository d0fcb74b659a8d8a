"""The transformation HoistField."""

from typing import Any

from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.converters.values.schema_cache import SchemaCache
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed


class HoistField(KeyOrValue):
    """Wraps the key or value in a struct with one field. Without a schema, it wraps it in a map."""

    field: str
    """The name of the field."""

    def __post_init__(self) -> None:
        self._schemas = SchemaCache(lambda schema: Schema(Type.STRUCT, fields={self.field: schema}))

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        return schema and self._schemas.get(schema), {self.field: value}
