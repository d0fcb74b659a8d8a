"""Converters for big-endian binary numbers."""

import struct
from typing import Any, ClassVar

from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import type_name
from ottla.connect.values.numbers import FLOATS
from ottla.java.double import short_float32


class _NumberConverter(Converter):
    _name: ClassVar[str]
    _layout: ClassVar[struct.Struct]
    _schema: ClassVar[Schema]

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None:
            return None

        kind = self._schema.type
        has_type = isinstance(value, float if kind in FLOATS else int) and not isinstance(value, bool)
        if not has_type or (schema is not None and schema.type is not kind):
            actual = type_name(value) if schema is None else f"{type_name(value)} with schema {schema.type}"
            raise DataError(
                f"Failed to serialize to {self._name} (was {actual}). Use the transformation Cast."
            )

        try:
            return self._layout.pack(value)
        except (struct.error, OverflowError):
            raise DataError(f"Failed to serialize to {self._name}: it is too large.") from None

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return self._schema, None
        if len(data) != self._layout.size:
            raise DataError(
                f"Failed to deserialize {self._name}: got {len(data)} bytes, not {self._layout.size}."
            )
        (number,) = self._layout.unpack(data)
        return self._schema, short_float32(number) if self._schema.type is Type.FLOAT32 else number


class ShortConverter(_NumberConverter):
    """Encodes values as 16-bit big-endian integers."""

    class_name = "org.apache.kafka.connect.converters.ShortConverter"
    _name = "short"
    _layout = struct.Struct(">h")
    _schema = Schema(Type.INT16, optional=True)


class IntegerConverter(_NumberConverter):
    """Encodes values as 32-bit big-endian integers."""

    class_name = "org.apache.kafka.connect.converters.IntegerConverter"
    _name = "integer"
    _layout = struct.Struct(">i")
    _schema = Schema(Type.INT32, optional=True)


class LongConverter(_NumberConverter):
    """Encodes values as 64-bit big-endian integers."""

    class_name = "org.apache.kafka.connect.converters.LongConverter"
    _name = "long"
    _layout = struct.Struct(">q")
    _schema = Schema(Type.INT64, optional=True)


class FloatConverter(_NumberConverter):
    """Encodes values as 32-bit big-endian floating-point numbers."""

    class_name = "org.apache.kafka.connect.converters.FloatConverter"
    _name = "float"
    _layout = struct.Struct(">f")
    _schema = Schema(Type.FLOAT32, optional=True)


class DoubleConverter(_NumberConverter):
    """Encodes values as 64-bit big-endian floating-point numbers."""

    class_name = "org.apache.kafka.connect.converters.DoubleConverter"
    _name = "double"
    _layout = struct.Struct(">d")
    _schema = Schema(Type.FLOAT64, optional=True)
