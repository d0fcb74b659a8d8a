"""Tests that decoding a fetch starts at the position and skips control batches and aborted transactions."""

import weakref

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import ControlType, control_key
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.fetch_response import AbortedTransaction, PartitionData

T0 = TopicPartition("t", 0)
ONE, TWO = 1001, 1002


def a_batch(base: int, *values: bytes, producer: int = -1, transactional: bool = False) -> bytes:
    content = [Record(base + at, 5, b"k", value, ()) for at, value in enumerate(values)]
    return bytes(
        build_batch(
            content,
            base_offset=base,
            producer_id=producer,
            producer_epoch=0 if producer >= 0 else -1,
            base_sequence=0 if producer >= 0 else -1,
            transactional=transactional,
            leader_epoch=3,
        )
    )


def a_marker(offset: int, producer: int, kind: ControlType) -> bytes:
    record = Record(offset, 5, control_key(kind), bytes(6), ())
    return bytes(
        build_batch(
            [record],
            base_offset=offset,
            producer_id=producer,
            producer_epoch=0,
            transactional=True,
            control=True,
        )
    )


def fetched(
    *data: bytes,
    position: int = 0,
    aborted: dict[int, int] | None = None,
    read_committed: bool = True,
) -> FetchedPartition:
    """Create fetched data. `aborted` has the producer id of each aborted transaction, by first offset."""
    transactions = [
        AbortedTransaction(producer_id=producer, first_offset=first)
        for first, producer in (aborted or {}).items()
    ]
    response = PartitionData(records=b"".join(data), aborted_transactions=transactions)
    return FetchedPartition(T0, response, position, read_committed=read_committed, check_crcs=True)


def all_records(of: FetchedPartition) -> list[RawRecord]:
    return [record for some in iter(of.next_records, []) for record in some]


def values(of: FetchedPartition) -> list[bytes | None]:
    return [record.value for record in all_records(of)]


def test_records_carry_their_partition_and_offset() -> None:
    (record,) = all_records(fetched(a_batch(7, b"v")))
    assert (record.topic, record.partition, record.offset) == (*T0, 7)
    assert (record.timestamp, record.leader_epoch) == (5, 3)
    assert (record.key, record.value) == (b"k", b"v")


@given(st.integers(0, 6), st.integers(0, 12))
def test_records_before_the_position_are_skipped(split: int, position: int) -> None:
    everything = [str(at).encode() for at in range(10)]
    found = fetched(
        *(
            a_batch(base, *part)
            for base, part in ((0, everything[:split]), (split, everything[split:]))
            if part
        ),
        position=position,
    )
    assert values(found) == everything[position:]
    assert found.position == max(10, position)


def test_the_position_advances_after_each_merged_run_of_small_batches() -> None:
    found = fetched(*(a_batch(offset, b"a") for offset in range(200)), a_batch(205, b"b", b"c"))
    seen = [(len(found.next_records()), found.position, found.is_decoded) for _ in range(2)]
    assert seen == [(200, 200, False), (2, 207, True)]


@pytest.mark.parametrize(
    ("batches", "lengths"),
    [([[b"x" * 20_000]] * 7, [3, 3, 1]), ([[b"x"], [b"x"] * 600, [b"x"]], [1, 500, 101])],
    ids=["bytes", "records"],
)
def test_batches_are_merged_only_up_to_a_limit(batches: list[list[bytes]], lengths: list[int]) -> None:
    found = fetched(*(a_batch(1000 * number, *batch) for number, batch in enumerate(batches)))
    assert list(map(len, iter(found.next_records, []))) == lengths


def test_small_transactions_are_merged_across_their_markers() -> None:
    data = []
    for offset in range(0, 6, 2):
        data += [a_batch(offset, b"a", producer=ONE, transactional=True)]
        data += [a_marker(offset + 1, ONE, ControlType.COMMIT)]
    found = fetched(*data)

    seen = [(len(found.next_records()), found.position, found.is_decoded) for _ in range(2)]

    assert seen == [(3, 5, False), (0, 6, True)]


