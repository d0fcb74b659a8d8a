"""Hashes a group's subscribed topics, to detect changes that require a new assignment (KIP-1101).

The hash matches the one that Kafka stores in the group's record, so a group doesn't rebalance when its
coordinator moves between Ottla and Kafka.
"""

from collections.abc import Iterable
from functools import cache
from struct import Struct
from typing import Generic, TypeVar

from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.topics import Topic

Value = TypeVar("Value")
_VERSION = 0
_INT = Struct("<i")
_LONG = Struct("<Q")


class _Identity(Generic[Value]):
    """A cache key that compares immutable values by identity, because comparing topics is slow."""

    __slots__ = ("value",)

    def __init__(self, value: Value) -> None:
        self.value = value

    def __hash__(self) -> int:
        return id(self.value)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Identity) and self.value is other.value


def hash_of_topics(names: Iterable[str], image: MetadataImage) -> int:
    """Hash the ids, partition counts and replica racks of the named topics. Return 0 if none exists."""
    topics = [topic for topic in map(image.topics.by_name, sorted(names)) if topic is not None]
    if not topics:
        return 0

    if _hash_of_topic.cache_info().currsize > 2 * len(image.topics.ids):
        _hash_of_topic.cache_clear()  # most entries are for topics that have changed or been deleted
    brokers = _Identity(image.brokers)
    return _xxh3(b"".join([_LONG.pack(_hash_of_topic(_Identity(topic), brokers)) for topic in topics]))


@cache
def _hash_of_topic(topic: _Identity[Topic], brokers: _Identity[BrokersImage]) -> int:
    racks = {broker.id: broker.rack for broker in brokers.value.sorted() if broker.rack is not None}
    name, topic_id, partitions = topic.value
    parts = [bytes([_VERSION]), topic_id[7::-1], topic_id[:7:-1], *_text(name), _INT.pack(len(partitions))]
    for index, partition in topic.value.sorted_partitions():
        parts.append(_INT.pack(index))
        for rack in sorted([racks[replica] for replica in partition.replicas if replica in racks]):
            parts += [_INT.pack(_length(rack)), *_text(rack)]
    return _xxh3(b"".join(parts))


def _xxh3(data: bytes) -> int:
    from xxhash import xxh3_64_intdigest  # imported lazily: not needed at startup

    return xxh3_64_intdigest(data)


def _text(text: str) -> tuple[bytes, bytes]:
    return text.encode("utf-16-le"), _INT.pack(_length(text))


def _length(text: str) -> int:
    """Return the length in UTF-16 code units, as Java counts it."""
    return len(text.encode("utf-16-le")) // 2
