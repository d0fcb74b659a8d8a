"""Planted bugs in `log`: appends, recovery, flushing, retention and compaction."""

from collections.abc import Callable, Generator
from typing import Any

from ottla.host.ports import CacheOnly
from ottla.protocol.records import batch
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.record_spans import RecordSpan
from ottla.server.core.log import partition_log
from ottla.server.core.log.compaction.batch_filter import BatchFilter
from ottla.server.core.log.files.file_changes import FileChanges
from ottla.server.core.log.flusher import Flusher
from ottla.server.core.log.loading import loading, recovery
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers import rules as producer_rules
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.state import ProducerState
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.log.segments.offset_index import OffsetIndex
from ottla.server.core.log.segments.segment import Segment
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.planted.scenarios import KILLS, POWER_CUTS


def _recovery_skips_checksums() -> Plant:
    return instead(recovery, "validate", lambda buffer, position, header: None)


def _recovery_removes_a_valid_batch() -> Plant:
    recover = recovery.recover_segment

    def all_but_the_last(segment: Segment, *args: Any) -> Generator[None, None, int]:
        if segment.size > 500:
            segment.file.truncate(segment.size - 1)
        return recover(segment, *args)

    return instead(loading, "recover_segment", all_but_the_last)


def _recovery_keeps_a_torn_batch_at_the_end() -> Plant:
    recover = recovery.recover_segment

    def without_cutting(segment: Segment, *args: Any) -> Generator[None, None, int]:
        segment.size += yield from recover(segment, *args)
        return 0

    return instead(loading, "recover_segment", without_cutting)


def _index_entry_points_behind_its_batch() -> Plant:
    append = OffsetIndex.append

    def late(self: OffsetIndex, offset: int, position: int) -> None:
        append(self, offset - 5, position)

    return instead(OffsetIndex, "append", late)


def _duplicate_batches_are_not_recognised() -> Plant:
    return instead(ProducerState, "find_duplicate", lambda self, header: None)


def _sequence_numbers_are_not_checked() -> Plant:
    return instead(producer_rules, "_check_sequence", lambda entry, header, offset, partition: None)


def _a_restart_loses_the_producer_state() -> Plant:
    rebuild = ProducerLog.rebuild

    def forget(self: ProducerLog, *args: Any, **kwargs: Any) -> Generator[None, None, None]:
        yield from rebuild(self, *args, **kwargs)
        self.state.clear()

    return instead(ProducerLog, "rebuild", forget)


def _a_batch_has_the_next_leader_epoch() -> Plant:
    original = batch.set_offset_and_epoch

    def next_one(buffer: Any, header: BatchHeader, offset: int, epoch: int) -> None:
        original(buffer, header, offset, epoch + (offset % 50 == 0))

    return instead(partition_log, "set_offset_and_epoch", next_one)


def _an_offset_is_skipped() -> Plant:
    advance = PartitionLog._advance

    def further(self: PartitionLog, end: int, *arguments: Any) -> None:
        advance(self, end + 1 if end % 50 == 0 else end, *arguments)

    return instead(PartitionLog, "_advance", further)


def _last_stable_offset_ignores_transactions() -> Plant:
    return instead(ReadableLog, "last_stable_offset", lambda self, high_watermark: high_watermark)


def _the_recovery_point_advances_before_the_sync() -> Plant:
    start_sync = Flusher._start_sync

    def ahead(self: Flusher) -> None:
        start_sync(self)
        self.recovery_point = max(end for end, _ in self._waiting)

    return instead(Flusher, "_start_sync", ahead)


def _the_directory_is_not_synced_after_a_roll() -> Plant:
    sync = Flusher._sync

    def without_names(self: Flusher, *args: Any) -> None:
        disk = self._disk
        self._disk = _NamesNotSynced(disk)
        sync(self, *args)
        self._disk = disk

    return instead(Flusher, "_sync", without_names)


class _NamesNotSynced:
    def __init__(self, disk: Any) -> None:
        self._disk = disk

    def sync_later(self, files: Any, done: Any, directories: Any = ()) -> None:
        self._disk.sync_later(files, done)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._disk, name)


def _writes_are_buffered_in_memory() -> Plant:
    held: dict[str, list[tuple[int, bytes]]] = {}

    def hold(self: Segment, data: Any, size: int, last_offset: int, max_timestamp: int) -> None:
        waiting = held.setdefault(self.file.path, [])
        waiting.append((self.size, bytes(data)))
        if len(waiting) == 3:
            for position, content in waiting:
                self.file.write(position, content)
            waiting.clear()
        self.size += size
        self.update_indexes(self.size - size, size, last_offset, max_timestamp)

    return instead(Segment, "append", hold)


