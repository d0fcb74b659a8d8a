"""The order in which a task processes the records of several partitions."""

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.waiting_records import WaitingRecords

PATIENTS, PULSES = TopicPartition("patients", 0), TopicPartition("pulses", 0)


def records(partition: TopicPartition, *timestamps: int) -> list[RawRecord]:
    return [ConsumerRecord(*partition, offset, time, None, None) for offset, time in enumerate(timestamps)]


def waiting(patients: list[RawRecord], pulses: list[RawRecord]) -> WaitingRecords:
    found = WaitingRecords([PULSES, PATIENTS])
    found.add(PATIENTS, patients)
    found.add(PULSES, pulses)
    return found


def test_the_oldest_record_is_next() -> None:
    both = waiting(records(PATIENTS, 2, 5), records(PULSES, 1, 3, 4))
    taken, offsets = both.take_ready(lambda _: True)
    assert [record.timestamp for record in taken] == [1, 2, 3, 4, 5]
    assert offsets == {PATIENTS: 2, PULSES: 3}
    assert not both


def test_records_wait_for_a_partition_that_has_more() -> None:
    both = waiting([], records(PULSES, 1, 3))
    assert both.take_ready(lambda partition: partition == PULSES) == ([], {})
    both.add(PATIENTS, records(PATIENTS, 0, 2))
    taken, offsets = both.take_ready(lambda partition: partition == PULSES)
    assert [record.timestamp for record in taken] == [0, 1, 2]
    assert offsets == {PATIENTS: 2, PULSES: 1}
    assert both.count(PULSES) == 1


def test_records_do_not_wait_for_a_partition_without_more_records() -> None:
    taken, _ = waiting([], records(PULSES, 1, 3)).take_ready(lambda partition: partition == PATIENTS)
    assert len(taken) == 2
