"""A producer is forgotten after a day without appends, measured by the broker's clock across restarts."""

from random import Random

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    DAY_MS,
    FOLDER,
    a_batch,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    check_expiry,
    opened,
    put,
)
from tests.server.core.log.memory_disk import MemoryDisk

HOUR_MS = DAY_MS // 24
TIMESTAMPS = pytest.mark.parametrize("timestamp_ms", [0, -3 * DAY_MS, 60_000], ids=["now", "old", "future"])
STOPS = pytest.mark.parametrize("is_clean", [True, False], ids=["a shutdown", "a crash"])


def known(log: PartitionLog) -> list[int]:
    return sorted(entry.producer_id for entry in log.producers())


def restarted(log: PartitionLog, disk: MemoryDisk, ms: int, *, is_clean: bool = True) -> PartitionLog:
    if is_clean:
        log.close(at(ms))
    return opened(
        disk, clean=is_clean, recovery_point=log.recovery_point, log_start=log.log_start_offset, now=at(ms)
    )[0]


def restarted_with_snapshot_from(log: PartitionLog, disk: MemoryDisk, modified_ms: int) -> PartitionLog:
    log.close(at())
    disk.open(f"{FOLDER}/{log.log_end_offset:020}.snapshot").set_modified(at(modified_ms).wall_ms)
    return opened(disk, clean=True, recovery_point=log.log_end_offset, now=at(HOUR_MS))[0]


def delete_all_segments(log: PartitionLog, disk: MemoryDisk) -> None:
    if log.segments.active.size:
        log.roll(at())
    log.advance_log_start(log.log_end_offset)
    log.delete_before_log_start(at())
    disk.run_later()
    assert log.segments.first.base_offset == log.log_end_offset


@TIMESTAMPS
def test_an_inactive_producer_expires_after_one_day_of_broker_time(timestamp_ms: int) -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0, ms=timestamp_ms))
    check_expiry(log, 0)
    check_expiry(log, DAY_MS - 1)
    assert known(log) == [1]
    check_expiry(log, DAY_MS)
    assert known(log) == []
    put(log, an_idempotent_batch(b"b", sequence=9))


def test_a_producer_with_an_open_transaction_does_not_expire() -> None:
    log = a_log()
    put(log, a_transactional_batch(b"a", producer=1))
    check_expiry(log, 0)
    check_expiry(log, DAY_MS)
    assert known(log) == [1]


@TIMESTAMPS
@STOPS
def test_a_restart_keeps_a_producer_whose_segment_is_deleted(timestamp_ms: int, is_clean: bool) -> None:
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0, ms=timestamp_ms))
    delete_all_segments(log, disk)

    log = restarted(log, disk, 1_000, is_clean=is_clean)
    check_expiry(log, 2_000)

    assert put(log, an_idempotent_batch(b"a", sequence=0, ms=timestamp_ms)).duplicate


@TIMESTAMPS
def test_a_truncation_keeps_a_producer_whose_segment_is_deleted(timestamp_ms: int) -> None:
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0, ms=timestamp_ms))
    delete_all_segments(log, disk)
    put(log, a_batch(b"unreplicated"))

    log.truncate_to(Offset(1), at(1_000))
    check_expiry(log, 2_000)

    assert put(log, an_idempotent_batch(b"a", sequence=0, ms=timestamp_ms)).duplicate


def test_a_retry_is_recognized_right_after_an_outage_of_several_days() -> None:
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0))
    check_expiry(log, 0)
    log.close(at())

    log, _ = opened(disk, clean=True, recovery_point=1, now=at(3 * DAY_MS))

    assert put(log, an_idempotent_batch(b"a", sequence=0)).duplicate


@TIMESTAMPS
def test_producers_expire_on_a_broker_that_restarts_every_hour(timestamp_ms: int) -> None:
    log = a_log(disk := MemoryDisk())
    for hour in range(30):
        put(log, an_idempotent_batch(b"a", sequence=0, producer=hour, ms=timestamp_ms))
        check_expiry(log, hour * HOUR_MS)
        log = restarted(log, disk, hour * HOUR_MS)

    assert known(log) == list(range(6, 30))


