"""Splits the records of a test into rounds. The application processes one round before it gets the next.

Kafka keeps the order of records only within a partition. Rounds make an application process all records in
the order of the test, as `TopologyTestDriver` does, so that the test can expect the same results.
"""

from collections.abc import Sequence
from random import Random

from ottla.streams.results import Output
from ottla.streams.topology import ChoosingSink, Sink, Topology


def split_into_rounds(
    records: Sequence[Output], topology: Topology, random: Random, rounds_min: int
) -> list[list[Output]]:
    """Return at least `rounds_min` rounds, if there are enough records. Each has records of one topic."""
    if _can_overtake(topology):
        return [[record] for record in records]
    starts = random.sample(range(len(records)), min(len(records), rounds_min))
    rounds: list[list[Output]] = []
    for index, record in enumerate(records):
        if not rounds or index in starts or record.topic != rounds[-1][-1].topic:
            rounds.append([])
        rounds[-1].append(record)
    return rounds


def _can_overtake(topology: Topology) -> bool:
    """Return whether a record might overtake the results of an earlier record of the same topic.

    This happens where two paths meet, and one is slower: it has an asynchronous step, or a topic that the
    application writes and reads again.
    """
    nodes, subtopologies = topology.nodes.values(), topology.subtopologies()
    if topology.has_async_steps or any(isinstance(node, ChoosingSink) for node in nodes):
        return True
    written = [node.topic for node in nodes if isinstance(node, Sink)]
    read_again = {topic for each in subtopologies for topic in each.topics if topic in written}
    paths_meet = (
        len(written) > len(set(written))
        or any(len(each.topics) > 1 for each in subtopologies)
        or not read_again.issubset(topology.repartition_topics)
    )
    return bool(read_again) and paths_meet
