"""Tests for producer batching, retries and delivery results."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.produce_response import ProduceResponse
from tests.client.core.a_producer import T0, T1, T2, AProducer, Delivered, NotDelivered
from tests.client.core.clusters import metadata


def test_a_batch_waits_for_the_linger_time() -> None:
    producer = AProducer(linger_ms=5)
    producer.append()
    assert producer.ready() == []
    assert producer.core.next_deadline(producer.now_ms) == producer.now_ms + 5
    producer.now_ms += 4
    producer.append()
    assert producer.ready() == []
    producer.now_ms += 1
    (send,) = producer.ready()
    assert [batch.count for batch in send.batches] == [2]


def test_a_full_batch_is_sent_immediately() -> None:
    producer = AProducer(linger_ms=1_000, batch_size=200)
    producer.append(value=bytes(100))
    assert producer.ready() == []
    producer.append(value=bytes(100))
    assert [batch.count for batch in producer.ready()[0].batches] == [1]


def test_a_record_larger_than_the_batch_size_has_its_own_batch() -> None:
    producer = AProducer(linger_ms=1_000, batch_size=200)
    producer.append(value=bytes(500))
    assert len(producer.ready()) == 1


def test_a_flush_sends_all_batches_immediately() -> None:
    producer = AProducer(linger_ms=1_000)
    producer.append()
    assert len(producer.ready(flush=True)) == 1


def test_one_request_contains_all_partitions_with_the_same_leader() -> None:
    producer = AProducer()
    for partition in (T0, T1, T2):
        producer.append(partition)
    sends = producer.ready(flush=True)
    assert {send.node: [batch.partition for batch in send.batches] for send in sends} == {
        1: [T0, T1],
        2: [T2],
    }


def test_a_partition_has_one_batch_in_flight() -> None:
    producer = AProducer(batch_size=100)
    first, second = producer.append(value=bytes(60)), producer.append(value=bytes(60))
    send = producer.sent()
    assert producer.ready(flush=True) == []
    assert producer.respond(send, base_offset=7) == [Delivered(first, T0, 7)]
    assert producer.respond(producer.sent(), base_offset=8) == [Delivered(second, T0, 8)]
    assert producer.core.is_idle


def test_each_record_in_a_batch_gets_its_own_offset() -> None:
    producer = AProducer()
    tickets = [producer.append() for _ in range(3)]
    outcomes = producer.respond(producer.sent(), base_offset=40)
    assert outcomes == [Delivered(ticket, T0, 40 + at) for at, ticket in enumerate(tickets)]


def test_the_offset_is_unknown_without_an_acknowledgement() -> None:
    producer = AProducer(acks=0)
    ticket = producer.append()
    assert producer.receive(producer.sent(), None) == [Delivered(ticket, T0, -1)]


def test_memory_is_released_when_a_batch_is_complete() -> None:
    producer = AProducer()
    producer.append()
    assert producer.core.buffered_bytes > 0
    producer.respond(producer.sent())
    assert producer.core.buffered_bytes == 0


@pytest.mark.parametrize("code", [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
def test_a_batch_is_sent_to_the_new_leader_after_a_metadata_refresh(code: ErrorCode) -> None:
    producer = AProducer(retry_backoff_ms=100)
    ticket = producer.append()
    assert producer.respond(producer.sent(), code) == []
    assert producer.core.topics_to_refresh == {"t"}
    producer.view.update(metadata({"t": [3, 1, 2]}, epoch=1))
    assert producer.ready(flush=True) == []
    producer.now_ms += 100
    send = producer.sent()
    assert send.node == 3
    assert producer.respond(send, base_offset=1) == [Delivered(ticket, T0, 1)]


def test_the_backoff_increases_with_each_attempt() -> None:
    producer = AProducer(retry_backoff_ms=100, retry_backoff_max_ms=300, linger_ms=0)
    producer.append()
    pauses = []
    for _ in range(4):
        producer.respond(producer.sent(), ErrorCode.NOT_ENOUGH_REPLICAS)
        due = producer.core.next_deadline(producer.now_ms)
        assert due is not None
        pauses.append(due - producer.now_ms)
        producer.now_ms = due
    assert pauses == [100, 200, 300, 300]


def test_a_batch_fails_after_the_configured_number_of_retries() -> None:
    producer = AProducer(retries=1, retry_backoff_ms=0)
    ticket = producer.append()
    assert producer.respond(producer.sent(), ErrorCode.NOT_ENOUGH_REPLICAS) == []
    outcome = producer.respond(producer.sent(), ErrorCode.NOT_ENOUGH_REPLICAS, message="too few")
    assert outcome == [NotDelivered(ticket, T0, ErrorCode.NOT_ENOUGH_REPLICAS, "too few")]


def test_a_non_retriable_error_fails_the_batch() -> None:
    producer = AProducer()
    tickets = [producer.append(), producer.append()]
    outcome = producer.respond(producer.sent(), ErrorCode.INVALID_RECORD, message="bad")
    assert outcome == [NotDelivered(ticket, T0, ErrorCode.INVALID_RECORD, "bad") for ticket in tickets]
    assert producer.core.is_idle


def test_a_batch_is_retried_after_a_disconnection() -> None:
    producer = AProducer(retry_backoff_ms=100)
    ticket = producer.append()
    assert producer.disconnect(producer.sent()) == []
    assert producer.core.topics_to_refresh == {"t"}
    producer.now_ms += 100
    assert producer.respond(producer.sent(), base_offset=5) == [Delivered(ticket, T0, 5)]


def test_a_batch_that_is_too_large_for_the_broker_is_split() -> None:
    producer = AProducer()
    tickets = [producer.append() for _ in range(3)]
    assert producer.respond(producer.sent(), ErrorCode.MESSAGE_TOO_LARGE) == []
    assert producer.respond(producer.sent(), base_offset=0) == [Delivered(tickets[0], T0, 0)]
    assert producer.respond(producer.sent(), base_offset=1) == [
        Delivered(tickets[1], T0, 1),
        Delivered(tickets[2], T0, 2),
    ]
    assert producer.core.buffered_bytes == 0


def test_a_single_record_that_is_too_large_fails() -> None:
    producer = AProducer()
    ticket = producer.append()
    (outcome,) = producer.respond(producer.sent(), ErrorCode.MESSAGE_TOO_LARGE)
    assert outcome == NotDelivered(ticket, T0, ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.MESSAGE_TOO_LARGE.text)


def test_records_expire_after_the_delivery_timeout() -> None:
    producer = AProducer(delivery_timeout_ms=500)
    ticket = producer.append()
    producer.now_ms += 499
    assert producer.expire() == []
    producer.now_ms += 1
    assert producer.expire() == [
        NotDelivered(
            ticket,
            T0,
            ErrorCode.REQUEST_TIMED_OUT,
            "Expiring 1 record(s) for t-0:500 ms has passed since batch creation",
        )
    ]


def test_records_expire_in_flight_and_a_late_response_is_ignored() -> None:
    producer = AProducer(delivery_timeout_ms=500)
    ticket = producer.append()
    send = producer.sent()
    producer.now_ms += 1_000
    assert [each.ticket for each in producer.expire()] == [ticket]
    following = producer.append()
    later = producer.sent()
    assert producer.respond(producer.core.without_expired(send), base_offset=3) == []
    assert producer.respond(producer.core.without_expired(later), base_offset=4) == [
        Delivered(following, T0, 4)
    ]


def test_a_partition_without_a_leader_needs_new_metadata() -> None:
    producer = AProducer(retry_backoff_ms=100)
    producer.view.update(metadata({"t": [-1, 1, 2]}, epoch=1))
    producer.append()
    assert producer.ready(flush=True) == []
    assert producer.core.topics_to_refresh == {"t"}
    producer.view.update(metadata({"t": [2, 1, 2]}, epoch=2))
    producer.now_ms += 100
    assert producer.sent().node == 2


def test_a_batch_missing_from_the_response_fails() -> None:
    producer = AProducer()
    ticket = producer.append()
    (outcome,) = producer.receive(producer.sent(), ProduceResponse())
    assert isinstance(outcome, NotDelivered)
    assert outcome.ticket == ticket


def test_a_response_is_accepted_even_if_its_topic_id_is_gone_from_the_metadata() -> None:
    producer = AProducer()
    ticket = producer.append()
    send = producer.sent()
    outdated = metadata({"t": []}, error=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    outdated.topics[0].topic_id = bytes(16)
    producer.view.update(outdated)
    assert producer.respond(send) == [Delivered(ticket, T0, 0)]


def test_a_batch_for_a_discarded_queue_is_appended_to_the_new_queue() -> None:
    producer = AProducer()
    forgotten = producer.core.queue(T0)
    producer.core.forget([forgotten])
    producer.append(T0)
    batch = producer.core.add_batch(forgotten, producer.now_ms)
    assert list(producer.core.queue(T0).batches)[1:] == [batch]
