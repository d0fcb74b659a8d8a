"""The interface for file formats, and the formats that don't need a third-party library."""

import gzip
from collections.abc import Hashable, Sequence
from contextlib import suppress
from itertools import chain
from typing import Any, Final, Protocol

from ottla.connect import DataError, Schema
from ottla.connect.converters.json.plain_writing import PlainWriters
from ottla.connect.converters.json.syntax import write_json, write_json_lines
from ottla.connect.converters.json.writing import Writers, are_json_ready, write_schemaless
from ottla.connect.values.invalid_value import TOO_DEEP
from ottla.connect.values.schema_cache import SchemaCache

_GZIP_LEVEL: Final = 6
_CACHED_SCHEMAS_MAX: Final = 1_000


class Format(Protocol):
    """A file format.

    A format validates records as they arrive, so that an invalid record can't make an upload fail.
    """

    extension: str
    needs_schema: bool

    def rows(self, schema: Schema | None, values: Sequence[Any]) -> tuple[Hashable, Sequence[Any]]:
        """Convert values to rows, and return their layout together with the rows.

        Only rows with the same layout can share an object. Raises DataError if a value is invalid.
        """

    def content(self, parts: Sequence[Any]) -> bytes:
        """Serialize rows into the content of one object.

        Each item in `parts` is a slice of the result of `rows`. All the slices have the same layout.
        """


class ByteLines:
    """Writes each value unchanged, followed by a separator."""

    needs_schema = False

    def __init__(self, extension: str, separator: bytes, *, is_compressed: bool) -> None:
        self.extension = f"{extension}.gz" if is_compressed else extension
        self._separator = separator
        self._is_compressed = is_compressed

    def rows(self, schema: Schema | None, values: Sequence[Any]) -> tuple[Hashable, Sequence[Any]]:
        del schema
        if None in values:
            raise DataError("ByteArrayFormat can't write a null key. Choose another keys.format.class.")
        if not all(isinstance(value, bytes) for value in values):
            raise DataError("ByteArrayFormat needs bytes. Use ByteArrayConverter.")
        return None, values

    def content(self, parts: Sequence[Sequence[bytes]]) -> bytes:
        lines = self._separator.join([*chain.from_iterable(parts), b""])
        return gzip.compress(lines, _GZIP_LEVEL, mtime=0) if self._is_compressed else lines


class JsonLines(ByteLines):
    """Writes each value on its own line, either in the plain form or as `JsonConverter` would."""

    def __init__(self, *, is_compressed: bool, is_plain: bool = True) -> None:
        super().__init__(".json", b"\n", is_compressed=is_compressed)
        writers = (PlainWriters if is_plain else Writers)(replaces_null=False, has_numeric_decimals=is_plain)
        self._writers = SchemaCache(writers.of, _CACHED_SCHEMAS_MAX)

    def rows(self, schema: Schema | None, values: Sequence[Any]) -> tuple[Hashable, Sequence[Any]]:
        if schema is None and are_json_ready(values):
            with suppress(ValueError):  # fall back to the slower path, which can handle such values
                return None, write_json_lines(values)
        try:
            write = write_schemaless if schema is None else self._writers.get(schema)
            return None, [write_json(write(value)) for value in values]
        except RecursionError:
            raise DataError(TOO_DEEP) from None
