"""Adds the type headers to a source's records, if its converters write JSON without a schema."""

from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from typing import Final

from ottla.connect.api.records import Header, SourceRecord
from ottla.connect.api.schema import Schema
from ottla.connect.converters.plain_converter import BYTES_CLASSES, is_read_as_text, key_text
from ottla.connect.tasks.written_forms import WrittenForms
from ottla.connect.values.logical_types import logical_type
from ottla.connect.values.plain_form import plain_type
from ottla.connect.values.type_header import (
    KEY_HEADER,
    RAW,
    VALUE_HEADER,
    WHOLE,
    header_of,
    parse_types,
)

Headers = tuple[Header, ...]
_BY_CLASS: Final = {bool: "boolean", int: "int64", float: "float64", Decimal: "decimal"}
_RAW_KEY: Final = header_of(KEY_HEADER, {WHOLE: RAW})
_RAW_VALUE: Final = header_of(VALUE_HEADER, {WHOLE: RAW})


class TypeWriter:
    """Describes each record as its converters have written it: in headers, and to `forms`.

    Args:
        describe: Returns the headers that the source derives from a record's schemas.
    """

    def __init__(self, describe: Callable[[SourceRecord], Headers], forms: WrittenForms) -> None:
        self._describe = describe
        self._forms = forms

    def headers(self, record: SourceRecord, key: bytes | None, value: bytes | None) -> Headers:
        """Return the type headers for a record that was serialized to `key` and `value`."""
        forms = self._forms
        headers = self._describe(record)
        if "key" in forms.schemaless and key is not None and record.key.__class__ is not dict:
            if key_text(record.key) is not None:
                forms.note(record.topic, "key")
            if "key" in forms.plain:
                headers = plain_key_headers(record.key_schema, record.key, key, headers)

        if value is not None and isinstance(record.value, BYTES_CLASSES):
            forms.note(record.topic, "value")
            if "value" in forms.plain:
                return (*_without(headers, VALUE_HEADER), _RAW_VALUE)
        return tuple(map(_for_plain_value, headers)) if headers and "value" in forms.plain else headers


def plain_key_headers(schema: Schema | None, key: object, data: bytes, headers: Headers) -> Headers:
    """Tell readers of a number that it isn't text, and readers of text that looks like JSON that it is."""
    if key_text(key) is not None:
        own = () if is_read_as_text(data) else (_RAW_KEY,)
    elif is_read_as_text(data):
        logical = logical_type(schema) if schema else _BY_CLASS.get(type(key), "int64")
        own = (header_of(KEY_HEADER, {WHOLE: logical}),)
    else:
        return headers
    return own + _without(headers, KEY_HEADER)


def _for_plain_value(header: Header) -> Header:
    return _plain_header(header.value) if header.key == VALUE_HEADER else header


@lru_cache(256)
def _plain_header(text: str) -> Header:
    return header_of(VALUE_HEADER, {name: plain_type(logical) for name, logical in parse_types(text).items()})


def _without(headers: Headers, name: str) -> Headers:
    return headers and tuple(header for header in headers if header.key != name)
