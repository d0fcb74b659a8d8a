"""A group's partition is derived from the Java hash of its id, as in Apache Kafka."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.java.hash_order import partition_for_key, string_hash


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("", 0),
        ("a", 97),
        ("hello", 99162322),
        ("group", 98629247),
        ("polygenelubricants", -(1 << 31)),
        ("é", 233),
        ("😀", 0xD83D * 31 + 0xDE00),
    ],
)
def test_strings_hash_as_in_java(text: str, value: int) -> None:
    assert string_hash(text) == value


def test_the_minimum_hash_value_maps_to_partition_zero() -> None:
    assert partition_for_key("polygenelubricants", 50) == 0


@given(st.text(), st.integers(1, 100))
def test_every_group_maps_to_a_valid_partition(group_id: str, partitions: int) -> None:
    assert 0 <= partition_for_key(group_id, partitions) < partitions


@given(st.text(st.characters(max_codepoint=0x7F)))
def test_ascii_strings_follow_the_same_hash_formula_as_other_strings(text: str) -> None:
    value = 0
    for character in text:
        value = (31 * value + ord(character)) % (1 << 32)
    assert string_hash(text) % (1 << 32) == value
