"""The `ExtractNewRecordState` transformation, which flattens change events into rows."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, ClassVar, Final, Literal, NamedTuple

from ottla import __version__
from ottla.config.key_rules import renamed
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Header, Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.transforms.shared.checks import check_no_empty_names
from ottla.connect.transforms.shared.structs import ReadsFields
from ottla.connect.transforms.shared.type_paths import (
    Path,
    TypesByPath,
    types_below,
    types_by_path,
    with_types_by_path,
)
from ottla.connect.transforms.shared.typed_field import TypedField
from ottla.connect.values.debezium import is_event
from ottla.connect.values.schema_cache import SchemaCache
from ottla.connect.values.type_header import VALUE_HEADER

_ENVELOPE_FIELDS: Final = ("op", "ts_ms", "ts_us", "ts_ns")
_TRANSACTION_FIELDS: Final = ("id", "total_order", "data_collection_order")


class _Addition(NamedTuple):
    """An event field to copy into the row or the headers, and the name to give it there."""

    name: str
    struct: str | None
    field: str

    def value(self, event: dict[str, Any]) -> Any:
        fields = event.get(self.struct) if self.struct else event
        if isinstance(fields, dict) and self.field not in fields:
            raise DataError(f"The event has no field {self.field}. Check add.fields and add.headers.")
        return fields[self.field] if isinstance(fields, dict) else None

    def schema(self, envelope: Schema | None) -> Schema | None:
        struct = envelope.fields.get(self.struct) if envelope and self.struct else envelope
        return struct.fields.get(self.field) if struct else None

    @property
    def path(self) -> Path:
        return (self.struct, self.field) if self.struct else (self.field,)

    def typed(self, record: Record, types: TypesByPath) -> TypedField:
        return TypedField.of(self.value(record.value), self.schema(record.value_schema), types.get(self.path))


def _addition(text: str, prefix: str) -> _Addition:
    path, _, alias = text.partition(":")
    struct, _, field = path.rpartition(".")
    if not struct and field not in _ENVELOPE_FIELDS:
        struct = "transaction" if field in _TRANSACTION_FIELDS else "source"
    return _Addition(prefix + (alias or path.replace(".", "_")), struct or None, field)


class ExtractNewRecordState(ReadsFields):
    """Replaces a change event with its row. Drops truncate events, and leaves other records unchanged."""

    class_name = "io.debezium.transforms.ExtractNewRecordState"
    plugin_version = __version__
    uses_key = False
    ignored_keys = ("operation.header=false",)
    refused_keys: ClassVar[Mapping[str, str]] = {
        "drop.fields.header.name": "Remove fields with the transformation ReplaceField.",
        "add.source.fields": "Use add.fields.",
        "operation.header": "Use add.headers=op.",
        **renamed(
            dict.fromkeys(("delete.handling.mode", "drop.tombstones"), "delete.tombstone.handling.mode")
        ),
    }

    delete_tombstone_handling_mode: Literal[
        "tombstone", "delete-to-tombstone", "drop", "rewrite", "rewrite-with-tombstone"
    ] = "tombstone"
    """How to handle a delete event and its tombstone.

    `tombstone` emits a single record with a null value. `delete-to-tombstone` does the same,
    but also sets the value schema to null. `rewrite` emits the old row with an added `__deleted` field.
    """
    add_fields: list[str] = setting(default=[], check=check_no_empty_names)
    """Fields of the event to add to the row, such as `op,table,source.ts_ms:changed`."""
    add_fields_prefix: str = "__"
    """The prefix for the names of added fields."""
    add_headers: list[str] = setting(default=[], check=check_no_empty_names)
    """Fields of the event to add as headers."""
    add_headers_prefix: str = "__"
    """The prefix for the names of added headers."""
    route_by_field: str = ""
    """A field in the row whose value to use as the topic name."""

    def __post_init__(self) -> None:
        self._deletes = self.delete_tombstone_handling_mode.removesuffix("-with-tombstone")
        self._keeps_tombstones = self.delete_tombstone_handling_mode == "rewrite-with-tombstone"
        self._fields = [_addition(entry, self.add_fields_prefix) for entry in self.add_fields]
        self._headers = [_addition(entry, self.add_headers_prefix) for entry in self.add_headers]
        self._schemas = SchemaCache(self._row_schema, size=1000)

    def apply(self, record: Record) -> Record | None:
        event = record.value
        schema = record.value_schema
        if event is None:
            ops = (
                Header(header.name, "d", Schema(Type.STRING))
                for header in self._headers
                if header.field == "op"
            )
            return record.replace(headers=(*record.headers, *ops)) if self._keeps_tombstones else None
        if not isinstance(event, dict) or not is_event(event):
            return record

        is_delete = event["op"] == "d"
        part = "before" if is_delete else "after"
        row = event[part]
        if not isinstance(row, dict) or (is_delete and self._deletes == "drop"):
            return None

        types = types_by_path(record, VALUE_HEADER, event) if schema is None else {}
        added = (header.typed(record, types).as_header(header.name) for header in self._headers)
        record = record.replace(topic=self._topic(record, part, types), headers=(*record.headers, *added))
        if is_delete and self._deletes != "rewrite":
            kept = schema.fields["after"] if schema and self._deletes != "delete-to-tombstone" else None
            return record.replace(value=None, value_schema=kept)

        if schema is not None:
            row = self.fields_of(schema.fields["after"], row, "extracting the row")
        fields = {"__deleted": "true" if is_delete else "false"} if self._deletes == "rewrite" else {}
        fields |= {field.name: field.value(event) for field in self._fields}
        if taken := fields.keys() & row.keys():
            raise DataError(
                f"The row already has a field named {min(taken)}. Rename either that field or the one being "
                "added."
            )
        record = record.replace(value=row | fields, value_schema=schema and self._schemas.get(schema))
        if not types:
            return record

        row_types = dict(types_below(types, (part,)))
        row_types |= {(field.name,): types[field.path] for field in self._fields if field.path in types}
        return with_types_by_path(record, VALUE_HEADER, record.value, row_types)

    def _topic(self, record: Record, part: str, types: TypesByPath) -> str:
        if not self.route_by_field:
            return record.topic
        if record.value[part].get(self.route_by_field) is None:
            raise DataError(f"The row's {self.route_by_field} column (route.by.field) is null or missing.")
        return str(_Addition("", part, self.route_by_field).typed(record, types).spelled())

    def _row_schema(self, envelope: Schema) -> Schema:
        row = envelope.fields["after"]
        text = Schema(Type.STRING)
        added = {"__deleted": text} if self._deletes == "rewrite" else {}
        added |= {field.name: field.schema(envelope) or text for field in self._fields}
        optional = {name: field_schema.as_optional() for name, field_schema in added.items()}
        return replace(row, optional=False, fields={**row.fields, **optional})
