"""Tests for partitioning by key, and for sticky partitioning of keyless records."""

import sys
from collections.abc import Iterable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.client.core.producer.partitioner import Partitioner
from ottla.protocol.murmur2 import murmur2, partition_for_key


@pytest.mark.parametrize(
    ("data", "signed"),
    [
        (b"21", -973932308),
        (b"foobar", -790332482),
        (b"a-little-bit-long-string", -985981536),
        (b"a-little-bit-longer-string", -1486304829),
        (b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971),
        (b"abc", 479470107),
    ],
)
def test_the_key_hash_matches_the_kafka_clients(data: bytes, signed: int) -> None:
    assert murmur2(data) == signed & 0xFFFFFFFF


@given(st.binary(max_size=40), st.integers(1, 1000))
def test_a_key_always_maps_to_the_same_partition(key: bytes, partitions: int) -> None:
    assert 0 <= partition_for_key(key, partitions) < partitions
    partitioner = a_partitioner(partitions, batch_bytes=100)
    assert partitioner.partition(key, 10) == partition_for_key(key, partitions)


def test_a_partitioner_keeps_no_reference_to_the_key() -> None:
    partitioner = a_partitioner(3, batch_bytes=100)
    key = bytes(1_000)
    references = sys.getrefcount(key)
    partitioner.partition(key, 1_000)
    assert sys.getrefcount(key) == references


def a_partitioner(partitions: int, batch_bytes: int, choices: Iterable[int] = ()) -> Partitioner[int]:
    """Return a partitioner that chooses these partitions for records without a key."""
    following = iter([*choices])
    return Partitioner(range(partitions), batch_bytes, lambda known: next(following))


def test_keyless_records_stick_to_one_partition_for_about_a_batch() -> None:
    partitioner = a_partitioner(3, 100, [2, 0])
    chosen = [partitioner.partition(None, 30) for _ in range(6)]
    assert chosen == [2, 2, 2, 2, 0, 0]


def test_records_with_a_key_do_not_affect_the_sticky_partition() -> None:
    partitioner = a_partitioner(3, 100, [1])
    assert partitioner.partition(None, 50) == 1
    partitioner.partition(b"key", 500)
    assert partitioner.partition(None, 30) == 1
