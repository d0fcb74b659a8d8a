"""Cursors that track which offsets in a topic are still unread.

The caller holds on to the cursor between steps, so that the server can be stateless.
"""

import zlib
from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import Annotated, Self, TypeVar

from msgspec import Meta, MsgspecError, Struct, field, msgpack

from ottla.overview.text import Text

FIRST_SPAN = 64
SPAN_MAX = 2**40
_RANGE_BYTES_MAX = 48
_SPARE_BYTES = 2**16
_TIMELINE_BYTES_MAX = 2**21
_TIMELINE_PARTITIONS_MAX = 50_000
_INVALID = Text("The position in the topic is invalid. Start again.")
TOPICS_MAX = 10_000
"""The maximum number of topics in a `TimelineCursor`."""
_AnyCursor = TypeVar("_AnyCursor", bound=Struct)
_Offset = Annotated[int, Meta(ge=0, le=2**63 - 1)]
_TopicName = Annotated[str, Meta(max_length=249)]


class ReadRefused(Exception):
    """The request is invalid. Its only argument is a `Text`, which never quotes a stored record."""

    @property
    def text(self) -> Text:
        text: Text = self.args[0]
        return text


class Range(Struct, array_like=True):
    """A partition's unread offsets, from `low` (inclusive) to `high` (exclusive)."""

    low: _Offset
    high: _Offset
    next_ms: int | None = None
    """The next record's estimated timestamp, which is used to merge the partitions in time order."""
    span: Annotated[int, Meta(ge=1, le=SPAN_MAX)] = FIRST_SPAN
    """How many offsets to fetch when reading backwards."""

    @property
    def size(self) -> int:
        return max(0, self.high - self.low)


class Cursor(Struct, array_like=True):
    """A reader's position in each of a topic's partitions."""

    topic_id: bytes
    is_backwards: bool
    is_committed_only: bool
    ranges: dict[Annotated[int, Meta(ge=0, lt=2**31)], Range]
    opened_ms: _Offset
    """When the cursor was opened.

    If a partition was unavailable at that point, a live reader later starts reading it from this time.
    """
    total: _Offset = 0
    """The number of unread offsets when the cursor was opened."""
    partitions: _Offset = 0
    """The partition count when the cursor was opened.

    Every record in a partition that is added later counts as new, regardless of its timestamp.
    """
    found_paths: set[str] = field(default_factory=set)
    """The search's field paths that occur in at least one scanned record."""

    @property
    def remaining(self) -> int:
        return sum(unread.size for unread in self.ranges.values())

    @property
    def progress(self) -> float:
        """The fraction of the offsets that has been read."""
        return max(0, 1 - self.remaining / self.total) if self.total else 1

    def hide_record_sizes(self) -> None:
        """Reset the spans to their initial value.

        Spans adapt to the size of the records, and a masked topic must not reveal those sizes.
        """
        for unread in self.ranges.values():
            unread.span = FIRST_SPAN

    def to_text(self) -> str:
        return _to_text(self)

    @classmethod
    def from_text(cls, text: str, partitions: int = 0) -> Self:
        """Parse the output of `to_text`, with a size limit based on `partitions`. Raises ReadRefused."""
        return _from_text(cls, text, _SPARE_BYTES + partitions * _RANGE_BYTES_MAX)


class TimelineCursor(Struct, array_like=True):
    """The position of a search across several topics. Its attributes mirror `Cursor`'s."""

    opened_ms: _Offset
    topics: Annotated[dict[_TopicName, Cursor], Meta(max_length=TOPICS_MAX)] = field(default_factory=dict)
    found_paths: set[str] = field(default_factory=set)

    @property
    def total(self) -> int:
        return sum(cursor.total for cursor in self.topics.values())

    @property
    def remaining(self) -> int:
        return sum(cursor.remaining for cursor in self.topics.values())

    @property
    def progress(self) -> float:
        return max(0, 1 - self.remaining / self.total) if self.total else 1

    def to_text(self) -> str:
        return _to_text(self)

    @classmethod
    def from_text(cls, text: str) -> Self:
        """Parse the output of `to_text`. Raises ReadRefused."""
        cursor = _from_text(cls, text, _TIMELINE_BYTES_MAX)
        if sum(len(topic.ranges) for topic in cursor.topics.values()) > _TIMELINE_PARTITIONS_MAX:
            raise ReadRefused(_INVALID)
        return cursor


def _to_text(cursor: Struct) -> str:
    return urlsafe_b64encode(zlib.compress(msgpack.encode(cursor), 1)).decode()


def _from_text(class_: type[_AnyCursor], text: str, bytes_max: int) -> _AnyCursor:
    try:
        data = zlib.decompressobj().decompress(urlsafe_b64decode(text), bytes_max)
        return msgpack.decode(data, type=class_)
    except (ValueError, zlib.error, MsgspecError):
        raise ReadRefused(_INVALID) from None
