"""The metadata that a task commits with its offsets: saved times, store formats and topic ids.

It uses the Kafka Streams format (`TopicPartitionMetadata`), so that an application can move between Java and
Python. The format is a Base64 encoding of a version, the stream time, and a map from names to numbers.
"""

import zlib
from base64 import b64decode, b64encode
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from itertools import product
from struct import Struct, error
from typing import Final, NamedTuple

from ottla.streams.state.stores.segments import TIME_MAX

STREAM_TIME: Final = ""
"""The name under which a task saves its stream time, which is the latest timestamp of any of its records."""
_METADATA_MAX: Final = 4096
"""Matches the default `offset.metadata.max.bytes`."""
_ID_SUFFIX: Final = "@id"
_COUNT_SUFFIX: Final = "@partitions"
_HELD_SUFFIX: Final = "@held"
_DUE_SUFFIX: Final = "@due"
_TIMER_TIME: Final = "@timers"
_LANES: Final = "@lanes:"
_VERSION: Final = 2
_COMPRESSED: Final = b"\x7f"
"""Replaces the version byte in compressed metadata. Java ignores versions that it doesn't recognize."""
_HEADER: Final = Struct(">bq")
_SIZE: Final = Struct(">i")
_NUMBER: Final = Struct(">q")


class OffsetMetadata(NamedTuple):
    """The metadata that one task commits."""

    formats: Mapping[str, str] = {}
    """The formats of the task's stores, by name. See `stored_formats.py`."""
    former_formats: Mapping[str, str] = {}
    """The formats of stores that existed only in earlier versions of the application."""
    times: Mapping[str, int] = {}
    """The task's `SavedTime` values in milliseconds, by name."""
    topic_ids: Mapping[str, int] = {}
    """The `short_id` of each input and changelog topic, by name. A recreated topic has a new id."""
    first_counts: Mapping[str, int] = {}
    """How many partitions each input topic had when `auto_offset_reset` chose its offsets.

    An entry named `store/topic` holds the topic's partition count from when the store's table first started.
    """
    lanes: Mapping[str, Sequence[int]] = {}
    """For each topic, the first unprocessed offset in each lane, if the lanes' offsets differ. See
    `tasks/lanes.py`."""
    held_ms: Mapping[str, int] = {}
    """For each ordered topic, the event time at which a held-back result is due. Steps with `idle` hold back
    such results."""
    due_ms: Mapping[int, int] = {}
    """When the task's wall-clock timers are next due, by interval. See `WallTimers`."""
    timer_ms: int | None = None
    """The time that the task's wall-clock timers last received, or None if it has no such timers."""

    def held_ms_for(self, topics: Container[str]) -> int:
        """Return the earliest `held_ms` among these topics, or TIME_MAX if there is none."""
        return min((ms for topic, ms in self.held_ms.items() if topic in topics), default=TIME_MAX)

    @property
    def all_formats(self) -> dict[str, str]:
        return {**self.former_formats, **self.formats}

    def with_formats(self, formats: Mapping[str, str]) -> "OffsetMetadata":
        """Return the metadata for a version of the application whose task has these stores.

        The formats of removed stores are kept, because their changelogs still exist. The entries of removed
        aggregations, named `store/aggregation`, are dropped. A removed aggregation misses the store's
        changes, so it must not count as up to date if it is added again.
        """
        removed = {name: format_ for name, format_ in self.all_formats.items() if name not in formats}
        removed_stores = {name: format_ for name, format_ in removed.items() if "/" not in name}
        return self._replace(formats=formats, former_formats=removed_stores)

    def times_of(self, stores: Collection[str]) -> dict[str, int]:
        """Return the saved times that belong to these stores.

        A saved time is named `store` or `store/purpose`.
        """
        return {name: ms for name, ms in self.times.items() if name.partition("/")[0] in stores}

    def encode(self) -> tuple[str, bool]:
        """Return the string to commit, and whether it is complete.

        If the string is too long for the broker, it is compressed. If that isn't enough, the formats and ids
        are omitted, because correct results depend only on the times and the lanes.
        """
        ids = {f"{topic}{_ID_SUFFIX}": id_ for topic, id_ in self.topic_ids.items()}
        counts = {f"{topic}{_COUNT_SUFFIX}": count for topic, count in self.first_counts.items()}
        held = {f"{topic}{_HELD_SUFFIX}": ms for topic, ms in self.held_ms.items()}
        due = {f"{interval_ms}{_DUE_SUFFIX}": ms for interval_ms, ms in self.due_ms.items()}
        if self.timer_ms is not None:
            due[_TIMER_TIME] = self.timer_ms
        lanes = {
            f"{topic}{_LANES}{','.join(str(offset - min(offsets)) for offset in offsets)}": min(offsets)
            for topic, offsets in self.lanes.items()
        }

        contents: list[tuple[Mapping[str, str], Mapping[str, int]]]
        contents = [(self.all_formats, ids), (self.formats, ids), (self.formats, {}), ({}, {})]
        for (formats, numbers), is_compressed in product(contents, (False, True)):
            # The map's values must be numbers, so each format is stored in a name instead, as `store=format`.
            names = {f"{store}={format_}": 0 for store, format_ in formats.items()}
            data = _encode({**self.times, **counts, **held, **due, **lanes, **names, **numbers})
            text = b64encode(_COMPRESSED + zlib.compress(data) if is_compressed else data).decode()
            if len(text) <= _METADATA_MAX:
                break

        return text, (formats, numbers) == contents[0]


