"""A test log whose closed segments are copied to an in-memory store."""

from collections.abc import Collection
from typing import Any

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import batches
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.tiering import policy
from ottla.server.core.tiering.copy_list import CopyList
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.layout import Indexes
from ottla.server.core.tiering.records import CopyState, PartitionId, RemoteSegmentMetadata
from ottla.server.core.tiering.remote_segment import OpenCopy
from ottla.server.core.tiering.tiered_segments import TieredSegments
from tests.server.core.log.a_log import a_batch, a_log, at, put

PARTITION = PartitionId("orders", bytes(range(16)), 0)
BATCH_BYTES = len(a_batch(b"x"))
_BLOCK_BYTES = 100


def a_replica(*bounds: int, epochs: str = "", **config: Any) -> PartitionLog:
    """Return a log whose segments end at `bounds`. Record n has the time n and the epoch `epochs[n]`."""
    log = a_log(**{"remote_storage_enable": True, "local_retention_bytes": 0, "retention_ms": -1, **config})
    for offset in range(bounds[-1]):
        put(log, a_batch(b"x", ms=offset), epoch=int(epochs[offset]) if epochs else 0)
        if offset + 1 in bounds:
            log.roll(at())
    log.sync()
    return log


def updated(history: History) -> History:
    history.update()
    while not history.is_complete:
        history.update()
    return history


class Store:
    """A `CopySource` that has everything downloaded."""

    def __init__(self) -> None:
        self.copies: list[RemoteSegmentMetadata] = []
        self.opened: set[int] = set()
        """The base offsets of the copies whose indexes were needed."""
        self._content: dict[bytes, tuple[Indexes, bytes]] = {}

    def history(self, log: PartitionLog) -> History:
        return updated(History(log, CopyList(self.copies)))

    def copy(
        self, log: PartitionLog, count: int | None = None, state: CopyState = CopyState.FINISHED
    ) -> None:
        """Copy the next segments that are due."""
        for segment, end in policy.due_for_copy(log, self.history(log), log.log_end_offset, at().wall_ms)[
            :count
        ]:
            files = (file for file in segment.files if file is not segment.transactions.checksum_file)
            log_file, offsets, times, *aborts = (file.read(0, file.size()) for file in files)
            copy = RemoteSegmentMetadata(
                partition=PARTITION,
                id=len(self._content).to_bytes(16),
                base_offset=segment.base_offset,
                end_offset=end,
                size=segment.size,
                max_timestamp=segment.largest_timestamp,
                epochs=tuple(log.epochs.between(segment.base_offset, end)),
                has_aborts=bool(aborts),
                last_write_ms=segment.last_write_ms,
                state=state,
            )
            self._content[copy.id] = Indexes(offsets, times, b"", b"", b"".join(aborts)), log_file
            self.copies.append(copy)

    def serve(self, log: PartitionLog) -> None:
        """Delete the copied segments of `log`, and let it read the copies."""
        history = self.history(log)
        log.delete_copied(history.copied_end, at())
        log.readable = TieredSegments(log, lambda: history, self)

    def open(self, copy: RemoteSegmentMetadata) -> OpenCopy:
        self.opened.add(copy.base_offset)
        return OpenCopy(self._content[copy.id][0], _BLOCK_BYTES)

    def block(self, copy: RemoteSegmentMetadata, number: int, used: Collection[int]) -> bytes:
        return self._content[copy.id][1][number * _BLOCK_BYTES :][:_BLOCK_BYTES]


def read_all(log: PartitionLog, max_bytes: int = 10_000) -> list[tuple[int, int]]:
    """Return the offset and the epoch of each batch that a reader gets."""
    found = []
    offset = log.log_start_offset
    while offset < log.log_end_offset:
        part = log.read(offset, max_bytes, end_offset=log.log_end_offset, min_one_message=True)
        found += [(header.base_offset, header.leader_epoch) for _, header in batches(part.read())]
        assert part.next_offset > offset
        offset = Offset(part.next_offset)
    return found
