"""Tests for reading, validating and updating record batch headers."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.records.batch import (
    CREATE_TIME,
    HEADER_SIZE,
    LOG_APPEND_TIME,
    add_to_sequence,
    batches,
    read_header,
    set_base_offset,
    set_leader_epoch,
    set_max_timestamp,
    validate,
)
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import Record


def a_batch(count: int = 3, base_offset: int = 0) -> bytearray:
    content = [Record(base_offset + i, 1_000 + i, b"key", b"value") for i in range(count)]
    return build_batch(
        content,
        base_offset=base_offset,
        producer_id=7,
        producer_epoch=2,
        base_sequence=10,
        transactional=True,
    )


def test_the_header_matches_the_batch_that_was_built() -> None:
    header = read_header(a_batch(base_offset=5))
    assert (header.base_offset, header.last_offset, header.record_count) == (5, 7, 3)
    assert (header.producer_id, header.producer_epoch, header.base_sequence) == (7, 2, 10)
    assert header.last_sequence == 12
    assert (header.base_timestamp, header.max_timestamp) == (1_000, 1_002)
    assert header.is_transactional
    assert not header.is_control
    assert header.timestamp_type == CREATE_TIME
    assert header.delete_horizon is None


def test_offset_and_epoch_are_not_covered_by_the_checksum() -> None:
    batch = a_batch()
    set_base_offset(batch, 1 << 40)
    set_leader_epoch(batch, 9)
    header = read_header(batch)
    validate(batch, 0, header)
    assert (header.base_offset, header.leader_epoch) == (1 << 40, 9)


def test_setting_the_timestamp_updates_the_checksum() -> None:
    batch = a_batch()
    set_max_timestamp(batch, LOG_APPEND_TIME, 5_000)
    header = read_header(batch)
    validate(batch, 0, header)
    assert (header.timestamp_type, header.max_timestamp) == (LOG_APPEND_TIME, 5_000)
    assert header.is_transactional


@settings(deadline=None)
@given(st.integers(17 * 8, 8 * len(a_batch()) - 1))
def test_any_flipped_bit_after_the_magic_is_detected(bit: int) -> None:
    batch = a_batch()
    batch[bit // 8] ^= 1 << bit % 8
    with pytest.raises(CorruptBatch, match="stored crc"):
        validate(batch, 0, read_header(batch))


def test_complete_batches_are_found_and_an_incomplete_one_is_skipped() -> None:
    first, second = a_batch(), a_batch(2, base_offset=3)
    found = list(batches(first + second + first[:-1]))
    assert [(position, header.base_offset) for position, header in found] == [(0, 0), (len(first), 3)]
    assert list(batches(first[:HEADER_SIZE])) == []
    assert list(batches(b"")) == []


def test_a_batch_with_an_invalid_size_is_corrupt() -> None:
    batch = a_batch()
    batch[8:12] = (13).to_bytes(4, "big")
    with pytest.raises(CorruptBatch, match=r"Record size 13 is less than the minimum record overhead \(14\)"):
        list(batches(batch))


def test_a_batch_smaller_than_its_header_is_corrupt() -> None:
    batch = a_batch()
    batch[8:12] = (40).to_bytes(4, "big")
    with pytest.raises(CorruptBatch, match="smaller than the minimum allowed overhead 61"):
        list(batches(batch))


def test_a_batch_with_an_invalid_magic_byte_is_corrupt() -> None:
    batch = a_batch()
    batch[16] = 3
    with pytest.raises(CorruptBatch, match="Invalid magic found in record: 3"):
        list(batches(batch))
    batch[16] = 1
    with pytest.raises(CorruptBatch, match="stored crc"):
        list(batches(batch))


def test_sequence_numbers_wrap_around_at_the_maximum() -> None:
    assert add_to_sequence(0x7FFFFFFF, 1) == 0
    assert add_to_sequence(0x7FFFFFFE, 3) == 1
    assert add_to_sequence(5, 0) == 5


@settings(deadline=None)
@given(st.integers(0, 0x7FFFFFFF), st.integers(0, 0x7FFFFFFF))
def test_sequence_arithmetic_wraps_at_31_bits(sequence: int, increment: int) -> None:
    assert add_to_sequence(sequence, increment) == (sequence + increment) % (1 << 31)
