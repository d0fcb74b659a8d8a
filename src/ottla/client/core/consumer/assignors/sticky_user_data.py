"""The `sticky` assignor's user data, which lists the partitions a member owned before the rebalance.

The format matches Kafka's `StickyAssignor`: a list of topics with their partitions, followed by the
generation. The first version of the format omits the generation.
"""

from struct import Struct

from ottla.client.core.consumer.protocol import NO_GENERATION, Subscription, by_topic
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import ProtocolError, Reader, put_string

_INT32 = Struct(">i")


def encode_owned(owned: tuple[TopicPartition, ...], generation: int) -> bytes:
    topics = by_topic(owned)
    out = bytearray(_INT32.pack(len(topics)))
    for topic, partitions in topics.items():
        put_string(out, topic)
        out += _INT32.pack(len(partitions))
        for index in partitions:
            out += _INT32.pack(index)
    out += _INT32.pack(generation)
    return bytes(out)


def with_owned(subscription: Subscription) -> Subscription:
    """Return the subscription with its owned partitions taken from the user data, if that is valid."""
    if subscription.user_data is None:
        return subscription

    try:
        source = Reader(subscription.user_data)
        owned = []
        for _ in range(source.array(6)):
            topic = source.string()
            owned += [TopicPartition(topic, source.int32()) for _ in range(source.array(4))]
        generation = source.int32() if source.remaining else NO_GENERATION
    except ProtocolError:
        return subscription

    return subscription._replace(owned=tuple(owned), generation=generation)
