"""The topology of a Kafka Streams application, as its members describe it to the coordinator."""

from collections.abc import Iterator
from typing import Any, NamedTuple


class InternalTopic(NamedTuple):
    """A topic that the coordinator creates for the application."""

    name: str
    partitions: int
    """The partition count, or 0 if the coordinator derives it from the other topics."""
    replication_factor: int
    """The replication factor, or 0 for the cluster's default."""
    configs: tuple[tuple[str, str], ...]


class CopartitionGroup(NamedTuple):
    """Topics that must have the same partition count, given as indexes into the source topic lists."""

    source_topics: tuple[int, ...]
    source_topic_regex: tuple[int, ...]
    repartition_source_topics: tuple[int, ...]


class Subtopology(NamedTuple):
    """A connected part of the topology. It has one task for each partition of its source topics."""

    id: str
    source_topics: tuple[str, ...]
    source_topic_regex: tuple[str, ...]
    repartition_sink_topics: tuple[str, ...]
    repartition_source_topics: tuple[InternalTopic, ...]
    state_changelog_topics: tuple[InternalTopic, ...]
    copartition_groups: tuple[CopartitionGroup, ...]

    @property
    def sources(self) -> list[str]:
        """The names of all topics that the subtopology reads."""
        return [*self.source_topics, *(topic.name for topic in self.repartition_source_topics)]

    @property
    def has_valid_positions(self) -> bool:
        """Whether every index in the copartition groups refers to an entry in the topic lists."""
        return all(
            0 <= index < len(topics)
            for group in self.copartition_groups
            for positions, topics in (
                (group.source_topics, self.source_topics),
                (group.repartition_source_topics, self.repartition_source_topics),
            )
            for index in positions
        )

    def copartitioned(self) -> Iterator[set[str]]:
        """Yield sets of topics that must have the same number of partitions."""
        for group in self.copartition_groups:
            repartitioned = {
                self.repartition_source_topics[index].name for index in group.repartition_source_topics
            }
            yield repartitioned | {self.source_topics[index] for index in group.source_topics}


class Topology(NamedTuple):
    """All subtopologies, sorted by id. The topology epoch identifies the version of the application."""

    epoch: int
    subtopologies: tuple[Subtopology, ...]

    @property
    def stateful(self) -> frozenset[str]:
        """The ids of the stateful subtopologies."""
        return frozenset(
            [subtopology.id for subtopology in self.subtopologies if subtopology.state_changelog_topics]
        )

    @property
    def topics(self) -> set[str]:
        """The names of all topics that the application needs."""
        return {
            name
            for subtopology in self.subtopologies
            for name in (
                *subtopology.sources,
                *(changelog.name for changelog in subtopology.state_changelog_topics),
            )
        }

    @property
    def used_topics(self) -> set[str]:
        """All of `topics`, plus the repartition topics that the application only writes to."""
        return self.topics.union(*(subtopology.repartition_sink_topics for subtopology in self.subtopologies))


def topology_of(message: Any) -> Topology:
    """Read the topology from a request or a record, which both have the same fields."""
    subtopologies = [_subtopology(subtopology) for subtopology in message.subtopologies]
    return Topology(message.epoch, tuple(sorted(subtopologies)))


def _subtopology(message: Any) -> Subtopology:
    return Subtopology(
        message.subtopology_id,
        tuple(message.source_topics),
        tuple(message.source_topic_regex),
        tuple(message.repartition_sink_topics),
        tuple(map(_internal_topic, message.repartition_source_topics)),
        tuple(map(_internal_topic, message.state_changelog_topics)),
        tuple(
            CopartitionGroup(
                tuple(group.source_topics),
                tuple(group.source_topic_regex),
                tuple(group.repartition_source_topics),
            )
            for group in message.copartition_groups
        ),
    )


def _internal_topic(message: Any) -> InternalTopic:
    configs = tuple((config.key, config.value) for config in message.topic_configs or ())
    return InternalTopic(message.name, message.partitions, message.replication_factor, configs)
