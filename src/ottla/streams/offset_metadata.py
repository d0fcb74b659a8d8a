"""The metadata that a task commits with its offsets, as JSON: the formats of its stores, and saved times."""

import json
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

_METADATA_MAX: Final = 4096
"""The default of `offset.metadata.max.bytes`."""


class OffsetMetadata(NamedTuple):
    """The metadata of one task."""

    formats: Mapping[str, str] = {}
    """The formats of its stores, by name. See `stored_formats.py`."""
    former_formats: Mapping[str, str] = {}
    """The formats of stores that only earlier versions of the application had."""
    times: Mapping[str, int] = {}
    """The values of its `SavedTime`s in milliseconds, by name."""

    @property
    def all_formats(self) -> dict[str, str]:
        return {**self.former_formats, **self.formats}

    def with_formats(self, formats: Mapping[str, str]) -> "OffsetMetadata":
        """Return the metadata for a version of the application whose task has these stores."""
        former = {name: format_ for name, format_ in self.all_formats.items() if name not in formats}
        return OffsetMetadata(formats, former, self.times)

    def encode(self) -> str:
        """Return the text to commit. If it is too long for a broker, formats are left out."""
        for formats in (self.all_formats, self.formats):
            text = json.dumps({"formats": formats, "times": self.times})
            if len(text) <= _METADATA_MAX:
                return text
        return json.dumps({"times": self.times})


def decode_metadata(texts: Iterable[str]) -> OffsetMetadata:
    """Combine the metadata of several offsets. Metadata of other programs, such as Java's, is ignored."""
    formats: dict[str, str] = {}
    times: dict[str, int] = {}
    for text in texts:
        if text.startswith(('{"formats"', '{"times"')):
            decoded = json.loads(text)
            formats |= decoded.get("formats", {})
            times |= decoded.get("times", {})
    return OffsetMetadata(formats, {}, times)
