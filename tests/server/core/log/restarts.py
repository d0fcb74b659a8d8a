"""Random histories of one log on the simulated disk, with shutdowns, crashes at any write and corruption.

The model is the list of all batches, including those that retention and compaction have removed. A crash
decides which batches are left above the recovery point. Everything else must follow from that list.
"""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any, NamedTuple, cast

from ottla.protocol.ids import Offset
from ottla.protocol.records.control import end_transaction
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.files.disk_waits import DiskWait
from ottla.server.core.log.files.segment_files import SNAPSHOT, offset_of
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.segment import Segment
from ottla.sim.disk import SimDisk
from ottla.sim.mount import Mount, ProcessKilled
from ottla.sim.trace import Trace
from tests.server.core.log.a_log import FOLDER, a_batch, a_log, at, opened, put, put_marker
from tests.support.seeded import must

RECORDS = "a kill loses no batch, and a power cut none that was flushed"
OFFSETS = "offsets ascend"
PRODUCERS = "producers are those of the batches"
STABLE_OFFSET = "the oldest open transaction holds back the last stable offset"
ABORTED = "consumers skip exactly the aborted batches"
EPOCHS = "the leader epoch of an offset is that of its batch"
TIMESTAMPS = "a segment knows its largest timestamp"

_STEPS = 60
_IDEMPOTENT, _TRANSACTIONAL = 1, (2, 3)
_CONFIG: dict[str, Any] = {
    "segment_bytes": 600,
    "index_interval_bytes": 100,
    "cleanup_policy": frozenset({"compact", "delete"}),
    "delete_retention_ms": 0,
}


class Batch(NamedTuple):
    """A batch of the model. `commits` is None unless it is a marker."""

    first: int
    last: int
    leader_epoch: int
    producer: int
    epoch: int
    sequence: int
    commits: bool | None


class Producer(NamedTuple):
    """The epoch of a producer, the end of its last batch, and the start of its open transaction."""

    epoch: int = 0
    sequence: int = -1
    offset: int = -1
    transaction_start: int = -1


def producers_of(batches: list[Batch]) -> dict[int, Producer]:
    producers: dict[int, Producer] = {}
    for batch in (batch for batch in batches if batch.producer >= 0):
        before = producers.get(batch.producer, Producer())
        if batch.commits is None:
            begins = batch.producer in _TRANSACTIONAL and before.transaction_start < 0
            start = batch.first if begins else before.transaction_start
            producers[batch.producer] = Producer(batch.epoch, batch.sequence, batch.last, start)
        elif batch.epoch == before.epoch:
            producers[batch.producer] = before._replace(transaction_start=-1)
        else:
            producers[batch.producer] = Producer(batch.epoch)
    return producers


def batches_in(segment: Segment, position: int = 0) -> Iterator[Batch]:
    for start, header in segment.batches_from(position):
        commits = None
        if header.is_control:
            marker = end_transaction(segment.file.read(start, header.size), 0, header)
            commits = marker is not None and marker.committed
        producer = header.producer_id, header.producer_epoch, header.last_sequence
        yield Batch(header.base_offset, header.last_offset, header.leader_epoch, *producer, commits)


class _Background(deque[Callable[[], None]]):
    """The pending work of the disk. The history decides when it runs."""

    def time(self) -> float:
        return 0.0

    def call_soon(self, work: Callable[..., None], *arguments: object) -> None:
        self.append(partial(work, *arguments))

    def call_later(self, delay_s: float, work: Callable[..., None], *arguments: object) -> None:
        self.call_soon(work, *arguments)


class _KillingDisk(SimDisk):
    """Kills the process after `changes_left` changes, unless that number is negative."""

    changes_left = -1

    def maybe_fail(self, operation: str, path: str) -> None:
        self.changes_left -= operation != "read"
        if self.changes_left == 0:
            self.changes_left = -1
            self.kill()
            raise ProcessKilled

    def remove(self, path: str) -> None:
        if self.exists(path):
            self.maybe_fail("write", path)
        super().remove(path)


