"""Converters between records and bytes, under the names of Kafka's classes."""

from typing import Final

from ottla.connect.api.plugin import Plugin
from ottla.connect.converters.boolean_converter import BooleanConverter
from ottla.connect.converters.byte_array_converter import ByteArrayConverter
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.number_converters import (
    DoubleConverter,
    FloatConverter,
    IntegerConverter,
    LongConverter,
    ShortConverter,
)
from ottla.connect.converters.simple_header_converter import SimpleHeaderConverter
from ottla.connect.converters.string_converter import StringConverter

PLUGINS: Final[list[type[Plugin]]] = [
    BooleanConverter,
    ByteArrayConverter,
    DoubleConverter,
    FloatConverter,
    IntegerConverter,
    JsonConverter,
    LongConverter,
    ShortConverter,
    SimpleHeaderConverter,
    StringConverter,
]
