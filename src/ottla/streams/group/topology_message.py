"""Describes a topology to the coordinator, which then creates the internal topics and assigns the tasks."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Protocol

from ottla.client.core.producer.settings import ProducerSettings
from ottla.protocol.wire.messages import streams_group_heartbeat_request as messages
from ottla.protocol.wire.messages.streams_group_heartbeat_request import CopartitionGroup, KeyValue, TopicInfo
from ottla.streams.topology.graph import Sink, Store, Subtopology, Topology

_REPARTITION: Final = {"cleanup.policy": "delete", "segment.bytes": "52428800", "retention.ms": "-1"}
_ADDITIONAL_LAG_MS: Final = 24 * 60 * 60 * 1000
"""How much longer a changelog retains versions than its store does, as in Kafka Streams."""


class TopicSettings(Protocol):
    """The part of `StreamsSettings` that internal topics depend on."""

    @property
    def replication_factor(self) -> int: ...

    @property
    def max_request_size(self) -> int: ...


def topology_message(topology: Topology, settings: TopicSettings) -> messages.Topology:
    """Convert the topology to the format used in a heartbeat request."""
    described = [
        _describe_subtopology(topology, subtopology, settings)
        for subtopology in topology.subtopologies()
        if not subtopology.is_global
    ]
    return messages.Topology(
        subtopologies=sorted(described, key=lambda subtopology: subtopology.subtopology_id)
    )


def _describe_subtopology(
    topology: Topology, subtopology: Subtopology, settings: TopicSettings
) -> messages.Subtopology:
    repartitions = topology.repartition_topics
    external = [name for name in subtopology.topics if name not in repartitions]
    internal = sorted(
        (topology.topic(name), repartitions[name] or 0) for name in subtopology.topics if name in repartitions
    )
    sinks = {
        node.topic for node in subtopology.nodes if isinstance(node, Sink) and node.topic in repartitions
    }
    stores = [topology.stores[name] for name in subtopology.stores]

    return messages.Subtopology(
        subtopology_id=str(subtopology.id),
        source_topics=external,
        repartition_sink_topics=sorted(map(topology.topic, sinks)),
        repartition_source_topics=[
            _topic(name, _REPARTITION, settings, partitions) for name, partitions in internal
        ],
        state_changelog_topics=[
            _topic(topology.changelog(store.name), changelog_configs(store), settings)
            for store in stores
            if store.source_topic is None
        ],
        copartition_groups=[
            CopartitionGroup(
                source_topics=[index for index, name in enumerate(external) if name in topics],
                repartition_source_topics=[
                    index for index, (name, _) in enumerate(internal) if name in topics
                ],
            )
            for topics in _joined_topics(topology, subtopology)
        ],
    )


def _joined_topics(topology: Topology, subtopology: Subtopology) -> Iterator[set[str]]:
    """Yield the input topics of each join, which must all have the same number of partitions."""
    steps = {node.name for node in subtopology.nodes}
    for one, other in topology.copartitioned:
        if one in steps:
            yield topology.inputs(one) | topology.inputs(other)


def changelog_configs(store: Store) -> Mapping[str, str]:
    """Return the topic configuration for a store's changelog."""
    if store.history_ms is not None:
        lag_ms = store.history_ms + _ADDITIONAL_LAG_MS
        return {"cleanup.policy": "compact", "min.compaction.lag.ms": str(lag_ms)}
    if store.changelog_retention_ms is None:
        return {"cleanup.policy": "compact"}
    return {"cleanup.policy": "compact,delete", "retention.ms": str(store.changelog_retention_ms)}


def _topic(name: str, configs: Mapping[str, str], settings: TopicSettings, partitions: int = 0) -> TopicInfo:
    if settings.max_request_size > ProducerSettings.max_request_size:
        configs = {**configs, "max.message.bytes": str(settings.max_request_size)}
    replicas = max(0, settings.replication_factor)  # 0 selects the cluster's default
    return TopicInfo(
        name=name, partitions=partitions, replication_factor=replicas, topic_configs=_pairs(configs.items())
    )


def _pairs(configs: Iterable[tuple[str, str]]) -> list[KeyValue]:
    return [
        KeyValue(key=key, value=value)
        for key, value in sorted((*configs, ("message.timestamp.type", "CreateTime")))
    ]
