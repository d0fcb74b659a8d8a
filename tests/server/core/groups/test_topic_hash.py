"""A group's topic hash matches Apache Kafka's."""

import sys

import pytest

from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.metadata.replay import apply
from tests.server.core.groups.consumers import topic_id, with_racks, with_topics


@pytest.mark.parametrize(
    ("racks", "hash_"),
    [
        ((None, None, None), 1313164241212141290),
        (("west", "east", None), 4570495799902210047),
        (("west", "east", "west"), 17260310758099879641),
    ],
)
def test_the_hash_includes_replica_racks(racks: tuple[str | None, ...], hash_: int) -> None:
    """The values were computed with `Utils.computeGroupHash` of Kafka 4.4.0."""
    partition = PartitionRecord(partition_id=0, topic_id=topic_id("t"), replicas=[1, 2, 3], isr=[1], leader=1)
    image = with_racks(apply(with_topics(t=0), partition), *racks)
    assert hash_of_topics(["t"], image) == hash_


def test_deleted_topics_do_not_stay_in_memory() -> None:
    image = with_topics(deleted=1)
    topic = image.topics.by_name("deleted")
    references = sys.getrefcount(topic)
    hash_of_topics(["deleted"], image)
    for number in range(10):
        hash_of_topics([f"t{number}"], with_topics(**{f"t{number}": 1}))
    assert sys.getrefcount(topic) == references
