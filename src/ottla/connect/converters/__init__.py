"""The built-in converters, which serialize Connect values to bytes and back.

They are registered under the same class names as Kafka's, so existing configurations keep working. The
modules here handle strings, numbers, booleans, raw bytes and headers. The `json` package contains
`JsonConverter`, and `registered` contains the converters that use a schema registry. `PlainConverter` is
Ottla's own.
"""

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
from ottla.connect.converters.plain_converter import PlainConverter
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
    PlainConverter,
    ShortConverter,
    SimpleHeaderConverter,
    StringConverter,
]
