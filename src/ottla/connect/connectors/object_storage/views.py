"""Views of a record's value, key and headers, each of which is written to its own objects."""

from collections.abc import Hashable, Sequence
from typing import Any, Final, Literal

from ottla.connect import DataError, Schema, SinkRecord, Type
from ottla.connect.connectors.object_storage.formats import Format
from ottla.connect.converters.simple_header_converter import format_header_value
from ottla.connect.values.schema_cache import SchemaCache

Part = Literal["value", "key", "headers"]
_INFIXES: Final = {"value": "", "key": ".keys", "headers": ".headers"}
_STRING: Final = Schema(Type.STRING)
_HEADER: Final = Schema(Type.STRUCT, fields={"key": _STRING, "value": _STRING.as_optional()})
_HEADERS: Final = Schema(Type.ARRAY, value_schema=_HEADER)


class View:
    """One part of each record, in one format. Row n refers to the same record in every view's objects."""

    def __init__(self, part: Part, format_: Format) -> None:
        self.part = part
        self.format = format_
        self.extension = _INFIXES[part] + format_.extension
        self._is_column = part != "value" and format_.extension.endswith(".parquet")
        """Whether to wrap the part in a single-field struct, because Parquet rows must be structs."""
        self._structs = SchemaCache(lambda schema: Schema(Type.STRUCT, fields={part: schema}))

    def rows(self, records: Sequence[SinkRecord]) -> tuple[Hashable, Sequence[Any]]:
        """Return the layout and rows for records that share the same schemas. May raise DataError."""
        schema, values = self._select(records)
        if self._is_column and schema is not None:
            return self.format.rows(self._structs.get(schema), [{self.part: value} for value in values])
        return self.format.rows(schema, values)

    def _select(self, records: Sequence[SinkRecord]) -> tuple[Schema | None, list[Any]]:
        if self.part == "value":
            return records[0].value_schema, [record.value for record in records]
        if self.part == "headers":
            return _HEADERS, list(map(_headers, records))
        if any(record.key is None for record in records):
            raise DataError("The record has no key, but store.kafka.keys=true requires one.")
        return records[0].key_schema, [record.key for record in records]


def _headers(record: SinkRecord) -> list[dict[str, str | None]]:
    return [
        {"key": key, "value": None if value is None else format_header_value(schema, value)}
        for key, value, schema in record.headers
    ]
