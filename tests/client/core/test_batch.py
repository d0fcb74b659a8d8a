"""Tests for producer batches."""

from hypothesis import given
from hypothesis import strategies as st

from ottla.client.core.producer.batch import Batch, record_size
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.records import Record, records

T0 = TopicPartition("t", 0)
a_text = st.none() | st.binary(max_size=300)
a_record = st.builds(
    Record,
    offset=st.just(0),
    timestamp=st.integers(0, 2**40),
    key=a_text,
    value=a_text,
    headers=st.lists(st.tuples(st.text(max_size=20), a_text), max_size=3).map(tuple),
)


def a_batch(content: list[Record]) -> Batch:
    """Create a batch in which each record has its number as ticket."""
    batch = Batch(T0, created_ms=7, size_max=10_000)
    for number, record in enumerate(content):
        size = record_size(record.key, record.value, record.headers)
        batch.append(record.timestamp, record.key, record.value, record.headers, size)
        batch.tickets.append((number, number))
    return batch


def encoded(batch: Batch) -> bytearray:
    batch.compress(Codec.NONE, None)
    return batch.encode(Codec.NONE)


def content_of(batch: Batch) -> list[Record]:
    data = encoded(batch)
    ((at, header),) = batches(data)
    assert header.producer_id == -1
    return [record._replace(offset=0) for record in records(data, at, header)]


@given(st.lists(a_record, min_size=1, max_size=20))
def test_the_batch_size_is_an_upper_bound_on_the_encoded_size(content: list[Record]) -> None:
    batch = a_batch(content)
    assert len(encoded(batch)) <= batch.size


@given(st.lists(a_record, min_size=1, max_size=20))
def test_an_encoded_batch_contains_all_records(content: list[Record]) -> None:
    assert content_of(a_batch(content)) == content


@given(st.lists(a_record, min_size=2, max_size=20))
def test_a_split_batch_keeps_all_records_and_tickets(content: list[Record]) -> None:
    first, second = a_batch(content).split()
    assert content_of(first) + content_of(second) == content
    assert [ticket for _, ticket in first.tickets + second.tickets] == list(range(len(content)))
    assert [index for index, _ in second.tickets] == list(range(second.count))
    assert (first.created_ms, second.created_ms) == (7, 7)
    assert first.count
    assert second.count
