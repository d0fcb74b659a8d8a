"""Tests for encoding subscriptions and assignments."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.client.core.consumer.assignors.sticky_user_data import encode_owned, with_owned
from ottla.client.core.consumer.protocol import (
    Subscription,
    by_topic,
    decode_assignment,
    decode_subscription,
    encode_assignment,
    encode_subscription,
)
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import ProtocolError

some_partitions = st.sets(
    st.builds(TopicPartition, st.sampled_from(["a", "b", "long-name"]), st.integers(0, 50)), max_size=12
).map(lambda names: tuple(sorted(names)))
a_subscription = st.builds(
    Subscription,
    topics=st.lists(st.sampled_from(["a", "b", "c"]), unique=True).map(tuple),
    owned=some_partitions,
    generation=st.integers(-1, 2**31 - 1),
    rack=st.none() | st.text(max_size=8),
    user_data=st.none() | st.binary(max_size=8),
)


@given(a_subscription)
def test_a_subscription_survives_encoding_and_decoding(subscription: Subscription) -> None:
    assert decode_subscription(encode_subscription(subscription)) == subscription


@given(some_partitions)
def test_an_assignment_survives_encoding_and_decoding(partitions: tuple[TopicPartition, ...]) -> None:
    assert decode_assignment(encode_assignment(partitions)) == list(partitions)


def test_an_empty_assignment_has_no_partitions() -> None:
    assert decode_assignment(b"") == []


def test_a_version_0_subscription_can_be_decoded() -> None:
    data = bytes.fromhex("0000 00000002 0001 61 0001 62 ffffffff")
    assert decode_subscription(data) == Subscription(("a", "b"))


def test_a_newer_subscription_version_is_decoded_as_the_latest_known_version() -> None:
    data = bytearray(encode_subscription(Subscription(("a",), rack="r")))
    data[:2] = (9).to_bytes(2, "big")
    assert decode_subscription(bytes(data) + b"what is new") == Subscription(("a",), rack="r")


def test_invalid_subscriptions_are_rejected() -> None:
    for data in (b"", b"\xff\xff", b"\x00\x00\x00"):
        with pytest.raises(ProtocolError):
            decode_subscription(data)


@given(some_partitions, st.integers(-1, 2**31 - 1))
def test_sticky_user_data_contains_the_owned_partitions_and_the_generation(
    owned: tuple[TopicPartition, ...], generation: int
) -> None:
    subscription = Subscription(("a",), user_data=encode_owned(owned, generation))
    assert with_owned(subscription) == subscription._replace(owned=owned, generation=generation)


def test_the_oldest_sticky_user_data_format_has_no_generation() -> None:
    data = bytes.fromhex("00000001 0001 61 00000001 00000003")
    remembered = with_owned(Subscription(("a",), user_data=data))
    assert (remembered.owned, remembered.generation) == ((TopicPartition("a", 3),), -1)


@given(st.binary(max_size=20))
def test_invalid_sticky_user_data_never_raises_an_error(data: bytes) -> None:
    subscription = Subscription(("a",), user_data=data)
    assert with_owned(subscription).topics == ("a",)


def test_partitions_are_grouped_by_topic() -> None:
    names = [TopicPartition("b", 1), TopicPartition("a", 0), TopicPartition("b", 0)]
    assert by_topic(names) == {"b": [1, 0], "a": [0]}
