"""Helpers for building logs and reading their contents."""

from collections.abc import Generator, Iterable
from typing import Any, TypeVar

from ottla.host.ports import Disk
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches, read_header, set_offset_and_epoch, validate
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record, records
from ottla.protocol.records.work import WithJobs, WorkBudget
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.loading.loading import LoadingStep, open_log
from ottla.server.core.log.offset_lookup import FoundOffset
from ottla.server.core.log.partition_log import Appended, PartitionLog
from ottla.server.core.state_machine.now import Now
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk

NAME = TopicPartition("orders", 0)
FOLDER = "/data/orders-0"
START_MS = 1_700_000_000_000
DAY_MS = 24 * 60 * 60 * 1000
T = TypeVar("T")


def at(ms: int = 0) -> Now:
    """Return the time `ms` after the start, for both clocks."""
    return Now(ms, START_MS + ms)


def a_log(disk: Disk | None = None, now: Now | None = None, **config: Any) -> PartitionLog:
    return PartitionLog.create(
        disk or MemoryDisk(), FOLDER, NAME, LogConfig(**config), entropy=CountingEntropy(), now=now or at()
    )


def check_expiry(log: PartitionLog, ms: int) -> None:
    """Run the periodic check that removes producers after an idle day."""
    list(log.remove_expired_producers(at(ms), DAY_MS))


def run(steps: Generator[Any, None, T]) -> tuple[T, list[Any]]:
    """Run a generator. Return its result, and the values except None that it has yielded."""
    facts: list[Any] = []
    while True:
        try:
            fact = next(steps)
        except StopIteration as end:
            return end.value, facts
        if fact is not None:
            facts.append(fact)


def opened(
    disk: Disk,
    *,
    clean: bool = False,
    recovery_point: int = 0,
    high_watermark: int = 0,
    log_start: int = 0,
    has_gaps: bool = True,
    now: Now | None = None,
    **config: Any,
) -> tuple[PartitionLog, list[LoadingStep]]:
    """Return the log on `disk` after a restart."""
    return run(
        open_log(
            disk,
            FOLDER,
            NAME,
            LogConfig(**config),
            entropy=CountingEntropy(),
            now=now or at(),
            clean=clean,
            log_start_offset=log_start,
            recovery_point=recovery_point,
            high_watermark=high_watermark,
            has_gaps=has_gaps,
        )
    )


def a_batch(*values: bytes | None, key: bytes | None = None, ms: int = 0, **more: Any) -> bytearray:
    """Return a batch of a client whose records have the timestamp `ms` after the start."""
    content = [Record(i, START_MS + ms, key, value) for i, value in enumerate(values)]
    return build_batch(content, **more)


def an_idempotent_batch(
    *values: bytes, sequence: int, producer: int = 1, epoch: int = 0, **more: Any
) -> bytearray:
    return a_batch(*values, producer_id=producer, producer_epoch=epoch, base_sequence=sequence, **more)


def put(
    log: PartitionLog, data: bytearray | memoryview, now: Now | None = None, epoch: int = 0, **more: Any
) -> Appended:
    return log.append(data, leader_epoch=LeaderEpoch(epoch), now=now or at(), **more)


def put_copy(log: PartitionLog, batch: bytearray, offset: int, epoch: int = 0) -> None:
    """Append a batch as a follower. A later offset than the log end leaves a gap, as compaction does."""
    set_offset_and_epoch(batch, read_header(batch), offset, epoch)
    log.append_as_follower(batch, LeaderEpoch(epoch), at())


def put_each(log: PartitionLog, values: Iterable[bytes], now: Now | None = None, **more: Any) -> None:
    """Append each value in its own batch."""
    for value in values:
        put(log, a_batch(value, **more), now)


def put_marker(
    log: PartitionLog,
    *,
    producer: int,
    committed: bool,
    epoch: int = 0,
    coordinator: int = 0,
    leader_epoch: int = 0,
    **more: Any,
) -> Appended:
    batch = build_end_transaction(
        committed,
        producer_id=producer,
        producer_epoch=epoch,
        coordinator_epoch=coordinator,
        timestamp=START_MS,
    )
    return put(log, batch, epoch=leader_epoch, origin=Origin.COORDINATOR, **more)


def a_transactional_batch(*values: bytes, producer: int, sequence: int = 0, epoch: int = 0) -> bytearray:
    return an_idempotent_batch(*values, producer=producer, sequence=sequence, epoch=epoch, transactional=True)


def refused(log: PartitionLog, data: bytearray, now: Now | None = None, **more: Any) -> AppendRefused:
    """Return the error for appending `data`, and check that the log has not changed."""
    before = (log.log_end_offset, log.size, sorted(log.producers()))
    try:
        put(log, data, now, **more)
    except AppendRefused as refusal:
        assert (log.log_end_offset, log.size, sorted(log.producers())) == before
        return refusal
    raise AssertionError("the log took it")


def code(log: PartitionLog, data: bytearray, now: Now | None = None, **more: Any) -> ErrorCode:
    return refused(log, data, now, **more).error


def read_all(log: PartitionLog, start: int | None = None, max_bytes: int = 1 << 20) -> bytes:
    """Return all bytes from `start` to the end, read like a fetch. Checksums are verified."""
    offset = log.log_start_offset if start is None else Offset(start)
    found = bytearray()
    while offset < log.log_end_offset:
        piece = log.read(offset, max_bytes, end_offset=log.log_end_offset, min_one_message=True)
        if not piece.length:
            break
        data = piece.file.read(piece.position, piece.length)
        assert len(data) == piece.length
        for position, header in batches(data):
            validate(data, position, header)
        found += data
        assert piece.next_offset > offset
        offset = piece.next_offset
    return bytes(found)


def first_since(log: PartitionLog, timestamp: int) -> FoundOffset | None:
    return _run_inline(log.offset_for_timestamp(timestamp, WorkBudget()))


def newest_record(log: PartitionLog) -> FoundOffset | None:
    return _run_inline(log.offset_of_max_timestamp(WorkBudget()))


def headers(log: PartitionLog, start: int | None = None) -> list[BatchHeader]:
    return [header for _, header in batches(read_all(log, start))]


def contents(log: PartitionLog, start: int | None = None, max_bytes: int = 1 << 20) -> list[Record]:
    """Return the records of all data batches from `start` on."""
    data = read_all(log, start, max_bytes)
    first = log.log_start_offset if start is None else start
    return [
        record
        for position, header in batches(data)
        if not header.is_control
        for record in records(data, position, header)
        if record.offset >= first
    ]


def values(log: PartitionLog, start: int | None = None) -> list[bytes | None]:
    return [record.value for record in contents(log, start)]


def _run_inline(steps: WithJobs[FoundOffset | None]) -> FoundOffset | None:
    """Return the result of `steps`, with all jobs done in this thread."""
    while True:
        try:
            next(steps)
        except StopIteration as end:
            result: FoundOffset | None = end.value
            return result
