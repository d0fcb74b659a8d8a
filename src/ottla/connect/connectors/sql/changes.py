"""Converts each record into the row change that it represents."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final, Literal, NamedTuple

from ottla.connect.api.errors import DataError
from ottla.connect.api.records import SinkRecord
from ottla.connect.api.schema import Schema
from ottla.connect.values import debezium
from ottla.connect.values.logical_types import logical_type
from ottla.connect.values.plain_form import plain_value
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.type_header import (
    KEY_HEADER,
    VALUE_HEADER,
    WHOLE,
    Types,
    field_types,
    row_schema,
)

Action = Literal["insert", "upsert", "update", "patch", "delete", "truncate"]
"""The kind of write.

`patch` is an upsert that omits unchanged columns. It updates the row if it exists, and inserts it otherwise.
"""
KAFKA_COLUMNS: Final = ("__connect_topic", "__connect_partition", "__connect_offset")
_KAFKA_TYPES: Final = ("string", "int32", "int64")
_NEVER_PLACEHOLDERS: Final = frozenset({type(None), bool, int, float, Decimal, date, time, datetime})
"""Comparing these with each form of the placeholder would take longer than converting them."""


class RowChange(NamedTuple):
    """One row to write."""

    topic: str
    action: Action
    values: dict[str, Any]
    """The values by field name, including the key fields."""
    key: tuple[str, ...]
    types: Types
    """The fields' logical types, where known."""
    is_event: bool = False


@dataclass(frozen=True, kw_only=True)
class Planner:
    """Converts records to row changes, according to the sink's settings."""

    mode: Action
    pk_mode: str
    pk_fields: Sequence[str]
    fields: Sequence[str]
    deletes: bool
    placeholders: tuple[Any, ...]

    def change(self, record: SinkRecord) -> RowChange:
        """Return the row change for a record, raising DataError if the record is invalid."""
        value = record.value
        is_event = isinstance(value, dict) and debezium.is_event(value)
        if is_event:
            if value["op"] not in ("c", "r", "u", "d", "t"):
                raise DataError("The event does not change a table. Drop it with a transformation.")
            value = value["after"]

        if value is None and not self.deletes:
            raise DataError("The record deletes rows. Set delete.enabled=true, or drop such records.")
        if is_event and record.value["op"] == "t":
            return RowChange(record.topic, "truncate", {}, (), {})
        if value is not None and not isinstance(value, dict):
            raise DataError(
                "The value must be a struct or a JSON object. Check value.converter, or use HoistField."
            )

        key, key_types = self._key(record, value)
        if value is None:
            return RowChange(record.topic, "delete", key, tuple(key), key_types)

        if record.value_schema is not None:
            value = _with_plain_parts(row_schema(record.value_schema), value)
        types = {**field_types(record, record.value_schema, VALUE_HEADER), **key_types}
        if self.fields:
            value = {name: item for name, item in value.items() if name in self.fields}
        available = {
            name: item
            for name, item in value.items()
            if type(item) in _NEVER_PLACEHOLDERS or item not in self.placeholders
        }
        action = "patch" if self.mode == "upsert" and len(available) < len(value) else self.mode
        return RowChange(record.topic, action, key | available | key, tuple(key), types, is_event)

    def _key(self, record: SinkRecord, value: Any) -> tuple[dict[str, Any], Types]:
        match self.pk_mode:
            case "none":
                return {}, {}
            case "kafka":
                names = self.pk_fields or KAFKA_COLUMNS
                coordinates = (record.original_topic, record.original_partition, record.offset)
                return dict(zip(names, coordinates, strict=True)), dict(zip(names, _KAFKA_TYPES, strict=True))
            case "record_value":
                return self._select(value, "value"), {}

        types = field_types(record, record.key_schema, KEY_HEADER)
        if isinstance(record.key, dict) and WHOLE not in types:  # a decimal can be a struct
            return self._select(record.key, "key"), types
        if record.key is None:
            raise DataError("The record has no key, but pk.mode=record_key requires one.")
        if len(self.pk_fields) != 1:
            raise DataError("The record's key has no fields. Specify a single column for it in pk.fields.")
        return {self.pk_fields[0]: record.key}, {self.pk_fields[0]: types[WHOLE]} if WHOLE in types else {}

    def _select(self, fields: dict[str, Any], part: str) -> dict[str, Any]:
        key = {name: fields.get(name) for name in self.pk_fields or fields}
        if not key or None in key.values():
            raise DataError(f"The record's {part} is missing a primary key field. Check pk.fields.")
        return key


def _with_plain_parts(schema: Schema, row: dict[str, Any]) -> dict[str, Any]:
    """Spell out the fields of nested structs and maps, because a JSON column doesn't keep their schemas."""
    nested = _NESTED_FIELDS.get(schema)
    return row | {name: plain_value(field, row.get(name)) for name, field in nested} if nested else row


def _nested_fields(schema: Schema) -> list[tuple[str, Schema]]:
    return [field for field in schema.fields.items() if logical_type(field[1]).startswith(("struct", "map"))]


_NESTED_FIELDS: Final = SchemaCache(_nested_fields, 1000)
