"""Tests for the order in which a backlog forms jobs. tests/sim/processing has whole consumer groups."""

from operator import attrgetter

from ottla.client import ConsumerRecord, TopicPartition
from ottla.client.core.backlog import Backlog, Job
from ottla.client.core.failure_policy import Action, Decision

_RETRY = Decision(Action.RETRY, 1_000, 1)


def backlog_of(batch_size: int | None) -> Backlog:
    return Backlog(attrgetter("partition", "key"), concurrency=1, records_max=100, batch_size=batch_size)


def add(backlog: Backlog, names: str, partition: int = 0) -> None:
    """Add records with names such as a1, which has the key a and the offset 1."""
    records = [
        ConsumerRecord("t", partition, int(name[1:]), 0, name[0].encode(), None, ()) for name in names.split()
    ]
    assert backlog.add(records, now_s=0) == len(records)


def start(backlog: Backlog, now_s: float = 0) -> Job:
    job = backlog.start_next(now_s)
    assert job is not None
    return job


def drain(backlog: Backlog, now_s: float = 0) -> list[str]:
    """Finish every job that can start, and return the names of each job's records."""
    names = []
    while job := backlog.start_next(now_s):
        names.append(" ".join(f"{(record.key or b'').decode()}{record.offset}" for record in job.records))
        backlog.remove(job)
    return names


def test_a_delayed_record_blocks_only_its_own_key() -> None:
    backlog = backlog_of(batch_size=None)
    add(backlog, "a1")
    job = start(backlog)
    job.decision = _RETRY
    backlog.delay_after_failure(job, now_s=0)

    add(backlog, "a2 a3 b4")
    assert drain(backlog) == ["b4"]
    assert drain(backlog, now_s=1) == ["a1", "a2", "a3"]
    assert not backlog


def test_the_records_of_a_failed_batch_run_alone_and_in_order() -> None:
    backlog = backlog_of(batch_size=4)
    add(backlog, "a1 b2 a3 c4")
    backlog.requeue(start(backlog), has_failed=True)
    assert drain(backlog) == ["a1", "b2", "a3", "c4"]


def test_a_batch_is_split_around_an_isolated_record() -> None:
    backlog = backlog_of(batch_size=5)
    add(backlog, "a1 b2 a3 b4 a5")
    batch = start(backlog)
    backlog.isolate(batch, [batch.records[2]])
    backlog.requeue(batch, has_failed=False)
    assert drain(backlog) == ["a1 b2", "a3", "b4 a5"]


def test_a_pause_keeps_its_partition_in_order_and_does_not_block_other_partitions() -> None:
    backlog = backlog_of(batch_size=3)
    add(backlog, "a1 b2")
    add(backlog, "x1", partition=1)
    backlog.pause(start(backlog), [TopicPartition("t", 0)])

    add(backlog, "c3")
    assert drain(backlog) == ["x1"]
    assert len(list(backlog)) == 3

    backlog.resume()
    assert drain(backlog) == ["a1 b2 c3"]
