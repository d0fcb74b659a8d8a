"""A record header that preserves a row's logical types when schemaless JSON would lose them.

In schemaless JSON, 1772323200000 could be milliseconds or microseconds, and "1234" could be a number or
Base64. To remove the ambiguity, sources add a header such as `id=int32&seen=timestamp-ms` for sinks to read.

A header can also say how to parse a whole key or value: that the key `7` is a number, or that the value `1e3`
isn't one. Such a header has no field name, as in `=int32`.
"""

import re
from collections.abc import Mapping
from functools import lru_cache, partial
from typing import Final, TypeVar
from urllib.parse import parse_qsl, urlencode

from ottla.client.serdes import type_headers as forwarded
from ottla.connect.api.records import Header, Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.debezium import ENVELOPE
from ottla.connect.values.logical_types import is_logical, logical_type
from ottla.connect.values.schema_cache import SchemaCache

Types = Mapping[str, str]
"""Logical types by field name. A key that isn't a struct is listed under the name `WHOLE`."""
WHOLE: Final = ""
RAW: Final = "raw"
"""The type of a whole key or value that was written unchanged, instead of as JSON."""
KEY_HEADER: Final = forwarded.KEY_HEADER
VALUE_HEADER: Final = forwarded.VALUE_HEADER
HEADER_SCHEMA: Final = Schema(Type.STRING)
_CACHE_SIZE: Final = 1000
AnyRecord = TypeVar("AnyRecord", bound=Record)


def type_headers(record: Record) -> tuple[Header, ...]:
    """Return the headers that describe every field in a record's key and row."""
    key = () if record.key_schema is None else _KEY_HEADERS.get(record.key_schema)
    return key if record.value_schema is None else key + _VALUE_HEADERS.get(record.value_schema)


def logical_type_headers(record: Record) -> tuple[Header, ...]:
    """Return the headers that describe only the fields with a logical type, such as dates and decimals.

    Sinks never round a typed value. If we listed a CSV file's cells as strings, a `numeric(4, 1)` column
    would reject the weight 61.55.
    """
    key = () if record.key_schema is None else _LOGICAL_KEY_HEADERS.get(record.key_schema)
    return key if record.value_schema is None else key + _LOGICAL_VALUE_HEADERS.get(record.value_schema)


def field_types(record: Record, schema: Schema | None, header_name: str) -> Types:
    """Return the types in a record's key or row.

    The types come from the schema if there is one, and otherwise from the record's header.
    """
    if schema is not None:
        return _TYPES.get(schema)
    for name, text, _ in record.headers:
        if name == header_name and isinstance(text, str):
            return parse_types(text)
    return {}


def with_types(record: AnyRecord, header_name: str, types: Types) -> AnyRecord:
    """Return a record whose header lists these types instead. Without any types, it has no such header."""
    others = tuple(header for header in record.headers if header.key != header_name)
    return record.replace(headers=(*others, header_of(header_name, types)) if types else others)


def type_of_field(record: Record, path: str) -> str:
    """Return the logical type of a value field such as `after.seen`, or an empty string if it is unknown."""
    schema = record.value_schema
    if schema is None:
        return field_types(record, None, VALUE_HEADER).get(re.sub(r"^(before|after)\.", "", path), "")
    for name in path.split("."):
        schema = schema and schema.fields.get(name)
    return "" if schema is None else logical_type(schema)


def header_of(name: str, types: Types) -> Header:
    return _header_of(name, tuple(types.items()))


@lru_cache(256)
def _header_of(name: str, types: tuple[tuple[str, str], ...]) -> Header:
    return Header(name, urlencode(types, safe=":[]"), HEADER_SCHEMA)


@lru_cache(256)
def parse_types(text: str) -> Types:
    return dict(parse_qsl(text))


def row_schema(schema: Schema) -> Schema:
    """Return the schema of a change event's rows. Any other value is its own row."""
    is_event = schema.fields.keys() >= ENVELOPE and schema.fields["source"].type is Type.STRUCT
    return schema.fields["after"] if is_event else schema


def _fields(schema: Schema) -> Mapping[str, Schema]:
    fields = {} if is_logical(schema) else row_schema(schema).fields
    return fields or {WHOLE: schema}


def _of_schema(schema: Schema) -> Types:
    return {name: logical_type(field) for name, field in _fields(schema).items()}


def _headers(name: str, schema: Schema) -> tuple[Header, ...]:
    return () if schema.type is Type.STRING else (header_of(name, _of_schema(schema)),)


def _logical_headers(name: str, schema: Schema) -> tuple[Header, ...]:
    types = {field: logical_type(type_) for field, type_ in _fields(schema).items() if is_logical(type_)}
    return (header_of(name, types),) if types else ()


_TYPES: Final = SchemaCache(_of_schema, _CACHE_SIZE)
_KEY_HEADERS: Final = SchemaCache(partial(_headers, KEY_HEADER), _CACHE_SIZE)
_VALUE_HEADERS: Final = SchemaCache(partial(_headers, VALUE_HEADER), _CACHE_SIZE)
_LOGICAL_KEY_HEADERS: Final = SchemaCache(partial(_logical_headers, KEY_HEADER), _CACHE_SIZE)
_LOGICAL_VALUE_HEADERS: Final = SchemaCache(partial(_logical_headers, VALUE_HEADER), _CACHE_SIZE)