def test_an_append_after_a_restart_starts_the_day_again() -> None:
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0))
    check_expiry(log, 0)
    log = restarted(log, disk, HOUR_MS)
    put(log, an_idempotent_batch(b"b", sequence=1))
    log = restarted(log, disk, HOUR_MS, is_clean=False)

    check_expiry(log, DAY_MS)

    assert known(log) == [1]


@pytest.mark.parametrize("timestamp_ms", [0, -3 * DAY_MS], ids=["now", "old"])
@pytest.mark.parametrize(("check_ms", "expected"), [(DAY_MS - 1, [1]), (DAY_MS, [])])
def test_a_producer_that_no_check_has_seen_is_idle_since_its_snapshot_was_written(
    timestamp_ms: int, check_ms: int, expected: list[int]
) -> None:
    """This also applies to all producers in a snapshot from Kafka or from Ottla 0.1.0."""
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0, ms=timestamp_ms))

    log = restarted_with_snapshot_from(log, disk, 0)
    check_expiry(log, check_ms)

    assert known(log) == expected


def test_a_snapshot_with_a_wrong_modification_time_keeps_a_producer_with_recent_timestamps() -> None:
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0))

    log = restarted_with_snapshot_from(log, disk, -3 * DAY_MS)
    check_expiry(log, HOUR_MS)

    assert known(log) == [1]


def test_a_producer_expires_a_day_after_a_clock_that_was_ahead_is_corrected() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0))
    check_expiry(log, 365 * DAY_MS)

    check_expiry(log, 0)
    assert known(log) == [1]
    check_expiry(log, DAY_MS)
    assert known(log) == []


def test_a_moved_log_does_not_adopt_entries_that_differ_only_in_their_idle_time() -> None:
    """Encoding all producers again would block the node."""
    original, copy = a_log(), a_log()
    for log in original, copy:
        put(log, an_idempotent_batch(b"a", sequence=0))
    check_expiry(original, 0)
    [before] = copy.producers()

    copy.adopt_producers(original)

    assert copy.producers() == [before]


def test_a_check_of_many_producers_pauses_and_keeps_one_that_appends_meanwhile() -> None:
    log = a_log()
    for producer in range(2_500):
        put(log, an_idempotent_batch(b"a", sequence=0, producer=producer))
    check_expiry(log, 0)

    steps = log.remove_expired_producers(at(DAY_MS), DAY_MS)
    next(steps)
    put(log, an_idempotent_batch(b"b", sequence=1, producer=2_499))

    assert len(list(steps)) == 1
    assert known(log) == [2_499]


@pytest.mark.parametrize("seed", range(40))
def test_a_retry_within_a_day_is_recognized_after_any_history(seed: int) -> None:
    random = Random(seed)
    log = a_log(disk := MemoryDisk())
    now_ms = 0
    sent: dict[int, tuple[int, int]] = {}  # each producer's last sequence, and when it was appended

    for _ in range(60):
        match random.choice(["append", "append", "wait", "check", "delete", "truncate", "restart"]):
            case "append":
                producer = random.randrange(4)
                sequence = sent[producer][0] + 1 if producer in sent else 0
                timestamp_ms = now_ms + random.choice([0, -3 * DAY_MS, 60_000])
                batch = an_idempotent_batch(b"x", sequence=sequence, producer=producer, ms=timestamp_ms)
                put(log, batch, at(now_ms))
                sent[producer] = sequence, now_ms
            case "wait":
                now_ms += random.choice([1, 11, 23]) * HOUR_MS
            case "check":
                check_expiry(log, now_ms)
            case "delete":
                delete_all_segments(log, disk)
            case "truncate":
                unreplicated = put(log, a_batch(b"x", ms=now_ms), at(now_ms))
                log.truncate_to(Offset(unreplicated.first_offset), at(now_ms))
            case "restart":
                log = restarted(log, disk, now_ms, is_clean=random.random() < 0.5)
        disk.run_later()

        for producer, (sequence, appended_ms) in sent.items():
            if now_ms - appended_ms < DAY_MS:
                retry = an_idempotent_batch(b"x", sequence=sequence, producer=producer)
                assert put(log, retry, at(now_ms)).duplicate
