"""Sends a response frame with records, straight from the log files to the socket where possible.

`sendfile` is used only for as much as the socket accepts immediately. The rest is copied in the same step, so
a response never keeps a file open, and a slow reader uses no more memory than it would without `sendfile`.

As with Apache Kafka, the kernel sends the data from the page cache. Deleting or compacting a segment doesn't
affect those pages, but a truncation can replace the removed records in an in-flight response with zeros or
with newer records. A follower rejects such records (`assigned_offsets.py`) and fetches again. Consumers might
not verify checksums, so truncation leaves the pages that were sent to them untouched (`truncation.py`).
"""

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ottla.protocol.records.buffer import Buffer
from ottla.protocol.wire.frame_memory import FrameMemory
from ottla.server.core.log.partition_log import Slice

_SENDFILE_BYTES_MIN: Final = 128 * 1024
"""The smallest log slice that is sent with `sendfile`. Smaller slices are cheaper to copy."""
Part = Buffer | Slice


class UnreadableSlice(Exception):
    """Raised when the disk fails while a response is being written, too late to return an error code."""

    def __init__(self, records: Slice, error: OSError) -> None:
        super().__init__(error)
        self.directory = records.file.path.rpartition("/")[0]
        self.error = error


def read_slice(records: Slice) -> bytes:
    """Return the bytes of a slice. Raises UnreadableSlice."""
    try:
        return records.segment.file.read(records.position, records.length)
    except OSError as error:
        raise UnreadableSlice(records, error) from error


def size_of(parts: Sequence[Part]) -> int:
    return sum([part.length if isinstance(part, Slice) else len(part) for part in parts])


def send_or_copy(
    parts: Sequence[Part], socket: int | None, memory: FrameMemory, *, is_consumer: bool = True
) -> tuple[int, memoryview]:
    """Send as much of a frame as possible, and return the number of bytes sent and a copy of the rest.

    `socket` is the descriptor of a non-blocking socket that has no earlier data waiting to be written. If it
    is None, the whole frame is copied. Raises UnreadableSlice.
    """
    sent = start = 0
    for index, part in enumerate(parts):
        if socket is not None and isinstance(part, Slice) and part.length >= _SENDFILE_BYTES_MIN:
            head = _copy(parts[start:index], memory)
            head_sent, records_sent = _send(head, part, socket)
            if is_consumer:
                part.segment.lent_end = max(part.segment.lent_end, part.position + records_sent)

            sent = sent + head_sent + records_sent
            start = index + 1
            if records_sent < part.length:
                rest = part._replace(position=part.position + records_sent, length=part.length - records_sent)
                return sent, _copy([head[head_sent:], rest, *parts[start:]], memory)

    return sent, _copy(parts[start:], memory)


def _send(head: memoryview, records: Slice, socket: int) -> tuple[int, int]:
    """Send `head` and then `records`, and return how many bytes of each the socket accepted."""
    head_sent = records_sent = 0
    # The socket may be full or broken, or the file system may not support `sendfile`. Ignoring the error is
    # safe, because a real failure will recur when the remaining bytes are read or written.
    with suppress(OSError):
        head_sent = os.write(socket, head)
        if head_sent == len(head):
            records_sent = records.file.send(records.position, records.length, socket)
    return head_sent, records_sent


def _copy(parts: Sequence[Part], memory: FrameMemory) -> memoryview:
    frame = memory.take(size_of(parts))
    position = 0
    for part in parts:
        if isinstance(part, Slice):
            try:
                size = part.file.read_into(part.position, frame[position : position + part.length])
            except OSError as error:
                raise UnreadableSlice(part, error) from error
            assert size == part.length, "a planned slice is in its file"
        else:
            size = len(part)
            frame[position : position + size] = part
        position += size
    return frame