def short_id(topic_id: bytes) -> int:
    """Return the first half of a topic id, because the metadata can hold only 64-bit numbers."""
    return int(_NUMBER.unpack_from(topic_id)[0])


def decode_metadata(texts: Iterable[str]) -> OffsetMetadata:
    """Merge the metadata from several offsets, ignoring metadata that other programs wrote."""
    formats: dict[str, str] = {}
    times: dict[str, int] = {}
    topic_ids: dict[str, int] = {}
    counts: dict[str, int] = {}
    lanes: dict[str, Sequence[int]] = {}
    held_ms: dict[str, int] = {}
    due_ms: dict[int, int] = {}

    for text in texts:
        for name, number in _decode(text).items():
            store, is_format, format_ = name.partition("=")
            if is_format:
                formats[store] = format_
            elif _LANES in name:
                topic, _, distances = name.partition(_LANES)
                lanes[topic] = [number + int(distance) for distance in distances.split(",")]
            elif name.endswith(_HELD_SUFFIX):
                held_ms[name.removesuffix(_HELD_SUFFIX)] = number
            elif name.endswith(_DUE_SUFFIX):
                interval_ms = int(name.removesuffix(_DUE_SUFFIX))
                due_ms[interval_ms] = max(number, due_ms.get(interval_ms, number))
            elif name.endswith(_ID_SUFFIX):
                topic_ids[name.removesuffix(_ID_SUFFIX)] = number
            elif name.endswith(_COUNT_SUFFIX):
                topic = name.removesuffix(_COUNT_SUFFIX)
                counts[topic] = min(number, counts.get(topic, number))
            else:
                times[name] = max(number, times.get(name, number))

    timer_ms = times.pop(_TIMER_TIME, None)
    return OffsetMetadata(formats, {}, times, topic_ids, counts, lanes, held_ms, due_ms, timer_ms)


def _encode(numbers: dict[str, int]) -> bytes:
    data = _HEADER.pack(_VERSION, numbers.pop(STREAM_TIME, -1)) + _SIZE.pack(len(numbers))
    for name, number in numbers.items():
        data += _SIZE.pack(len(name.encode())) + name.encode() + _NUMBER.pack(number)
    return data


def _decode(text: str) -> dict[str, int]:
    """Decode metadata into its map from names to numbers.

    The map is empty if the string is in any other format.
    """
    try:
        data = b64decode(text, validate=True)
        if data.startswith(_COMPRESSED):
            data = zlib.decompress(data.removeprefix(_COMPRESSED))
        version, stream_time_ms = _HEADER.unpack_from(data)
        numbers = {STREAM_TIME: stream_time_ms}

        position = _HEADER.size + _SIZE.size
        while position < len(data):
            start = position + _SIZE.size
            end = start + max(0, _SIZE.unpack_from(data, position)[0])
            (numbers[data[start:end].decode()],) = _NUMBER.unpack_from(data, end)
            position = end + _NUMBER.size
    except (ValueError, error, zlib.error):
        return {}

    return numbers if version == _VERSION else {}
