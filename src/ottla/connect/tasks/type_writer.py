"""Adds the type headers to a source's records, if its converters write JSON without a schema."""

from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from typing import Final

from ottla.connect.api.converter import Converter
from ottla.connect.api.records import Header, SourceRecord
from ottla.connect.api.schema import Schema
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.plain_converter import PlainConverter, is_bytes, is_read_as_text, key_text
from ottla.connect.values.logical_types import logical_type
from ottla.connect.values.plain_form import plain_type
from ottla.connect.values.type_header import (
    KEY_HEADER,
    RAW,
    VALUE_HEADER,
    header_of,
    parse_types,
    sealed_header,
)

_BY_CLASS: Final = {bool: "boolean", int: "int64", float: "float64", Decimal: "decimal"}


def drops_schemas(converter: Converter) -> bool:
    return isinstance(converter, PlainConverter) or (
        isinstance(converter, JsonConverter) and not converter.schemas_enable
    )


class TypeWriter:
    """Describes a record as its converters have written it.

    Args:
        describe: Returns the headers that the source derives from a record's schemas.
    """

    def __init__(
        self,
        describe: Callable[[SourceRecord], tuple[Header, ...]],
        key_converter: Converter,
        value_converter: Converter,
    ) -> None:
        self._describe = describe
        self._has_plain_keys = isinstance(key_converter, PlainConverter)
        self._has_plain_values = isinstance(value_converter, PlainConverter)

    def headers(self, record: SourceRecord, key: bytes | None, value: bytes | None) -> tuple[Header, ...]:
        """Return the type headers for a record that was serialized to `key` and `value`."""
        headers = self._describe(record)
        if self._has_plain_keys and key is not None and record.key.__class__ is not dict:
            headers = plain_key_headers(record.key_schema, record.key, key, headers)
        if not self._has_plain_values or value is None:
            return headers

        if is_bytes(record.value):
            return (*_without(headers, VALUE_HEADER), sealed_header(VALUE_HEADER, RAW, value))
        return headers and tuple(map(_for_plain_value, headers))


def plain_key_headers(
    schema: Schema | None, key: object, data: bytes, headers: tuple[Header, ...]
) -> tuple[Header, ...]:
    """Tell readers of a number that it isn't text, and readers of text that looks like JSON that it is."""
    if key_text(key) is not None:
        own = () if is_read_as_text(data) else (sealed_header(KEY_HEADER, RAW, data),)
    elif is_read_as_text(data):
        logical = logical_type(schema) if schema else _BY_CLASS.get(type(key), "int64")
        own = (sealed_header(KEY_HEADER, logical, data),)
    else:
        return headers
    return (*own, *_without(headers, KEY_HEADER)) if headers else own


def _for_plain_value(header: Header) -> Header:
    return _plain_header(header.value) if header.key == VALUE_HEADER else header


@lru_cache(256)
def _plain_header(text: str) -> Header:
    return header_of(VALUE_HEADER, {name: plain_type(logical) for name, logical in parse_types(text).items()})


def _without(headers: tuple[Header, ...], name: str) -> tuple[Header, ...]:
    return tuple(header for header in headers if header.key != name)