class History:
    """One log, the checkpoints of its directory, and the model. `run` raises Violation."""

    def __init__(self, seed: int) -> None:
        self.random, self.background = Random(seed), _Background()
        self.disk = _KillingDisk(cast("Any", self.background), self.random, Trace())
        self.log: PartitionLog = a_log(Mount(self.disk), **_CONFIG)
        self.log.use_workers()
        for directory in (FOLDER, "/data", "/"):
            self.disk.sync_dir(directory)
        self.batches: list[Batch] = []
        self.leader_epoch = self.ms = 0
        self.checkpointed_point = self.checkpointed_start = 0
        self.flushed = 0
        self.committed = 0
        """No truncation goes below this offset."""
        self.removed_to = 0
        """Only the snapshot at this offset knows all about the batches before it."""
        self.lost_snapshot = 0

    def run(self) -> None:
        steps = [self.roll, self.flush, self.work, self.checkpoint, self.truncate, self.elect]
        steps += [self.advance_start, self.delete, self.compact, self.stop, self.crash]
        weights = [self.random.choice((0, 1, 1, 3)) for _ in steps]
        for step in self.random.choices([self.append, *steps], [10, *weights], k=_STEPS):
            self.disk.changes_left = self.random.randint(1, 12) if self.random.random() < 0.1 else -1
            try:
                step()
            except ProcessKilled:
                self.crash()
            self.flushed = max(self.flushed, self.log.recovery_point)
        self.crash()

    # While the node runs

    def append(self) -> None:
        random, log = self.random, self.log
        producer = random.choice((-1, _IDEMPOTENT, *_TRANSACTIONAL, *_TRANSACTIONAL))
        state = producers_of(self.batches).get(producer, Producer())
        self.ms += 1
        if state.transaction_start >= 0 and random.random() < 0.6:
            epoch, commits = state.epoch + random.randint(0, 1), random.random() < 0.5
            appended = put_marker(
                log, producer=producer, committed=commits, epoch=epoch, leader_epoch=self.leader_epoch
            )
        else:
            fields: dict[str, Any] = {"transactional": producer in _TRANSACTIONAL}
            if producer >= 0:
                fields.update(producer_id=producer, producer_epoch=state.epoch)
                fields.update(base_sequence=state.sequence + 1)
            values = [b"value"] * random.randint(1, 2)
            data = a_batch(*values, key=random.choice((b"a", b"b")), ms=self.ms, **fields)
            appended = put(log, data, epoch=self.leader_epoch)
        active = log.segments.active
        self.batches += batches_in(active, active.position_of(appended.first_offset))

    def roll(self) -> None:
        self.log.roll(at())

    def elect(self) -> None:
        self.leader_epoch += 1

    def flush(self) -> None:
        self.log.sync_later(lambda error: None)

    def work(self) -> None:
        for _ in range(min(len(self.background), 2)):
            self.background.popleft()()

    def checkpoint(self) -> None:
        if self.random.random() < 0.5:
            self._flush_completely()
        self.checkpointed_point = self.log.recovery_point_to_checkpoint
        self.checkpointed_start = self.log.log_start_offset

    def truncate(self) -> None:
        if offsets := [batch.first for batch in self.batches[-5:] if batch.first >= self.committed]:
            self._truncate_to(self.random.choice(offsets))

    def advance_start(self) -> None:
        start = self.random.randint(self.log.log_start_offset, self.log.log_end_offset)
        self.committed = max(self.committed, start)
        self.log.advance_log_start(Offset(start))

    def delete(self) -> None:
        self._flush_completely()
        kept = self.log.segments.floor(self.log.log_start_offset)
        if kept is not None and self._may_remove_to(kept.base_offset):
            self.log.delete_before_log_start(at())

    def compact(self) -> None:
        self._flush_completely()
        self.checkpointed_point = self.log.recovery_point_to_checkpoint
        self.committed = self.log.log_end_offset
        found = cleanable(self.log, None, self.log.log_end_offset, at())
        if found.cleanable_bytes and self._may_remove_to(found.first_uncleanable_offset):
            for pause in clean(found, OffsetMap(), at()):
                if isinstance(pause, DiskWait):
                    self._finish_changes()
                elif isinstance(pause, list):
                    for file in pause:
                        file.sync()
                    self.disk.sync_dir(FOLDER)

    def _finish_changes(self) -> None:
        while self.log.changes.is_busy:
            self.work()

    def _flush_completely(self) -> None:
        self.flush()
        while self.background:
            self.work()
        self.flushed = max(self.flushed, self.log.recovery_point)

    def _may_remove_to(self, offset: int) -> bool:
        if offset > self.lost_snapshot:
            self.removed_to = max(self.removed_to, offset)
        return offset > self.lost_snapshot

    def _truncate_to(self, offset: int) -> None:
        self.elect()
        self.batches = [batch for batch in self.batches if batch.first < offset]
        self.flushed, self.committed = min(self.flushed, offset), min(self.committed, offset)
        self.log.truncate_to(Offset(offset), at())
        self._finish_changes()
        if self.checkpointed_point > self.log.checkpoint_max:
            self.checkpointed_point = self.log.recovery_point_to_checkpoint

    # Starts

    def stop(self) -> None:
        self._finish_changes()
        self.log.close_later(lambda error: None)
        while self.background:
            self.work()
        self.flushed = self.log.log_end_offset
        self.checkpointed_point = self.log.recovery_point_to_checkpoint
        self.checkpointed_start = self.log.log_start_offset
        self.crash(is_clean=True)

    def crash(self, *, is_clean: bool = False) -> None:
        has_power = self._end_process()
        for _ in range(self.random.choice((0, 0, 1, 3))):
            self._damage_file()
        while self.random.random() < 0.3:
            self.disk.changes_left = self.random.randint(1, 25)
            with suppress(ProcessKilled):
                self._open(is_clean)
            has_power, is_clean = self._end_process() and has_power, False
        self._open(is_clean)
        self._learn_what_is_left(has_power)
        self._check()
        self.checkpointed_point = self.log.recovery_point_to_checkpoint
        self.elect()
        if self.log.first_gap is not None and self.random.random() < 0.7:
            self._truncate_to(self.log.first_gap)

    def _end_process(self) -> bool:
        """Kill the process or cut the power. Return whether the power stayed on."""
        self.disk.changes_left = -1
        self.background.clear()
        has_power = self.random.random() < 0.4
        (self.disk.kill if has_power else self.disk.cut_power)()
        return has_power

    def _damage_file(self) -> None:
        """Damage or remove a file that follows from others."""
        names = self.disk.list(FOLDER)
        snapshots = [n for n in names if n.endswith(SNAPSHOT) and (offset_of(n) or 0) > self.removed_to]
        if names := [*snapshots, *(name for name in names if name.endswith(("index", "checkpoint")))]:
            name = self.random.choice(names)
            if name in snapshots:
                self.lost_snapshot = max(self.lost_snapshot, offset_of(name) or 0)
            path = f"{FOLDER}/{name}"
            if self.random.random() < 0.5:
                self.disk.replace(path, self.disk.read_all(path) + b"?")
            else:
                self.disk.remove(path)

    def _open(self, is_clean: bool) -> None:
        point, start = self.checkpointed_point, self.checkpointed_start
        self.log, _ = opened(
            Mount(self.disk), clean=is_clean, recovery_point=point, log_start=start, **_CONFIG
        )
        self.log.use_workers()

    def _learn_what_is_left(self, has_power: bool) -> None:
        log = self.log
        if log.segments.first.base_offset > self.removed_to:  # the log ended before its checkpointed start
            must(log.segments.first.base_offset == self.checkpointed_start, RECORDS)
            self.batches, self.removed_to = [], self.checkpointed_start
            self.disk.sync_dir(FOLDER)
        found = [batch for segment in log.segments for batch in batches_in(segment)]
        offsets = [offset for batch in found for offset in range(batch.first, batch.last + 1)]
        must(offsets == sorted(set(offsets)), OFFSETS, offsets)
        must(all(offset < log.log_end_offset for offset in offsets), OFFSETS, offsets)
        safe = [batch for batch in self.batches if has_power or batch.last < self.flushed]
        must(all(batch in found for batch in safe if batch.first >= self.removed_to), RECORDS, safe, found)
        removed = [batch for batch in self.batches if batch.first < self.removed_to]
        self.batches = removed + [batch for batch in found if batch.first >= self.removed_to]
        self.flushed = min(self.flushed, log.log_end_offset)
        self.committed = max(min(self.committed, log.log_end_offset), log.log_start_offset)

    def _check(self) -> None:
        log, expected = self.log, producers_of(self.batches)
        found = {
            entry.producer_id: (
                entry.epoch,
                entry.last_sequence,
                entry.last_data_offset,
                entry.transaction_start,
            )
            for entry in log.producers()
        }
        must(found == expected, PRODUCERS, found, expected)
        starts = [each.transaction_start for each in expected.values() if each.transaction_start >= 0]
        stable = max(min(starts, default=log.log_end_offset), log.log_start_offset)
        must(log.last_stable_offset(log.log_end_offset) == stable, STABLE_OFFSET, stable)
        for segment in log.segments:
            largest = max((header.max_timestamp for _, header in segment.batches_from(0)), default=-1)
            must(segment.largest.timestamp == largest, TIMESTAMPS, segment.base_offset)
            for batch in batches_in(segment):
                if batch.last >= log.log_start_offset:
                    self._check_batch(batch)

    def _check_batch(self, batch: Batch) -> None:
        entries = self.log.epochs.entries()
        epochs = [entry.epoch for entry in entries if entry.start_offset <= batch.last]
        must(epochs[-1:] == [batch.leader_epoch], EPOCHS, batch, entries)
        if batch.commits is None:
            later = (each for each in self.batches if each.producer == batch.producer and each > batch)
            commits = next((each.commits for each in later if each.commits is not None), True)
            aborted = self.log.aborted_transactions(Offset(batch.first), Offset(batch.last + 1))
            must(
                commits != any(producer == batch.producer for producer, _ in aborted), ABORTED, batch, aborted
            )
