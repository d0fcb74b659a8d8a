"""Tests for loading batches, snapshots and metadata transactions."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.abort_transaction_record import AbortTransactionRecord
from ottla.protocol.wire.messages.begin_transaction_record import BeginTransactionRecord
from ottla.protocol.wire.messages.end_transaction_record import EndTransactionRecord
from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.metadata.delta import between
from ottla.server.core.metadata.image import EMPTY, Provenance
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.metadata.record import ReplayError
from tests.server.core.metadata.differences import content, everything
from tests.server.core.metadata.histories import history, image_of

BEGIN, END, ABORT = BeginTransactionRecord(), EndTransactionRecord(), AbortTransactionRecord()


def topic(name: str) -> TopicRecord:
    return TopicRecord(name=name, topic_id=name.encode().ljust(16, b"."))


def loaded(*batches: list[Message]) -> MetadataLoader:
    loader, offset = MetadataLoader(), 0
    for batch in batches:
        loader.load_batch(batch, offset, epoch=3, timestamp_ms=77)
        offset += len(batch)
    return loader


def published(loader: MetadataLoader) -> tuple[list[str], int]:
    """Publish the next image. Return its topics and offset, after checking its delta."""
    before = loader.image
    delta = loader.publish()
    if delta is not None:
        assert everything(delta) == everything(between(before, loader.image))
    return [topic.name for topic in loader.image.topics.sorted_by_name()], loader.image.provenance.offset


def test_a_batch_is_published_with_the_offset_of_its_last_record() -> None:
    loader = loaded([topic("a"), topic("b")])
    delta = loader.publish()
    assert delta is not None
    assert [created.name for created in delta.created_topics()] == ["a", "b"]
    assert loader.image.provenance == Provenance(offset=1, epoch=3, timestamp_ms=77)
    assert loader.publish() is None


def test_a_record_that_changes_nothing_still_advances_the_offset() -> None:
    loader = loaded([NoOpRecord()])
    delta = loader.publish()
    assert delta is not None
    assert (delta.after.provenance.offset, content(delta.after) == content(EMPTY)) == (0, True)


def test_records_of_an_open_transaction_are_not_published() -> None:
    assert published(loaded([topic("a")], [BEGIN, topic("b")])) == (["a"], 0)
    assert published(loaded([topic("a"), BEGIN, topic("b")])) == (["a"], 0)


def test_ending_a_transaction_publishes_all_its_records() -> None:
    assert published(loaded([BEGIN, topic("a")], [topic("b"), END])) == (["a", "b"], 3)
    assert published(loaded([topic("a"), BEGIN, topic("b"), END, topic("c")])) == (["a", "b", "c"], 4)


def test_aborting_a_transaction_discards_its_records() -> None:
    assert published(loaded([topic("a"), BEGIN, topic("b"), ABORT], [topic("c")])) == (["a", "c"], 4)


def test_publishing_inside_a_transaction_loses_nothing() -> None:
    loader = loaded([topic("a"), BEGIN, topic("b")])
    assert published(loader) == (["a"], 0)
    loader.load_batch([topic("c"), END], 3, epoch=3, timestamp_ms=77)
    delta = loader.publish()
    assert delta is not None
    assert [created.name for created in delta.created_topics()] == ["b", "c"]


def test_changes_before_an_aborted_transaction_are_published_once() -> None:
    loader = loaded([topic("a"), BEGIN, topic("b")])
    loader.publish()
    loader.load_batch([ABORT, topic("c")], 3, epoch=3, timestamp_ms=77)
    delta = loader.publish()
    assert delta is not None
    assert [created.name for created in delta.created_topics()] == ["c"]


@pytest.mark.parametrize(
    ("batch", "rule"),
    [
        ([BEGIN, BEGIN], "BeginTransactionRecord: the transaction at 0 was never closed"),
        ([END], "EndTransactionRecord: there is no open transaction"),
        ([ABORT], "AbortTransactionRecord: there is no open transaction"),
        ([BEGIN, END, END], "EndTransactionRecord: there is no open transaction"),
    ],
)
def test_unmatched_transaction_records_stop_replay(batch: list[Message], rule: str) -> None:
    with pytest.raises(ReplayError, match=rule):
        loaded(batch)


def test_a_snapshot_replaces_the_image_and_its_delta_lists_the_deletions() -> None:
    loader = loaded([topic("a"), topic("b"), BEGIN])
    loader.publish()
    delta = loader.load_snapshot([topic("b"), topic("c")], Provenance(10, 4, 5))
    assert [gone.name for gone in delta.deleted_topics()] == ["a"]
    assert [created.name for created in delta.created_topics()] == ["c"]
    assert published(loader) == (["b", "c"], 10)


@given(st.integers(0, 10_000), st.lists(st.integers(1, 7), min_size=1, max_size=30), st.booleans())
def test_the_image_is_the_same_regardless_of_batch_sizes_and_when_it_is_published(
    seed: int, sizes: list[int], publish: bool
) -> None:
    records = history(seed, sum(sizes))
    loader, offset = MetadataLoader(), 0
    for size in sizes:
        loader.load_batch(records[offset : offset + size], offset, epoch=1, timestamp_ms=0)
        offset += size
        if publish:
            loader.publish()
    loader.publish()
    assert content(loader.image) == content(image_of(records))
    assert loader.image.provenance.offset == len(records) - 1
