"""Splits a test's records into rounds, each of which is fully processed before the next is sent.

Kafka only preserves order within a partition. Rounds force the application to process all records in the
test's order, as `TopologyTestDriver` does, so that the test can expect the same results.
"""

from collections.abc import Sequence
from random import Random

from ottla.streams.topology.graph import ChoosingSink, Sink, Topology
from ottla.streams.topology.results import Output


def split_into_rounds(
    records: Sequence[Output], topology: Topology, random: Random, rounds_min: int
) -> list[list[Output]]:
    """Return at least `rounds_min` rounds, if there are enough records.

    A round that spans several topics must be written in full before the application starts reading it.
    """
    if _can_overtake(topology):
        return [[record] for record in records]

    starts = random.sample(range(len(records)), min(len(records), rounds_min))
    ordered = _topics_ordered_by_time(topology)

    rounds: list[list[Output]] = []
    latest_ms: dict[str, int] = {}  # each topic's latest timestamp in the current round
    for index, record in enumerate(records):
        keeps_order = all(
            topic == record.topic or (record.topic in ordered.get(topic, ()) and time_ms < record.timestamp)
            for topic, time_ms in latest_ms.items()
        )
        if not rounds or index in starts or not keeps_order:
            rounds.append([])
            latest_ms.clear()
        rounds[-1].append(record)
        latest_ms[record.topic] = max(record.timestamp, latest_ms.get(record.topic, 0))
    return rounds


def _topics_ordered_by_time(topology: Topology) -> dict[str, list[str]]:
    """Map each topic to the topics that the same task reads.

    The task merges these topics in the order of the test's timestamps.
    """
    return {
        topic: subtopology.topics
        for subtopology in topology.subtopologies()
        if not any(source.timestamp for source in subtopology.sources.values())
        for topic in subtopology.topics
    }


def _can_overtake(topology: Topology) -> bool:
    """Return whether a record might overtake the results of an earlier record in the same topic.

    This can happen where two paths through the topology meet, and one path is slower because it passes
    through a topic that the application writes and then reads back.
    """
    nodes = topology.nodes.values()
    subtopologies = topology.subtopologies()
    if any(isinstance(node, ChoosingSink) for node in nodes):
        return True

    written = [node.topic for node in nodes if isinstance(node, Sink)]
    read_again = {topic for subtopology in subtopologies for topic in subtopology.topics if topic in written}
    paths_meet = (
        len(written) > len(set(written))
        or any(len(subtopology.topics) > 1 for subtopology in subtopologies)
        or not read_again.issubset(topology.repartition_topics)
    )
    return bool(read_again) and paths_meet
