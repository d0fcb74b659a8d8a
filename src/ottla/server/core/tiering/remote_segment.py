"""Presents a remote segment as a `Segment`, so that it can be read like a local one.

The segment's files raise `RemoteRead` until their bytes have been downloaded. Each read creates its own
`RemoteSegment`, which holds on to the bytes that it has used, so a `Slice` stays readable even if the cache
evicts those bytes.
"""

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Iterator
from itertools import takewhile
from struct import Struct
from typing import Final, NamedTuple, Protocol, cast

from ottla.host.ports import File
from ottla.server.core.log.segments.offset_index import OffsetIndex
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.time_index import TimeIndex
from ottla.server.core.log.segments.transaction_index import AbortedTransaction, find_position, read_aborted
from ottla.server.core.tiering.layout import BLOCK_BYTES, LOG, CorruptRemoteSegment, Indexes, object_key
from ottla.server.core.tiering.records import RemoteSegmentMetadata

_INDEX_ENTRY: Final = Struct(">II")


class OpenCopy(NamedTuple):
    """A remote segment's indexes, and the number of segment bytes in each of its blocks."""

    indexes: Indexes
    block_bytes: int


class CopySource(Protocol):
    """Supplies downloaded parts of remote segments. May raise RemoteRead or CorruptRemoteSegment."""

    def open(self, copy: RemoteSegmentMetadata) -> OpenCopy: ...

    def block(self, copy: RemoteSegmentMetadata, number: int, used: Collection[int]) -> bytes:
        """Return a block.

        `used` lists the blocks that the reader will need again if it has to wait for this one.
        """


class RemoteSegment(Segment):
    """A view of a remote segment's records below `end_offset`, created for a single read."""

    read_bytes_max = BLOCK_BYTES

    def __init__(self, copy: RemoteSegmentMetadata, end_offset: int, source: CopySource) -> None:
        path = object_key("", copy, LOG)
        offsets = _IndexFile(path, lambda: source.open(copy).indexes.offset)
        timestamps = _IndexFile(path, lambda: source.open(copy).indexes.timestamp)

        self._copy = copy
        self._end_offset = end_offset
        self._aborts = _IndexFile(path, lambda: source.open(copy).indexes.transaction)
        self.base_offset = copy.base_offset
        self.size = copy.size
        self.file = cast("File", _LogFile(path, copy, source))
        self.index = _StoredOffsetIndex(cast("File", offsets), copy.base_offset, 0)
        self.time_index = TimeIndex(cast("File", timestamps), copy.base_offset, 0)
        self.lent_end = 0
        self._largest = None
        self._positions = {}

    @property
    def max_timestamp(self) -> int:
        return self._copy.max_timestamp

    @property
    def largest_timestamp(self) -> int:
        return self._copy.max_timestamp

    def size_before(self, following: Segment) -> int:
        overlaps = following.base_offset < self._copy.end_offset
        return self.position_of(following.base_offset) if overlaps else self.size

    def aborted(self, start: int) -> Iterable[AbortedTransaction]:
        file = cast("File", self._aborts)
        size = file.size() if self._copy.has_aborts else 0
        entries = read_aborted(file, find_position(file, size, start), size)
        return takewhile(lambda entry: entry.last_offset < self._end_offset, entries)


class MissingSegment(Segment):
    """Stands in for offsets missing both locally and remotely. Reads raise CorruptRemoteSegment."""

    def __init__(self, base_offset: int, damage: str) -> None:
        self.base_offset = base_offset
        self._damage = damage

    def __getattr__(self, name: str) -> None:
        raise CorruptRemoteSegment(self._damage)


class _StoredOffsetIndex(OffsetIndex):
    """An index that is searched in its raw form, because a single read doesn't justify decoding it."""

    def lookup(self, offset: int) -> int:
        return self._position_up_to(0, offset - self.base_offset)

    def position_at_or_below(self, position: int) -> int:
        return self._position_up_to(1, position)

    def _position_up_to(self, column: int, value: int) -> int:
        data = self.file.read(0, self.file.size())
        slots = range(0, len(data) - _INDEX_ENTRY.size + 1, _INDEX_ENTRY.size)
        count = bisect_right(slots, value, key=lambda at: _INDEX_ENTRY.unpack_from(data, at)[column])
        return int(_INDEX_ENTRY.unpack_from(data, slots[count - 1])[1]) if count else 0


class _IndexFile:
    """Implements just enough of `File` to read a remote index."""

    def __init__(self, path: str, content: Callable[[], bytes]) -> None:
        self.path = path
        self._content = content

    def size(self) -> int:
        return len(self._content())

    def read(self, position: int, size: int) -> bytes:
        return self._content()[position : position + size]


class _LogFile:
    """Implements just enough of `File` to read remote batches."""

    def __init__(self, path: str, copy: RemoteSegmentMetadata, source: CopySource) -> None:
        self.path = path
        self._copy = copy
        self._source = source
        self._block_bytes = 0
        self._blocks: dict[int, bytes] = {}

    def read(self, position: int, size: int) -> bytes:
        return b"".join(self._pieces(position, size))

    def read_into(self, position: int, target: memoryview) -> int:
        end = 0
        for piece in self._pieces(position, len(target)):
            target[end : end + len(piece)] = piece
            end += len(piece)
        return end

    def require_cached(self, position: int, size: int) -> None:
        list(self._pieces(position, size))

    def send(self, position: int, size: int, socket: int) -> int:
        return 0  # makes the caller fall back to copying the bytes

    def _pieces(self, position: int, size: int) -> Iterator[memoryview]:
        self._block_bytes = self._block_bytes or self._source.open(self._copy).block_bytes
        end = min(position + size, self._copy.size)
        while position < end:
            number, start = divmod(position, self._block_bytes)
            if number not in self._blocks:
                self._blocks[number] = self._source.block(self._copy, number, self._blocks.keys())

            piece = memoryview(self._blocks[number])[start : start + end - position]
            assert piece, "a block has all its bytes"
            yield piece
            position += len(piece)
