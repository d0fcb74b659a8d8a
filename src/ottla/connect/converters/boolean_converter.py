"""A converter for booleans."""

from typing import Any, Final

from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import type_name

_SCHEMA: Final = Schema(Type.BOOLEAN, optional=True)
_VALUES: Final = {None: None, b"\x00": False, b"\x01": True}


class BooleanConverter(Converter):
    """Encodes a boolean as a single byte, 0 or 1."""

    class_name = "org.apache.kafka.connect.converters.BooleanConverter"

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if schema is not None and schema.type is not Type.BOOLEAN:
            raise DataError(f"Invalid schema type for BooleanConverter: {schema.type}")
        if not isinstance(value, bool | None):
            raise DataError(f"BooleanConverter is not compatible with objects of type {type_name(value)}")
        return None if value is None else bytes([value])

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data not in _VALUES:
            raise DataError("Failed to deserialize boolean: the data is not one byte with the value 0 or 1.")
        return _SCHEMA, _VALUES[data]
