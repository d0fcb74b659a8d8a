"""The `InsertField` transformation."""

import re
from collections.abc import Callable
from typing import Any, Final

from ottla.config.config_exception import ConfigException, invalid
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record, SinkRecord
from ottla.connect.api.schema import TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.transforms.shared.key_or_value import KeyOrValue, Typed
from ottla.connect.transforms.shared.structs import ReadsFields, require_map, struct_like
from ottla.connect.transforms.shared.type_paths import (
    TypesByPath,
    types_without,
)
from ottla.connect.values.hash_map import hash_map_with_changes
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.times import timestamp_at

_PURPOSE: Final = "field insertion"
_STRING: Final = Schema(Type.STRING)


class InsertField(KeyOrValue, ReadsFields):
    """Adds fields that contain record metadata or a fixed string.

    End a field's name with `!` to make the field required.
    """

    topic_field: str | None = None
    """The name of the field that receives the record's topic."""
    partition_field: str | None = None
    """The name of the field that receives the record's partition."""
    offset_field: str | None = None
    """The name of the field that receives the record's offset. Only sinks support this."""
    timestamp_field: str | None = None
    """The name of the field that receives the record's timestamp."""
    static_field: str | None = None
    """The name of the field that receives `static.value`."""
    static_value: str | None = None
    """The fixed string to insert into `static.field`."""

    def __post_init__(self) -> None:
        possible: list[tuple[str | None, Schema, Callable[[Record], Any]]] = [
            (self.topic_field, _STRING, lambda record: record.topic),
            (self.partition_field, Schema(Type.INT32), lambda record: record.partition),
            (self.offset_field, Schema(Type.INT64), _offset),
            (self.timestamp_field, TIMESTAMP_SCHEMA, lambda record: record.timestamp_ms),
            (self.static_field, _STRING, lambda _: self.static_value),
        ]
        self._added = [
            (re.sub(r"[!?]\Z", "", name), schema if name.endswith("!") else schema.as_optional(), read)
            for name, schema, read in possible
            if name is not None
        ]

        if not self._added:
            raise ConfigException("No field insertion configured")
        if self.static_field is not None and self.static_value is None:
            raise invalid("static.value", None, f"No value specified for static field: {self.static_field}")

        added = [(name, schema) for name, schema, _ in self._added]
        self._schemas = SchemaCache(lambda schema: struct_like(schema, [*schema.fields.items(), *added]))

    def change(self, schema: Schema | None, value: Any, record: Record) -> Typed:
        if value is None:
            return schema, None
        if schema is None:
            facts = {name: fact for name, _, read in self._added if (fact := read(record)) is not None}
            return None, hash_map_with_changes(require_map(value, _PURPOSE), facts)

        fields = self.fields_of(schema, value, _PURPOSE)
        for name, field_schema, read in self._added:
            fact = read(record)
            fields[name] = timestamp_at(fact) if field_schema.name and fact is not None else fact
        return self._schemas.get(schema), fields

    def change_types(self, types: TypesByPath) -> TypesByPath:
        return types_without(types, [name for name, _, _ in self._added])


def _offset(record: Record) -> int:
    if not isinstance(record, SinkRecord):
        raise DataError(f"Only SinkRecord supported for [{_PURPOSE}]. Remove offset.field from this source.")
    return record.offset
