"""Tests that a share consumer acknowledges offset gaps of any size."""

from itertools import pairwise
from random import Random

import pytest

from ottla.client.core.consumer.share_session import Acknowledgement, ShareSession
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.share_fetch_response import AcquiredRecords, PartitionData
from tests.system.differential.batches import batch, corrupt, patched

FAR = 5_000_000_000
PARTITION = TopicIdPartition(Uuid(b"\x01" * 16), 0)
GAP, ACCEPT = Acknowledgement.GAP, Acknowledgement.ACCEPT


def a_session() -> ShareSession:
    session = ShareSession(ShareConsumerSettings(group_id="g"), "m")
    session.succeeded()
    return session


def receive(session: ShareSession, records: bytes, *spans: tuple[int, int, int]) -> list[tuple[int, object]]:
    """Return the offset and the delivery count of each record for the application."""
    acquired = [
        AcquiredRecords(first_offset=first, last_offset=last, delivery_count=count)
        for first, last, count in spans
    ]
    data = PartitionData(records=records, acquired_records=acquired)
    return [
        (record.offset, record.delivery_count)
        for record, _ in session.acquired(TopicPartition("t", 0), PARTITION, data)
    ]


def acknowledged(session: ShareSession) -> list[tuple[int, ...]]:
    request = session.acknowledge_request()
    assert request is not None
    batches = request.topics[0].partitions[0].acknowledgement_batches
    return [(each.first_offset, each.last_offset, *each.acknowledge_types) for each in batches]


def test_a_gap_of_any_size_needs_one_acknowledgement() -> None:
    session = a_session()
    records = batch("a", "b") + patched(batch("c"), base_offset=FAR)
    assert receive(session, records, (1, 5, 2), (6, FAR + 9, 1)) == [(1, 2), (FAR, 1)]
    assert session.has_acknowledgements
    session.acknowledge(PARTITION, FAR, ACCEPT)
    assert acknowledged(session) == [
        (2, 5, GAP),
        (6, FAR - 1, GAP),
        (FAR, FAR, ACCEPT),
        (FAR + 1, FAR + 9, GAP),
    ]
    assert not session.has_acknowledgements


def test_a_corrupt_batch_is_not_a_gap() -> None:
    session = a_session()
    damaged = corrupt(patched(batch("a"), base_offset=2, last_offset_delta=2**30))
    assert receive(session, damaged, (0, 5, 1), (6, FAR, 2)) == []
    assert acknowledged(session) == [(0, 1, GAP), (2**30 + 3, FAR, GAP)]


def test_an_acknowledged_offset_is_not_also_reported_as_a_gap() -> None:
    session = a_session()
    receive(session, b"", (0, 9, 2))
    session.acknowledge(PARTITION, 4, ACCEPT)
    assert acknowledged(session) == [(0, 3, GAP), (4, 4, ACCEPT), (5, 9, GAP)]


@pytest.mark.parametrize("seed", range(20))
def test_each_acquired_offset_is_either_delivered_with_its_count_or_a_gap(seed: int) -> None:
    dice, session = Random(seed), a_session()
    records, stored = b"", []
    for base in range(0, 60, 10):
        deltas = sorted(dice.sample(range(10), dice.choice([1, 4, 10])))
        compacted = build_batch([Record(base + delta, 0, None, b"x", ()) for delta in deltas])
        records += compacted
        stored += [base + delta for delta in deltas]

    bounds = sorted(dice.sample(range(70), 12))
    spans = [(first, end - 1, dice.randint(1, 5)) for first, end in pairwise(bounds) if dice.random() < 0.8]
    counts = {offset: count for first, last, count in spans for offset in range(first, last + 1)}

    assert receive(session, records, *spans) == [(at, counts[at]) for at in stored if at in counts]
    gaps = [offset for first, last, _ in acknowledged(session) for offset in range(first, last + 1)]
    assert gaps == sorted(counts.keys() - stored)
