"""Tests for sending records that a share group can't process to a dead-letter topic (KIP-1191)."""

from typing import Final

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Record
from ottla.server.core.shares.config import DeliverySettings
from ottla.server.core.shares.dead_letter_queue import DeadLetterTopic, Original, dead_letter_batches, refusal
from ottla.server.core.shares.log_batches import LogBatch
from ottla.server.core.shares.record_state import AcknowledgeType, RecordState, StateBatch
from ottla.server.core.shares.share_partition import (
    DELIVERED_TOO_OFTEN,
    REJECTED,
    Acknowledgement,
    DeadLetters,
    SharePartition,
)

SOURCE: Final = TopicPartition("orders", 3)
SETTINGS: Final = DeliverySettings(delivery_count_limit=2, has_dead_letter_queue=True)


def rejected(partition: SharePartition) -> list[DeadLetters]:
    """Deliver one record, reject it, and return what goes to the dead-letter queue."""
    partition.acquire("ann", [LogBatch(0, 0)], 0, max_records=1)
    write = partition.acknowledge("ann", [Acknowledgement(0, 0, [AcknowledgeType.REJECT])], 0)
    assert write is not None
    assert write.batches == [StateBatch(0, 0, RecordState.ARCHIVING, 1)]
    partition.finish_write(write.id, is_stored=True)
    return partition.start_dead_letter_copies()


def test_a_rejected_record_stays_in_the_window_until_it_is_copied() -> None:
    partition = SharePartition(0, [], SETTINGS)
    [letters] = rejected(partition)
    assert letters[1:] == (0, 0, 1, REJECTED)
    assert partition.start_offset == 0
    assert partition.start_dead_letter_copies() == []
    write = partition.finish_dead_letter_copy(letters.id)
    assert write is not None
    assert write.batches == [StateBatch(0, 0, RecordState.ARCHIVED, 1)]
    assert partition.start_offset == 1


def test_a_record_that_exceeds_the_delivery_limit_is_dead_lettered() -> None:
    partition = SharePartition(0, [], SETTINGS)
    for now_ms in (0, 30_000):
        partition.acquire("ann", [LogBatch(0, 0)], now_ms, max_records=1)
        assert partition.start_dead_letter_copies() == []
        partition.expire_locks(now_ms + 30_000)
    [letters] = partition.start_dead_letter_copies()
    assert letters[1:] == (0, 0, 2, DELIVERED_TOO_OFTEN)


def test_a_new_leader_resumes_unfinished_copies() -> None:
    stored = [
        StateBatch(0, 4, RecordState.ARCHIVING, 1),
        StateBatch(5, 5, RecordState.ARCHIVING, 2),
    ]
    copies = SharePartition(0, stored, SETTINGS).start_dead_letter_copies()
    assert [letters[1:] for letters in copies] == [(0, 4, 1, REJECTED), (5, 5, 2, DELIVERED_TOO_OFTEN)]


def test_headers_identify_the_original_record() -> None:
    letters, originals = DeadLetters(1, 7, 8, 2, REJECTED), {7: Original(b"key", b"value")}
    [[copied, missing]] = dead_letter_batches(letters, "g", SOURCE, originals, 1_000, 1_000)
    assert copied == Record(
        0,
        1_000,
        b"key",
        b"value",
        (
            ("__dlq.errors.topic", b"orders"),
            ("__dlq.errors.partition", b"3"),
            ("__dlq.errors.offset", b"7"),
            ("__dlq.errors.group", b"g"),
            ("__dlq.errors.delivery.count", b"2"),
            ("__dlq.errors.message", b"Offset rejected by client."),
        ),
    )
    assert (missing.key, missing.value) == (None, None)


def test_records_are_split_into_batches_that_fit_the_topic_limit() -> None:
    letters = DeadLetters(1, 0, 9, 1, REJECTED)
    originals = {0: Original(None, bytes(5_000)), 1: Original(None, bytes(500))}
    batches = list(dead_letter_batches(letters, "g", SOURCE, originals, 0, 1_000))
    assert sum(map(len, batches)) == 10
    assert len(batches) > 1
    assert batches[0][0].value is None


@pytest.mark.parametrize(
    ("topic", "reason"),
    [
        (DeadLetterTopic("dlq.g", exists=True, is_enabled=True), None),
        (DeadLetterTopic("", exists=False, is_enabled=False), "is empty"),
        (DeadLetterTopic("__g", exists=True, is_enabled=True), "cannot start with __"),
        (DeadLetterTopic("dlq.g", exists=True, is_enabled=False), "DLQ is not enabled"),
        (DeadLetterTopic("dlq.g", exists=False, is_enabled=False), "auto create is disabled"),
        (DeadLetterTopic("g", exists=True, is_enabled=True), "does not comply with the DLQ topic prefix"),
    ],
)
def test_only_an_eligible_topic_can_be_used_as_a_dead_letter_queue(
    topic: DeadLetterTopic, reason: str | None
) -> None:
    found = refusal("g", topic, "dlq.", creates_topics=False)
    assert found is None if reason is None else found is not None and reason in found
