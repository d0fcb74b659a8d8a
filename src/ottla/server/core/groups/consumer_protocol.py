"""Encodes and decodes the subscriptions and assignments that classic consumers exchange.

The coordinator normally treats these as opaque bytes. It parses them only for display, to find a group's
subscribed topics, and for groups whose members use a mix of both protocols.
"""

from collections.abc import Iterable
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages import consumer_protocol_assignment
from ottla.protocol.wire.messages.consumer_protocol_assignment import ConsumerProtocolAssignment
from ottla.protocol.wire.messages.consumer_protocol_subscription import ConsumerProtocolSubscription
from ottla.protocol.wire.primitives import ELEMENTS_MAX, ProtocolError, Reader, pack_int16
from ottla.server.core.metadata.topics import TopicsImage

_LATEST = 3
_MEMBER_ELEMENTS = 10_000
_ELEMENTS_PER_PARTITION = 3
"""How many elements a member may list per partition. ConsumerGroupHeartbeat uses the same allowance.

A separate limit is needed here because the request's own element limit doesn't apply to embedded bytes.
"""


class Subscription(NamedTuple):
    """The topics that a consumer subscribes to, and the partitions that it owns."""

    topics: frozenset[str]
    owned: tuple[TopicPartition, ...]
    rack_id: str | None


class Assignment(NamedTuple):
    """The partitions assigned to a consumer."""

    partitions: tuple[TopicPartition, ...]
    user_data: bytes
    """Opaque data that only custom assignors use."""


def topics_subscribed_to(metadata: bytes) -> list[str] | None:
    """Return the subscribed topics, or None if `metadata` is not a consumer subscription.

    Every version begins with the fields of version 0, so unknown newer versions can be read too.
    """
    source = Reader(metadata)
    try:
        if source.int16() < 0:
            return None
        return ConsumerProtocolSubscription.read(source, 0).topics
    except ProtocolError:
        return None


def decode_subscription(metadata: bytes, elements_max: int = ELEMENTS_MAX) -> Subscription:
    """Decode a consumer's subscription. Raises ProtocolError if it is malformed."""
    source = Reader(metadata, elements_max=elements_max)
    decoded = ConsumerProtocolSubscription.read(source, _version(source))
    owned = [
        TopicPartition(owned.topic, index) for owned in decoded.owned_partitions for index in owned.partitions
    ]
    return Subscription(frozenset(decoded.topics), tuple(owned), decoded.rack_id)


def decode_assignment(assignment: bytes, elements_max: int = ELEMENTS_MAX) -> Assignment:
    """Decode a consumer's assignment. Raises ProtocolError if it is malformed."""
    if not assignment:
        return Assignment((), b"")

    source = Reader(assignment, elements_max=elements_max)
    decoded = ConsumerProtocolAssignment.read(source, _version(source))
    partitions = [
        TopicPartition(assigned.topic, index)
        for assigned in decoded.assigned_partitions
        for index in assigned.partitions
    ]
    return Assignment(tuple(partitions), bytes(decoded.user_data or b""))


def encode_assignment(partitions: Iterable[TopicPartition], subscription: bytes) -> bytes:
    """Encode an assignment, using the same version as the consumer's subscription."""
    version = _version(Reader(subscription))
    topics = [
        consumer_protocol_assignment.TopicPartition(topic=topic, partitions=[index for _, index in of_topic])
        for topic, of_topic in groupby(sorted(partitions), itemgetter(0))
    ]

    out = bytearray(pack_int16(version))
    ConsumerProtocolAssignment(assigned_partitions=topics).write(out, version)
    return bytes(out)


def member_elements_max(topics: TopicsImage) -> int:
    """Return how many topics and partitions a classic member of a consumer group may list."""
    return _MEMBER_ELEMENTS + _ELEMENTS_PER_PARTITION * topics.count_partitions()


def _version(source: Reader) -> int:
    version = source.int16()
    if version < 0:
        raise ProtocolError("not valid consumer metadata")
    return min(version, _LATEST)
