"""Avro with registered schemas."""

import json
from io import BytesIO
from typing import Any, TypeVar

from fastavro import parse_schema, schemaless_reader, schemaless_writer
from msgspec import convert, to_builtins

from ottla.client.schemas.backends import Schema
from ottla.client.schemas.registered import RegisteredSerde
from ottla.client.schemas.registry import SchemaRegistry

T = TypeVar("T")


class Avro(RegisteredSerde[T]):
    """Avro records as objects of `type_`: a dataclass, a `msgspec` struct or `dict`.

    Records that were written with another version of the schema are converted to this one.
    """

    def __init__(self, registry: SchemaRegistry, schema: str, type_: type[T]) -> None:
        """`schema` is the Avro schema as JSON text."""
        super().__init__(registry, Schema("AVRO", schema))
        self._type, self._parsed = type_, parse_schema(json.loads(schema))
        self._writers: dict[str, Any] = {}

    def _encode(self, data: T) -> bytes:
        out = BytesIO()
        schemaless_writer(out, self._parsed, to_builtins(data, builtin_types=(bytes,)))
        return out.getvalue()

    def _decode(self, data: bytes, schema: Schema) -> T:
        if schema.text not in self._writers:
            self._writers[schema.text] = parse_schema(json.loads(schema.text))
        try:
            found = schemaless_reader(BytesIO(data), self._writers[schema.text], self._parsed)
        except Exception as error:  # fastavro raises many kinds for invalid data
            raise ValueError(f"it is not valid Avro: {error!r}") from error
        return convert(found, self._type)
