"""The unread offsets of a topic. The caller keeps the cursor between steps, so a server needs no state."""

import zlib
from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import Annotated, Self

from msgspec import Meta, MsgspecError, Struct, msgpack

from ottla.overview.text import Text

FIRST_SPAN = 64
SPAN_MAX = 2**40
_RANGE_BYTES_MAX = 48
_SPARE_BYTES = 2**16
_Offset = Annotated[int, Meta(ge=0, le=2**63 - 1)]


class ReadRefused(Exception):
    """The request is invalid. The only argument is a `Text` without the content of a stored record."""

    @property
    def text(self) -> Text:
        text: Text = self.args[0]
        return text


class Range(Struct, array_like=True):
    """The unread offsets of a partition: from `low` to before `high`."""

    low: _Offset
    high: _Offset
    next_ms: int | None = None
    """Estimated timestamp of the next record. The partitions are merged by it."""
    span: Annotated[int, Meta(ge=1, le=SPAN_MAX)] = FIRST_SPAN
    """How many offsets to fetch when reading backwards."""

    @property
    def size(self) -> int:
        return max(0, self.high - self.low)


class Cursor(Struct, array_like=True):
    """The position of a reader in each partition."""

    topic_id: bytes
    is_backwards: bool
    is_committed_only: bool
    ranges: dict[Annotated[int, Meta(ge=0, lt=2**31)], Range]
    opened_ms: _Offset
    """When the cursor was opened.

    A live reader starts at this time in partitions that were unavailable then.
    """
    total: _Offset = 0
    """The number of unread offsets when the cursor was opened."""
    partitions: _Offset = 0
    """The partition count when the cursor was opened.

    In partitions that are added later, all records count as new, whatever their timestamps.
    """

    @property
    def remaining(self) -> int:
        return sum(unread.size for unread in self.ranges.values())

    @property
    def progress(self) -> float:
        """The fraction of the offsets that has been read."""
        return max(0, 1 - self.remaining / self.total) if self.total else 1

    def to_text(self) -> str:
        return urlsafe_b64encode(zlib.compress(msgpack.encode(self), 1)).decode()

    @classmethod
    def from_text(cls, text: str, partitions: int = 0) -> Self:
        """Parse the result of `to_text`. The number of `partitions` limits its size. Raises ReadRefused."""
        bytes_max = _SPARE_BYTES + partitions * _RANGE_BYTES_MAX
        try:
            data = zlib.decompressobj().decompress(urlsafe_b64decode(text), bytes_max)
            return msgpack.decode(data, type=cls)
        except (ValueError, zlib.error, MsgspecError):
            raise ReadRefused(Text("The position in the topic is invalid. Start again.")) from None
