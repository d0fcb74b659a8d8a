"""Reads the batches in a segment file without validating them."""

import mmap
from collections.abc import Iterator

from ottla.cli.clients.files import UnreadableFile
from ottla.cli.java.exceptions import JavaException
from ottla.protocol.records.batch import (
    HEADER_SIZE,
    LOG_OVERHEAD,
    MAGIC,
    MAGIC_AT,
    BatchHeader,
    read_any_header,
)
from ottla.protocol.records.invalid_record import CorruptBatch

_SIZE_MIN = 14
"""The size of the smallest record in message format 0. Kafka checks the size before it checks the format."""


class SegmentFile:
    """A view of the first `max_bytes` bytes of a `.log` or `.checkpoint` file.

    The constructor raises JavaException if the file can't be read.
    """

    def __init__(self, path: str, max_bytes: int) -> None:
        self._path = path
        try:
            with open(path, "rb") as file:
                size = file.seek(0, 2)
                mapped = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) if size else b""
                self.buffer = memoryview(mapped)
        except OSError as error:
            raise UnreadableFile(path, error) from None
        self.size = min(size, max_bytes)

    def batches(self, start: int = 0, end: int | None = None) -> Iterator[tuple[int, BatchHeader]]:
        """Yield the position and header of each complete batch, beginning at `start`.

        Raises JavaException if a batch's size is invalid.
        """
        position = start
        end = self.size if end is None else min(end, self.size)
        while position + MAGIC_AT < end:
            length = int.from_bytes(self.buffer[position + 8 : position + LOG_OVERHEAD], "big", signed=True)
            if length < _SIZE_MIN:
                raise JavaException(
                    f"Found record size {length} smaller than minimum record overhead ({_SIZE_MIN}) "
                    f"in file {self._path}.",
                    "org.apache.kafka.common.errors.CorruptRecordException",
                )
            if position + LOG_OVERHEAD + length > end:
                return

            yield position, self._header_at(position, length)
            position += LOG_OVERHEAD + length

    def _header_at(self, position: int, length: int) -> BatchHeader:
        if self.buffer[position + MAGIC_AT] == MAGIC and LOG_OVERHEAD + length < HEADER_SIZE:
            raise JavaException(
                f"Found record size {length} smaller than minimum record overhead ({HEADER_SIZE}) "
                f"in file {self._path}.",
                "org.apache.kafka.common.errors.CorruptRecordException",
            )

        try:
            return read_any_header(self.buffer, position)
        except CorruptBatch as error:
            raise JavaException(str(error), "org.apache.kafka.common.errors.CorruptRecordException") from None
