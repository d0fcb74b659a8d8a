"""Tests for an idempotent producer's sequence numbers (KIP-98)."""

import pytest

from ottla.protocol.errors import ErrorCode
from tests.client.core.a_producer import T0, T1, T2, AProducer, Delivered, NotDelivered, header


def identified(epoch: int = 2, **settings: int) -> AProducer:
    producer = AProducer(idempotent=True, retry_backoff_ms=0, **settings)
    producer.core.set_producer_id(70, epoch)
    return producer


def test_no_batch_is_sent_without_a_producer_id() -> None:
    producer = AProducer(idempotent=True)
    assert not producer.core.needs_identity
    producer.append()
    assert producer.core.needs_identity
    assert producer.ready(flush=True) == []
    producer.core.set_producer_id(70, 2)
    assert not producer.core.needs_identity
    assert header(producer, producer.sent()).producer_id == 70


def test_sequence_numbers_count_records_per_partition() -> None:
    producer = identified()
    seen = []
    for partition, count in ((T0, 3), (T1, 1), (T0, 2), (T0, 1), (T1, 1)):
        for _ in range(count):
            producer.append(partition)
        send = producer.sent()
        seen.append((partition.partition, header(producer, send).base_sequence))
        producer.respond(send)
    assert seen == [(0, 0), (1, 0), (0, 3), (0, 5), (1, 1)]


def test_a_batch_keeps_its_sequence_number_across_retries() -> None:
    producer = identified()
    producer.append()
    first = producer.sent()
    producer.disconnect(first)
    second = producer.sent()
    assert header(producer, second).base_sequence == header(producer, first).base_sequence == 0
    producer.respond(second)
    producer.append()
    assert header(producer, producer.sent()).base_sequence == 1


def test_a_duplicate_counts_as_written() -> None:
    producer = identified()
    ticket = producer.append()
    assert producer.respond(producer.sent(), ErrorCode.DUPLICATE_SEQUENCE_NUMBER) == [
        Delivered(ticket, T0, -1)
    ]
    producer.append()
    assert header(producer, producer.sent()).base_sequence == 1


@pytest.mark.parametrize(
    "code",
    [
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        ErrorCode.UNKNOWN_PRODUCER_ID,
        ErrorCode.INVALID_PRODUCER_EPOCH,
    ],
)
def test_an_unknown_producer_error_bumps_the_epoch(code: ErrorCode) -> None:
    producer = identified()
    producer.append()
    producer.respond(producer.sent())
    producer.append()
    assert producer.respond(producer.sent(), code) == []
    again = header(producer, producer.sent())
    assert (again.producer_id, again.producer_epoch, again.base_sequence) == (70, 3, 0)


def test_a_failed_batch_bumps_the_epoch_so_that_brokers_reject_it_if_it_arrives_late() -> None:
    """Brokers reject the late batch once they have seen newer records with a higher epoch."""
    producer = identified(retries=1)
    producer.append()
    assert producer.disconnect(producer.sent()) == []
    (outcome,) = producer.disconnect(producer.sent())
    assert isinstance(outcome, NotDelivered)
    producer.append()
    newer = header(producer, producer.sent())
    assert (newer.producer_id, newer.producer_epoch, newer.base_sequence) == (70, 3, 0)


def test_a_producer_needs_a_new_id_when_its_epochs_are_exhausted() -> None:
    producer = identified(epoch=32_767, retries=1)
    producer.append()
    producer.respond(producer.sent(), ErrorCode.RECORD_LIST_TOO_LARGE)
    producer.append()
    assert producer.core.needs_identity


def test_a_batch_that_may_have_been_written_keeps_its_epoch() -> None:
    producer = identified()
    producer.append(T0)
    producer.disconnect(producer.sent())
    producer.append(T2)
    in_doubt, refused = producer.ready(flush=True)
    producer.disconnect(in_doubt)
    producer.respond(refused, ErrorCode.RECORD_LIST_TOO_LARGE)
    again = producer.sent()
    assert (header(producer, again).producer_epoch, header(producer, again).base_sequence) == (2, 0)
    producer.respond(again)
    producer.append(T0)
    assert header(producer, producer.sent()).producer_epoch == 3


def test_the_parts_of_a_split_batch_have_consecutive_sequence_numbers() -> None:
    producer = identified()
    for _ in range(3):
        producer.append()
    producer.respond(producer.sent(), ErrorCode.MESSAGE_TOO_LARGE)
    first = producer.sent()
    producer.respond(first)
    assert [header(producer, first).base_sequence, header(producer, producer.sent()).base_sequence] == [0, 1]
