"""Tests that appending a run of batches in one write is equivalent to appending them one by one."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.protocol.records.buffer import Buffer
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    a_batch,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    opened,
    put,
)
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile

HOUR_MS = 60 * 60 * 1000


def put_run(log: PartitionLog, *batches: bytearray, ms: int = 0) -> list[int]:
    return log.append_run([memoryview(batch) for batch in batches], leader_epoch=LeaderEpoch(3), now=at(ms))


def a_damaged_batch() -> bytearray:
    batch = a_batch(b"damaged")
    batch[-1] ^= 1
    return batch


@given(
    sizes=st.lists(st.integers(0, 300), min_size=1, max_size=12),
    idempotent=st.booleans(),
    interval=st.sampled_from([1, 150, 4096]),
)
def test_a_run_appends_the_same_bytes_as_single_appends(
    sizes: list[int], idempotent: bool, interval: int
) -> None:
    def sent() -> list[bytearray]:
        if idempotent:
            return [an_idempotent_batch(bytes(size), sequence=n) for n, size in enumerate(sizes)]
        return [a_batch(bytes(size), b"x") for size in sizes]

    ours, theirs = MemoryDisk(), MemoryDisk()
    at_once = a_log(ours, index_interval_bytes=interval)
    alone = a_log(theirs, index_interval_bytes=interval)
    put(at_once, a_batch(b"before"), epoch=3)
    put(alone, a_batch(b"before"), epoch=3)

    assert put_run(at_once, *sent()) == [put(alone, batch, epoch=3).first_offset for batch in sent()]
    at_once.close(at())
    alone.close(at())
    assert ours.files == theirs.files
    assert at_once.log_end_offset == alone.log_end_offset


@pytest.mark.parametrize(
    "unusual",
    [
        pytest.param(a_damaged_batch(), id="damaged"),
        pytest.param(a_batch(b"future", ms=10**9), id="with an invalid record"),
        pytest.param(an_idempotent_batch(b"gap", sequence=5), id="out of sequence"),
        pytest.param(an_idempotent_batch(b"first", sequence=0), id="a repeat of one in the run"),
        pytest.param(a_batch(bytes(2_000)), id="too large"),
    ],
)
def test_a_run_ends_before_a_batch_that_needs_special_handling(unusual: bytearray) -> None:
    log, before = a_log(max_message_bytes=1_000), bytes(unusual)
    put(log, a_batch(b"before"))
    firsts = put_run(log, an_idempotent_batch(b"first", sequence=0), unusual, a_batch(b"never"))

    assert firsts == [1]
    assert log.log_end_offset == 2
    assert unusual == before
    assert [producer.last_sequence for producer in log.producers()] == [0]


def test_a_run_ends_before_a_duplicate_batch() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0))
    put(log, an_idempotent_batch(b"b", sequence=1))

    assert put_run(log, an_idempotent_batch(b"a", sequence=0)) == []
    assert put(log, an_idempotent_batch(b"a", sequence=0)).duplicate


@pytest.mark.parametrize(
    ("config", "apart_ms"), [({"segment_bytes": 300}, 0), ({"segment_ms": HOUR_MS}, HOUR_MS // 2 + 1)]
)
def test_a_run_ends_at_a_segment_boundary(config: dict[str, Any], apart_ms: int) -> None:
    log = a_log(**config)
    put(log, a_batch(b"first"))
    taken = put_run(log, *[a_batch(bytes(50), ms=apart_ms * n) for n in range(1, 4)], ms=2 * HOUR_MS)

    assert taken == [1]
    assert len(log.segments) == 1


def test_a_run_ends_when_the_index_is_full() -> None:
    log = a_log(segment_index_bytes=60, index_interval_bytes=0)
    put(log, a_batch(b"before"))
    offsets = put_run(log, *(a_batch(b"x") for _ in range(20)))

    assert len(offsets) < 20
    assert len(log.segments.active.index) <= log.segments.active.index.max_entries


def test_a_run_ends_when_the_active_index_fills_up_after_a_truncation() -> None:
    disk = MemoryDisk()
    config: dict[str, Any] = {"segment_index_bytes": 60, "index_interval_bytes": 0}
    log = a_log(disk, **config)
    while len(log.segments) == 1:
        put(log, a_batch(b"x"))
    log.close(at())
    again, _ = opened(disk, clean=True, recovery_point=log.log_end_offset, **config)
    again.truncate_to(Offset(3), at())
    room = again.segments.active.time_index.room

    assert len(put_run(again, *(a_batch(b"x") for _ in range(20)))) == room


def test_the_first_batch_in_a_segment_is_appended_on_its_own() -> None:
    log = a_log(segment_ms=HOUR_MS)

    assert put_run(log, a_batch(b"a"), a_batch(b"b", ms=2 * HOUR_MS), ms=2 * HOUR_MS) == [0]


def test_a_run_can_contain_batches_from_an_open_transaction() -> None:
    log = a_log()
    put(log, a_batch(b"before"))
    put_run(log, *[a_transactional_batch(b"x", producer=4, sequence=n) for n in range(3)])

    assert log.last_stable_offset(log.log_end_offset) == 1


class FullFile(MemoryFile):
    """A file on a full disk."""

    def write(self, position: int, data: Buffer) -> None:
        raise OSError("no space left")


class FullDisk(MemoryDisk):
    """Creates files, and no more."""

    def file(self, path: str) -> MemoryFile:
        return FullFile(self, path)


def test_nothing_is_appended_if_the_disk_fails() -> None:
    log = a_log(FullDisk())
    with pytest.raises(OSError, match="no space left"):
        put_run(log, an_idempotent_batch(b"a", sequence=0), an_idempotent_batch(b"b", sequence=1))

    assert log.log_end_offset == log.size == 0
    assert not list(log.producers())


def test_a_run_appends_nothing_after_a_disk_failure() -> None:
    log = a_log()
    log.fail(OSError("no space left"))

    assert put_run(log, a_batch(b"a")) == []


def test_batches_that_need_the_log_append_time_are_left_for_single_appends() -> None:
    log = a_log(message_timestamp_type=LOG_APPEND_TIME)
    assert put_run(log, a_batch(b"a"), a_batch(b"b")) == []
    assert log.log_end_offset == 0
