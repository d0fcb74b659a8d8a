"""Encodes consumer group subscriptions and assignments in Kafka's `ConsumerProtocol` format.

The data starts with a version number. Versions newer than this client knows are decoded as the latest known
version.
"""

from collections.abc import Iterable
from struct import Struct
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages import consumer_protocol_assignment as assignment_messages
from ottla.protocol.wire.messages import consumer_protocol_subscription as subscription_messages
from ottla.protocol.wire.primitives import ProtocolError, Reader

_VERSION = Struct(">h")
_LATEST = 3
NO_GENERATION = -1


class Subscription(NamedTuple):
    """The topics that a member subscribes to, and the partitions that it owns."""

    topics: tuple[str, ...]
    owned: tuple[TopicPartition, ...] = ()
    generation: int = NO_GENERATION
    rack: str | None = None
    user_data: bytes | None = None


def encode_subscription(subscription: Subscription) -> bytes:
    message = subscription_messages.ConsumerProtocolSubscription(
        topics=list(subscription.topics),
        user_data=subscription.user_data,
        owned_partitions=[
            subscription_messages.TopicPartition(topic=topic, partitions=partitions)
            for topic, partitions in by_topic(subscription.owned).items()
        ],
        generation_id=subscription.generation,
        rack_id=subscription.rack,
    )

    out = bytearray(_VERSION.pack(_LATEST))
    message.write(out, _LATEST)
    return bytes(out)


def decode_subscription(data: bytes) -> Subscription:
    """Decode a group member's subscription. Raises ProtocolError."""
    source, version = _open(data)
    message = subscription_messages.ConsumerProtocolSubscription.read(source, version)
    owned = tuple(
        TopicPartition(owned.topic, index) for owned in message.owned_partitions for index in owned.partitions
    )
    return Subscription(
        tuple(message.topics), owned, message.generation_id, message.rack_id, message.user_data
    )


def encode_assignment(partitions: Iterable[TopicPartition], user_data: bytes | None = None) -> bytes:
    message = assignment_messages.ConsumerProtocolAssignment(
        assigned_partitions=[
            assignment_messages.TopicPartition(topic=topic, partitions=indexes)
            for topic, indexes in by_topic(partitions).items()
        ],
        user_data=user_data,
    )

    out = bytearray(_VERSION.pack(_LATEST))
    message.write(out, _LATEST)
    return bytes(out)


def decode_assignment(data: bytes) -> list[TopicPartition]:
    """Return the assigned partitions. Empty `data` is an empty assignment. Raises ProtocolError."""
    if not data:
        return []

    source, version = _open(data)
    message = assignment_messages.ConsumerProtocolAssignment.read(source, version)
    return [
        TopicPartition(assigned.topic, index)
        for assigned in message.assigned_partitions
        for index in assigned.partitions
    ]


def by_topic(partitions: Iterable[TopicPartition]) -> dict[str, list[int]]:
    """Group partition numbers by topic, preserving their order."""
    topics: dict[str, list[int]] = {}
    for partition in partitions:
        topics.setdefault(partition.topic, []).append(partition.partition)
    return topics


def _open(data: bytes) -> tuple[Reader, int]:
    source = Reader(data)
    version = source.int16()
    if version < 0:
        raise ProtocolError(f"Unsupported subscription version: {version}")
    return source, min(version, _LATEST)
