"""Tests that foreign-key join messages use the Kafka Streams format."""

from ottla.streams.state.stores.subscriptions import value_hash


def test_value_hashes_match_java() -> None:
    """The value was computed with `Murmur3.hash128` of Kafka Streams 4.4.0."""
    assert value_hash(b"a value of more than one block").hex() == "4231053d46fac63618c003e56eb4366f"
