"""Deserializes a sink's key or value, and applies its type header before anything can drop that header."""

import re
from collections.abc import Callable
from functools import lru_cache, partial
from typing import Any, Final

from ottla.connect.api.connector import Sink
from ottla.connect.api.converter import Converter
from ottla.connect.api.records import Header
from ottla.connect.api.schema import Schema, Type
from ottla.connect.converters.plain_converter import PlainConverter
from ottla.connect.values.header_types import HeaderTypes
from ottla.connect.values.type_header import RAW

Headers = tuple[Header, ...]
_BYTES: Final = Schema(Type.BYTES, optional=True)
_is_json_scalar: Final = re.compile(rb"true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?").fullmatch


class TypeReader:
    """Reads one part of a sink's records: their keys or their values.

    Args:
        name: The name of the part's type header.
        has_transformations: Whether anything sees a record before the sink does.
    """

    def __init__(
        self, name: str, converter: Converter, sink: Sink | None, *, has_transformations: bool
    ) -> None:
        self._name = name
        self._converter = converter
        self._plain = converter if isinstance(converter, PlainConverter) else None
        only_reader = None if has_transformations else sink
        self._passes_bytes = only_reader is not None and only_reader.forwards_bytes

        new_types = partial(
            HeaderTypes,
            name,
            spells=only_reader is None or not only_reader.applies_type_headers,
            has_exact_numbers=sink is not None and sink.needs_exact_numbers,
            trusts_base64=self._plain is None or self._plain.converter_type == "key",  # keys stay encoded
        )
        self._types_in: Callable[[str], HeaderTypes] = lru_cache(64)(new_types)

    def read(self, topic: str, data: bytes | None, headers: Headers) -> tuple[Schema | None, Any, Headers]:
        """Return the schema and the value in `data`, and headers that describe them. Raises DataError."""
        for index, (name, text, _) in enumerate(headers):
            if name != self._name or data is None or not isinstance(text, str):
                continue

            types = self._types_in(text)
            schema, value = self._deserialize(topic, data, types.whole)
            if schema is not None:  # the value isn't parsed, so an archive of it still needs the header
                return schema, value, headers
            value, described = types.apply(value)
            return None, value, headers[:index] + described + headers[index + 1 :]
        return (*self._converter.deserialize(topic, data), headers)

    def _deserialize(self, topic: str, data: bytes, whole: str | None) -> tuple[Schema | None, Any]:
        if self._plain is None or whole is None:
            return self._converter.deserialize(topic, data)
        if whole == RAW:
            is_passed = self._passes_bytes and self._plain.converter_type == "value"
            return (_BYTES, data) if is_passed else self._plain.read_raw(data)
        if _is_json_scalar(data):
            return None, self._plain.read_json(data)
        return self._plain.deserialize(topic, data)
