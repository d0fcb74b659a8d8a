"""The converter for the format of Ottla's own client."""

import re
from contextlib import suppress
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any, Final, Literal
from uuid import UUID

from ottla import __version__
from ottla.config.settings import setting
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.converters.json.plain_writing import PlainWriters
from ottla.connect.converters.json.syntax import read_json, read_strict_json, write_json
from ottla.connect.converters.json.writing import Writers, write_schemaless
from ottla.connect.values.invalid_value import TOO_DEEP
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.schema_cache import SchemaCache

_TEXT: Final = Schema(Type.STRING, optional=True)
_BYTES: Final = Schema(Type.BYTES, optional=True)
BYTES_CLASSES: Final = (bytes, bytearray, memoryview)
"""The classes of the values that are written unchanged."""
_TEXT_CLASSES: Final = (Enum, UUID, PurePath)
_JSON_KEY_STARTS: Final = (b"{", b"[", b'"')
_has_control_bytes: Final = re.compile(rb"[\x00-\x08]").search
"""Text has none of these bytes, but binary integers and the ids of registered schemas do."""
_SCHEMAS_MAX: Final = 1000


class PlainConverter(Converter):
    """Reads and writes the format of Ottla's producers, consumers and Streams.

    A text key is written without quotes, and a binary value unchanged. Everything else is JSON without a
    schema. In values, dates and times are ISO 8601, and decimals are numbers.
    """

    class_name = "ottla.connect.PlainConverter"
    plugin_version = __version__

    converter_type: Literal["key", "value"] = setting(default="value", importance="LOW")
    """Whether this instance converts keys or values. The worker sets this automatically."""

    def __post_init__(self) -> None:
        self._is_for_keys = self.converter_type == "key"
        self._fractions: type[float] | type[Decimal] = float
        # A key keeps the bytes that JsonConverter gives it, and so its partition and its compacted history.
        writers = Writers(None, has_numeric_decimals=False) if self._is_for_keys else PlainWriters(None)
        self._writers = SchemaCache(writers.of, _SCHEMAS_MAX)

    def use_exact_numbers(self) -> None:
        self._fractions = Decimal

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None and schema is None:
            return None
        if not self._is_for_keys and isinstance(value, BYTES_CLASSES):
            return bytes(value)
        try:
            if self._is_for_keys and (text := key_text(value)) is not None:
                return text.encode()
            tree = (write_schemaless if schema is None else self._writers.get(schema))(value)
            # JsonConverter's `null` would neither delete a row from a table nor from a compacted topic.
            return None if tree is None and not self._is_for_keys else write_json(tree)
        except RecursionError:
            raise DataError(TOO_DEEP) from None
        except UnicodeEncodeError:
            raise DataError("The key is not valid Unicode: it contains an unpaired surrogate.") from None

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return None, None
        if not self._is_for_keys:
            return None, self._read_value(data)

        if _may_be_json_key(data):
            with suppress(DataError):
                return None, self.read_json(data)
        if (text := _text_in(data)) is None:
            raise DataError(
                "The key is not text. For Python's key=int, set key.converter=LongConverter. For a key with "
                "a registered schema, use the converter for its format."
            )
        return _TEXT, text

    def read_json(self, data: bytes) -> Any:
        """Parse standard JSON, in which 007 is not a number. Raises DataError."""
        return read_strict_json(data, self._fractions)

    def read_raw(self, data: bytes) -> tuple[Schema | None, Any]:
        """Read a key or value that a source has written unchanged.

        A value that holds a JSON object or array is parsed, so that its fields can be used. Anything else
        stays text or bytes, because a device's `007` or `1e3` must not turn into another number.
        """
        if self._is_for_keys:
            return _TEXT, data.decode()
        if data.lstrip().startswith((b"{", b"[")):
            with suppress(DataError):
                return None, self.read_json(data)
        return (_BYTES, data) if (text := _text_in(data)) is None else (_TEXT, text)

    def _read_value(self, data: bytes) -> Any:
        try:
            value = read_json(data, self._fractions)
        except RecursionError:
            raise DataError(TOO_DEEP) from None
        # An object may have a byte order mark. But the text 007 isn't a number, nor an empty text null.
        return value if isinstance(value, dict | list) else self.read_json(data)


def key_text(key: object) -> str | None:
    """Return a key as text if it is written without quotes, or else None."""
    if key.__class__ not in (str, dict) and isinstance(key, _TEXT_CLASSES):
        key = simplify_value(key)
    return key if isinstance(key, str) else None


def _may_be_json_key(data: bytes) -> bool:
    """Return whether a key without a type header is parsed as JSON, if it is valid."""
    return data.startswith(_JSON_KEY_STARTS) or data == b"null"


def is_read_as_text(key: bytes) -> bool:
    """Return whether a reader needs no type header to take a key for text."""
    return not _may_be_json_key(key) and not _has_control_bytes(key)


def _text_in(data: bytes) -> str | None:
    try:
        return None if _has_control_bytes(data) else data.decode()
    except UnicodeDecodeError:
        return None
