"""The pass-through converter for bytes."""

from typing import Any, Final

from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import type_name

_SCHEMA: Final = Schema(Type.BYTES, optional=True)
_ADVICE: Final = "Use StringConverter for strings, and JsonConverter for other values."


class ByteArrayConverter(Converter):
    """Passes bytes through unchanged."""

    class_name = "org.apache.kafka.connect.converters.ByteArrayConverter"

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if schema is not None and schema.type is not Type.BYTES:
            raise DataError(f"Invalid schema type for ByteArrayConverter: {schema.type}. {_ADVICE}")
        if value is None:
            return None
        if isinstance(value, (bytes, bytearray, memoryview)):
            return bytes(value)
        raise DataError(
            f"ByteArrayConverter is not compatible with objects of type {type_name(value)}. {_ADVICE}"
        )

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        return _SCHEMA, data
