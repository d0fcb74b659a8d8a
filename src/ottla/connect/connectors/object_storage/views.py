"""Views of a record's value, key and headers, each of which is written to its own objects."""

from collections.abc import Hashable, Sequence
from typing import Any, Final, Literal

from ottla.connect import Schema, SinkRecord, Type
from ottla.connect.connectors.object_storage.formats import Format
from ottla.connect.converters.json.syntax import write_json
from ottla.connect.converters.json.writing import write_schemaless
from ottla.connect.converters.simple_header_converter import format_header_value
from ottla.connect.values.schema_cache import SchemaCache

Part = Literal["value", "key", "headers"]
_INFIXES: Final = {"value": "", "key": ".keys", "headers": ".headers"}
_STRING: Final = Schema(Type.STRING)
_OPTIONAL_STRING: Final = _STRING.as_optional()
_HEADER: Final = Schema(Type.STRUCT, fields={"key": _STRING, "value": _OPTIONAL_STRING})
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

        schema = records[0].key_schema
        keys = [record.key for record in records]
        if schema is None and self.format.needs_schema:
            return _OPTIONAL_STRING, list(map(_key_text, keys))
        return (schema.as_optional() if schema is not None and None in keys else schema), keys


def _key_text(key: Any) -> str | None:
    """Return a schemaless key as a string. A key that isn't text becomes its JSON."""
    return key if key is None or isinstance(key, str) else write_json(write_schemaless(key)).decode()


def _headers(record: SinkRecord) -> list[dict[str, str | None]]:
    return [
        {"key": key, "value": None if value is None else format_header_value(schema, value)}
        for key, value, schema in record.headers
    ]
