"""Tests for the order in which a backlog starts records. tests/sim/processing has whole consumer groups."""

from ottla.client import ConsumerRecord
from ottla.client.core.backlog import Backlog, PendingRecord
from ottla.client.core.failure_policy import Action, Decision

_RETRY = Decision(Action.RETRY, 1_000, 1)


def backlog_of(batch_size: int | None) -> Backlog:
    return Backlog(concurrency=1, records_max=100, batch_size=batch_size)


def add(backlog: Backlog, names: str, partition: int = 0) -> None:
    """Add records with names such as a1, which has the key a and the offset 1."""
    for name in names.split():
        key = name[0].encode()
        backlog.add(ConsumerRecord("t", partition, int(name[1:]), 0, key, None, ()), key, now_s=0)


def start(backlog: Backlog) -> PendingRecord:
    pending = backlog.start_next(now_s=0)
    assert pending is not None
    return pending


def drain(backlog: Backlog, now_s: float = 0) -> list[str]:
    """Finish every batch that can start, and return the names of each batch's records."""
    names = []
    while first := backlog.start_next(now_s):
        records = [pending.record for pending in backlog.fill_batch(first, lambda _: True)]
        names.append(" ".join(f"{(record.key or b'').decode()}{record.offset}" for record in records))
        backlog.remove(first)
    return names


def test_a_delayed_record_blocks_only_its_own_key() -> None:
    backlog = backlog_of(batch_size=None)
    add(backlog, "a1 a2 a3 b4")
    failed = start(backlog)
    failed.decision = _RETRY
    backlog.delay_after_failure(failed, now_s=0)

    assert drain(backlog) == ["b4"]
    assert drain(backlog, now_s=1) == ["a1", "a2", "a3"]
    assert not backlog


def test_the_records_of_a_failed_batch_run_alone_and_in_order() -> None:
    backlog = backlog_of(batch_size=4)
    add(backlog, "a1 b2 a3 c4")
    first = start(backlog)
    backlog.fill_batch(first, lambda _: True)
    backlog.requeue(first, has_failed=True)
    assert drain(backlog) == ["a1", "b2", "a3", "c4"]


def test_a_pause_keeps_its_partition_in_order_and_does_not_block_other_partitions() -> None:
    backlog = backlog_of(batch_size=3)
    add(backlog, "a1 b2")
    backlog.pause(start(backlog))

    add(backlog, "x1", partition=1)
    add(backlog, "c3")
    assert drain(backlog) == ["x1"]

    backlog.resume()
    assert drain(backlog) == ["a1 b2 c3"]
