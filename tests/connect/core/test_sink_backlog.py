"""Tests for the order in which a sink receives records while some of them fail."""

from collections import Counter
from random import Random

import pytest

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.failure_policy import NOT_FAILED, outage_decision
from ottla.connect import Retry
from ottla.connect.core.sink_backlog import BacklogSettings, SinkBacklog
from ottla.protocol.ids import TopicPartition


def backlog_of(keys: list[int], *, keeps_order: bool = False, partitions: int = 1) -> SinkBacklog:
    """Return a backlog that has records with these keys in each partition."""
    backlog = SinkBacklog(BacklogSettings(keeps_order, 20, 20, delay_ms_max=60_000, stall_timeout_ms=60_000))
    for partition in range(partitions):
        backlog.add(
            [ConsumerRecord("a", partition, offset, 0, b"%d" % key, b"") for offset, key in enumerate(keys)]
        )
    return backlog


def fail(backlog: SinkBacklog, batch: list[RawRecord], now_s: float) -> None:
    if len(batch) > 1:
        backlog.split(batch, Retry(), now_s, is_outage=True)
    else:
        failure = backlog.failure_of(batch[0])
        backlog.delay(batch[0], Retry(), outage_decision(failure.decision if failure else NOT_FAILED), now_s)


@pytest.mark.parametrize("keeps_order", [False, True])
@pytest.mark.parametrize("seed", range(5))
def test_all_records_are_written_in_order_except_those_behind_a_blocked_record(
    seed: int, keeps_order: bool
) -> None:
    random = Random(seed)
    keys = [random.randrange(5) for _ in range(60)]
    bad = random.randrange(60)
    backlog = backlog_of(keys, keeps_order=keeps_order, partitions=2)
    written: list[RawRecord] = []
    attempts = Counter[tuple[str, int, int]]()
    positions: dict[TopicPartition, int] = {}
    now_s = 0.0
    while (now_s := max(now_s, backlog.next_due_s)) < 600:
        batch = backlog.take(now_s)
        attempts.update(record[:3] for record in batch if len(batch) > 1)
        if random.random() < 0.2 or ("a", 0, bad) in [record[:3] for record in batch]:
            fail(backlog, batch, now_s)
        else:
            written += batch
            positions |= backlog.finish(batch, now_s)
    held = [offset for offset in range(bad, 60) if keeps_order or keys[offset] == keys[bad]]
    assert (len(written), len(backlog)) == (120 - len(held), len(held))
    assert (positions.get(TopicPartition("a", 0), 0), positions[TopicPartition("a", 1)]) == (bad, 60)
    assert max(attempts.values()) == 1, "a record is in at most one batch that can fail halfway"
    by_order = sorted(written, key=lambda record: (record.partition, keeps_order or record.key))
    assert by_order == sorted(by_order, key=lambda r: (r.partition, keeps_order or r.key, r.offset))
    assert [record.offset for record in backlog.watch.waiting_records(600_000, 0)] == [bad]


def test_the_call_rate_during_an_outage_does_not_grow_with_the_number_of_keys() -> None:
    backlog = backlog_of(list(range(1_000)))
    calls = 0
    now_s = 0.0
    while (now_s := max(now_s, backlog.next_due_s)) < 60:
        fail(backlog, backlog.take(now_s), now_s)
        calls += 1
    assert calls < 20


def test_a_postponed_record_is_redelivered_with_all_later_records_in_its_partition() -> None:
    backlog = backlog_of([0] * 50)
    backlog.postpone(backlog.take(0), Retry(), 0)
    assert len(backlog.take(backlog.next_due_s)) == 50


def test_a_hanging_record_takes_up_only_half_of_the_sink_time() -> None:
    backlog = backlog_of([0])
    hanging_s = 0
    now_s = 0.0
    while (now_s := max(now_s, backlog.next_due_s)) < 3_600:
        batch = backlog.take(now_s)
        now_s += 30
        hanging_s += 30
        fail(backlog, batch, now_s)
    assert 1_700 < hanging_s < 1_900
