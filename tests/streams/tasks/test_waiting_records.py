"""Tests for the order in which a task processes records from several partitions."""

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.lanes import Lanes
from ottla.streams.tasks.waiting_records import WaitingRecords

PATIENTS, PULSES = TopicPartition("patients", 0), TopicPartition("pulses", 0)


def records(partition: TopicPartition, *timestamps: int) -> list[RawRecord]:
    return [ConsumerRecord(*partition, offset, time, None, None) for offset, time in enumerate(timestamps)]


def waiting(patients: list[RawRecord], pulses: list[RawRecord]) -> WaitingRecords:
    found = WaitingRecords({PULSES: Lanes(), PATIENTS: Lanes()})
    found.lanes[PATIENTS].add(patients, len(patients))
    found.lanes[PULSES].add(pulses, len(pulses))
    return found


def test_the_oldest_record_is_processed_first() -> None:
    both = waiting(records(PATIENTS, 2, 5), records(PULSES, 1, 3, 4))
    taken = both.ready(lambda _: True, 10)
    assert [record.timestamp for record in taken] == [1, 2, 3, 4, 5]
    assert both.remove(taken) == {PATIENTS: 2, PULSES: 3}
    assert not both


def test_records_wait_for_a_partition_with_unfetched_records() -> None:
    both = waiting([], records(PULSES, 1, 3))
    assert both.ready(lambda partition: partition == PULSES, 10) == []
    both.lanes[PATIENTS].add(records(PATIENTS, 0, 2), 2)
    taken = both.ready(lambda partition: partition == PULSES, 10)
    assert [record.timestamp for record in taken] == [0, 1, 2]
    assert both.remove(taken) == {PATIENTS: 2, PULSES: 1}
    assert both.lanes[PULSES].count == 1


def test_records_do_not_wait_for_a_drained_partition() -> None:
    taken = waiting([], records(PULSES, 1, 3)).ready(lambda partition: partition == PATIENTS, 10)
    assert len(taken) == 2
