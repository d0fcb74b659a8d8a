"""The hash of a group's topics is that of Apache Kafka."""

import sys

import pytest

from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.modern.xxh3 import xxh3_64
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
def test_the_hash_includes_the_racks_of_the_replicas(racks: tuple[str | None, ...], hash_: int) -> None:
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


@pytest.mark.parametrize(
    ("size", "hash_"),
    [
        (4, 7895465118229274323),
        (8, 6941064856527638883),
        (9, 18374517719163151272),
        (16, 13314990914799711621),
        (17, 8163341949877205007),
        (64, 2917965298538373825),
        (128, 7440608504995537343),
        (129, 14295761343243267012),
        (240, 7229805477010515663),
        (241, 10082113959289486871),
        (1024, 11205349619999208113),
        (1025, 9253807012321506678),
        (5000, 8762507191635236893),
    ],
)
def test_xxh3_has_kafkas_values_for_all_sizes(size: int, hash_: int) -> None:
    """The values were computed with hash4j, which Kafka uses."""
    assert xxh3_64(bytes((at * 7 + 3) % 256 for at in range(size))) == hash_
