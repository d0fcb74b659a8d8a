"""Reads batches from staged log files. These functions may raise CorruptBatch or OSError."""

from collections.abc import Iterator
from typing import Final

from ottla.host.ports import Disk, File
from ottla.protocol.records.batch import LOG_OVERHEAD, batch_size, batches, validate
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.segment import Segment

TAIL: Final = ".tail"
"""The suffix that is added to a log's directory name to form the name of its tail file."""
_RUN_BYTES: Final = 1024 * 1024


def read_batch_runs(file: File | None, position: int = 0) -> Iterator[bytes]:
    """Yield the batches from `position` to the file's current end, about 1 MiB at a time."""
    end = file.size() if file else 0
    while file and position < end:
        data = file.read(position, min(_RUN_BYTES, end - position))
        if LOG_OVERHEAD <= len(data) < batch_size(data, 0) <= end - position:
            data = file.read(position, batch_size(data, 0))
        size = sum(header.size for _, header in batches(data))
        if not size:
            raise CorruptBatch(f"{file.path} ends inside a batch.")
        position += size
        yield data[:size]


def save_tail(disk: Disk, log: PartitionLog, offset: int) -> File | None:
    """Copy the batches from `offset` onwards to the log's tail file. Return None if there are none."""
    if offset >= log.log_end_offset:
        return None

    tail = disk.open(log.directory + TAIL)
    for segment in log.segments.between(offset, log.log_end_offset):
        for run in read_batch_runs(segment.file, segment.position_of(max(offset, segment.base_offset))):
            tail.write(tail.size(), run)
    tail.sync()
    return tail


def require_file(disk: Disk, path: str, size: int) -> None:
    """Raise CorruptBatch unless a file exists and is at least `size` bytes long."""
    if not disk.exists(path) or (size and disk.file(path).size() < size):
        raise CorruptBatch(f"{path.rpartition('/')[2]} is missing or too short.")


def check_segment(disk: Disk, segment: Segment) -> Iterator[bool]:
    """Validate a segment's batches, yielding True after each run."""
    require_file(disk, segment.file.path, segment.size)
    if segment.transactions.file is not None:  # without it, consumers would see aborted records
        require_file(disk, segment.transactions.file.path, size=0)

    next_offset: int = segment.base_offset
    for run in read_batch_runs(segment.file):
        for position, header in batches(run):
            validate(run, position, header)
            if header.base_offset < next_offset:  # the checksum doesn't cover the offset
                raise CorruptBatch(f"{segment.file.path} has offsets out of order.")
            next_offset = header.last_offset + 1
        yield True
        require_file(disk, segment.file.path, segment.size)
