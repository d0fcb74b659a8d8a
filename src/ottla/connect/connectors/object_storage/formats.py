"""What a format of objects does, and the format of JSON lines."""

import gzip
from collections.abc import Hashable, Sequence
from typing import Any, Final, Protocol

from ottla.connect import SinkRecord
from ottla.connect.converters.json.converter import JsonConverter

_GZIP_LEVEL: Final = 6


class Format(Protocol):
    """Finds wrong records when they arrive, so that none can prevent an upload."""

    extension: str

    def rows(self, records: Sequence[SinkRecord]) -> list[tuple[Hashable, Any]]:
        """Return a layout and a row for each record. An object has only one layout. Raises DataError."""

    def content(self, rows: Sequence[Any]) -> bytes:
        """Return the object for rows of one layout."""


class JsonLines:
    """Each value is a line, as `JsonConverter` writes it without a schema."""

    def __init__(self, *, is_compressed: bool) -> None:
        self.extension = ".json.gz" if is_compressed else ".json"
        self._is_compressed = is_compressed
        self._converter = JsonConverter(schemas_enable=False, replace_null_with_default=False)

    def rows(self, records: Sequence[SinkRecord]) -> list[tuple[Hashable, Any]]:
        serialize = self._converter.serialize
        return [(None, serialize(each.topic, each.value_schema, each.value)) for each in records]

    def content(self, rows: Sequence[bytes]) -> bytes:
        lines = b"\n".join([*rows, b""])
        return gzip.compress(lines, _GZIP_LEVEL, mtime=0) if self._is_compressed else lines