@pytest.mark.parametrize("damaged", [1, 100, 199, 200])
def test_a_bit_flip_that_lowers_an_offset_does_not_skip_other_records(damaged: int) -> None:
    offsets = [offset ^ 1024 if offset == 1024 + damaged else offset for offset in range(1024, 1424)]
    found = fetched(*(a_batch(offset, b"a") for offset in offsets), position=1024)

    assert [record.offset for record in all_records(found)] == [
        offset for offset in offsets if offset >= 1024
    ]


def test_the_records_before_a_corrupt_batch_are_returned_before_the_error() -> None:
    corrupt = bytearray(a_batch(2, b"c"))
    corrupt[-1] ^= 1
    found = fetched(a_batch(0, b"a"), a_marker(1, ONE, ControlType.COMMIT), bytes(corrupt))

    assert [record.value for record in found.next_records()] == [b"a"]
    with pytest.raises(CorruptBatch):
        found.next_records()
    assert found.position == 2


@pytest.mark.parametrize("calls", [0, 1, 2, 3])
def test_fetched_data_is_freed_without_a_garbage_collection(calls: int) -> None:
    found = fetched(a_batch(0, b"a"), a_batch(1, b"b"))
    for _ in range(calls):
        found.next_records()
    reference = weakref.ref(found)
    del found
    assert reference() is None


def test_an_incomplete_batch_is_left_for_the_next_fetch() -> None:
    found = fetched(a_batch(0, b"a"), a_batch(1, b"b")[:-1])
    assert values(found) == [b"a"]
    assert found.position == 1


def test_control_batches_are_skipped_and_advance_the_position() -> None:
    found = fetched(
        a_batch(0, b"a", producer=ONE, transactional=True),
        a_marker(1, ONE, ControlType.COMMIT),
        read_committed=False,
    )
    assert values(found) == [b"a"]
    assert found.position == 2


def test_records_of_an_aborted_transaction_are_skipped_until_its_marker() -> None:
    found = fetched(
        a_batch(0, b"no", producer=ONE, transactional=True),
        a_batch(1, b"plain"),
        a_batch(2, b"yes", producer=TWO, transactional=True),
        a_batch(3, b"no", producer=ONE, transactional=True),
        a_marker(4, ONE, ControlType.ABORT),
        a_batch(5, b"again", producer=ONE, transactional=True),
        a_marker(6, ONE, ControlType.COMMIT),
        aborted={0: ONE},
    )
    assert values(found) == [b"plain", b"yes", b"again"]
    assert found.position == 7


def test_read_uncommitted_returns_aborted_records() -> None:
    found = fetched(
        a_batch(0, b"no", producer=ONE, transactional=True),
        a_marker(1, ONE, ControlType.ABORT),
        aborted={0: ONE},
        read_committed=False,
    )
    assert values(found) == [b"no"]


def test_several_aborted_transactions_of_one_producer_are_skipped() -> None:
    found = fetched(
        a_batch(0, b"no", producer=ONE, transactional=True),
        a_marker(1, ONE, ControlType.ABORT),
        a_batch(2, b"yes", producer=ONE, transactional=True),
        a_marker(3, ONE, ControlType.COMMIT),
        a_batch(4, b"no", producer=ONE, transactional=True),
        a_marker(5, ONE, ControlType.ABORT),
        aborted={4: ONE, 0: ONE},
    )
    assert values(found) == [b"yes"]


def test_an_aborted_transaction_that_started_before_the_fetch_offset_is_skipped() -> None:
    found = fetched(
        a_batch(10, b"no", producer=ONE, transactional=True),
        a_marker(11, ONE, ControlType.ABORT),
        position=10,
        aborted={3: ONE},
    )
    assert values(found) == []
    assert found.position == 12


def test_corrupt_data_is_an_error() -> None:
    data = bytearray(a_batch(0, b"value"))
    data[-1] ^= 1
    with pytest.raises(CorruptBatch):
        values(fetched(bytes(data)))