def _compaction_without(is_lost: Callable[[RecordSpan, bool], bool]) -> Plant:
    """`is_lost` also gets whether the record is the last one that the round has mapped."""
    retained = BatchFilter._retained_records

    def fewer(self: BatchFilter, data: bytes, header: BatchHeader) -> list[RecordSpan]:
        last_delta = self._offsets.latest_offset - header.base_offset
        return [
            span
            for span in retained(self, data, header)
            if span.offset_delta > last_delta or not is_lost(span, span.offset_delta == last_delta)
        ]

    return instead(BatchFilter, "_retained_records", fewer)


def _compaction_keeps_an_older_value() -> Plant:
    return _compaction_without(lambda span, is_last: is_last and span.value_size > 0)


def _tombstones_are_removed_immediately() -> Plant:
    return _compaction_without(lambda span, _: span.value_size < 0)


def _files_are_changed_on_the_event_loop() -> Plant:
    return instead(FileChanges, "run", lambda self, work: work(self._disk))


def _cold_files_are_read_on_the_event_loop() -> Plant:
    return instead(CacheOnly, "__enter__", lambda self: None)


BUGS = (
    PlantedBug(
        "files are changed on the event loop", [Invariant.NON_BLOCKING], _files_are_changed_on_the_event_loop
    ),
    PlantedBug(
        "cold files are read on the event loop",
        [Invariant.NON_BLOCKING],
        _cold_files_are_read_on_the_event_loop,
    ),
    PlantedBug(
        "recovery skips checksums", [Invariant.DATA_INTEGRITY], _recovery_skips_checksums, scenario=POWER_CUTS
    ),
    PlantedBug(
        "recovery removes a valid batch", [Invariant.IDEMPOTENT_RECOVERY], _recovery_removes_a_valid_batch
    ),
    PlantedBug(
        "recovery keeps a torn batch at the end",
        [Invariant.IDEMPOTENT_RECOVERY, Invariant.DATA_INTEGRITY],
        _recovery_keeps_a_torn_batch_at_the_end,
        scenario=POWER_CUTS,
    ),
    PlantedBug(
        "an index entry points behind its batch",
        [Invariant.CONSISTENT_READS],
        _index_entry_points_behind_its_batch,
    ),
    PlantedBug(
        "duplicate batches are not recognised",
        [Invariant.IDEMPOTENCE],
        _duplicate_batches_are_not_recognised,
    ),
    PlantedBug(
        "sequence numbers are not checked", [Invariant.IDEMPOTENCE], _sequence_numbers_are_not_checked
    ),
    PlantedBug(
        "a restart loses the producer state",
        [Invariant.IDEMPOTENCE, Invariant.ISOLATION],  # that state includes the open transactions
        _a_restart_loses_the_producer_state,
        scenario=KILLS,
    ),
    PlantedBug(
        "a batch has the next leader epoch",
        [Invariant.CONTIGUOUS_OFFSETS],
        _a_batch_has_the_next_leader_epoch,
    ),
    PlantedBug("an offset is skipped", [Invariant.CONSISTENT_READS], _an_offset_is_skipped),
    PlantedBug(
        "the last stable offset ignores transactions",
        [Invariant.ISOLATION],
        _last_stable_offset_ignores_transactions,
    ),
    PlantedBug(
        "the recovery point advances before the sync",
        [Invariant.RECOVERY_POINT, Invariant.DATA_INTEGRITY],
        _the_recovery_point_advances_before_the_sync,
        scenario=POWER_CUTS,
    ),
    PlantedBug(
        "the directory is not synced after a roll",
        [Invariant.RECOVERY_POINT],
        _the_directory_is_not_synced_after_a_roll,
        scenario=POWER_CUTS,
    ),
    PlantedBug(
        "writes are buffered in memory",
        [Invariant.DURABILITY, Invariant.DATA_INTEGRITY],
        _writes_are_buffered_in_memory,
        scenario=KILLS,
    ),
    PlantedBug("compaction keeps an older value", [Invariant.COMPACTION], _compaction_keeps_an_older_value),
    PlantedBug(
        "tombstones are removed immediately", [Invariant.COMPACTION], _tombstones_are_removed_immediately
    ),
)
