"""Checks and adapts the internal topics that an earlier version of the application created."""

import logging
from collections.abc import Callable, Mapping
from math import inf
from typing import Final

from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.consuming.group_offsets import start_positions
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.configs import alter_configs, describe_configs
from ottla.ottla_command import tool_command
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.topology_message import changelog_configs
from ottla.streams.topics.offset_ranges import find_offset_ranges
from ottla.streams.topology.graph import Topology, TopologyError
from ottla.streams.topology.offset_metadata import OffsetMetadata, decode_metadata
from ottla.streams.topology.reset_advice import RESET_OR_UNDO
from ottla.streams.topology.stored_formats import retention_times

_POLL_MS: Final = 100
_FOREIGN_KEY_SUFFIXES: Final = ("-subscription-registration-topic", "-subscription-response-topic")
_UNLIMITED: Final = "-1"
_UNPROCESSED: Final = (
    "The topic {} has unprocessed records, and this version no longer reads it. Run the previous version "
    "without new input until it has processed them. To discard these records, delete the topic."
)
_NOT_EXTENDED: Final = (
    "The step %s now keeps its state longer, but its changelog could not be updated: %s Set %s=%s for the "
    "topic %s. Otherwise, state will be lost when a task moves."
)
_log = logging.getLogger("ottla.streams")

RawConsumer = Consumer[bytes | None, bytes | None]


async def extend_changelogs(cluster: Cluster, topology: Topology, metadata: OffsetMetadata) -> None:
    """Increase each changelog's retention to what its step needs.

    The coordinator does not do this, because it never updates an existing topic.
    """
    if not metadata.times:  # the application has never run
        return

    for name, store in topology.stores.items():
        times = retention_times(topology, [name])
        if store.source_topic or all(metadata.times.get(time, 0) >= ms for time, ms in times.items()):
            continue

        config = "retention.ms" if store.history_ms is None else "min.compaction.lag.ms"
        topic = topology.changelog(name)
        needed = changelog_configs(store).get(config, _UNLIMITED)
        try:
            if (await cluster.refresh([topic])).partitions_of(topic):
                await _raise_config(cluster, topic, config, needed)
        except KafkaError as error:
            _log.warning(_NOT_EXTENDED, name, error, config, needed, topic)


async def _raise_config(cluster: Cluster, topic: str, config: str, needed: str) -> None:
    """Increase a topic's duration setting to `needed`, unless it is already longer or unlimited.

    Raises KafkaError.
    """
    resource = ConfigResource(ConfigResourceType.TOPIC, topic)
    entries = (await cluster.call(describe_configs([resource])))[resource]
    needed_ms = inf if needed == _UNLIMITED else int(needed)
    if any(entry.name == config and 0 <= int(entry.value or 0) < needed_ms for entry in entries):
        await cluster.call(alter_configs(resource, {config: needed}, ()))


def former_internal_topics(
    topology: Topology, committed: Mapping[TopicPartition, CommittedOffset]
) -> set[str]:
    """Return the possible names of earlier versions' internal topics, derived from the committed offsets."""
    stores = decode_metadata(commit.metadata for commit in committed.values()).formats
    changelogs = {f"{topology.application_id}-{store}-changelog" for store in stores}
    return changelogs | removed_repartitions(topology, committed, ("-repartition", *_FOREIGN_KEY_SUFFIXES))


def check_tables_are_complete(
    topology: Topology, committed: Mapping[TopicPartition, CommittedOffset], bootstrap: str
) -> None:
    """Raise TopologyError if a new table would start at an offset that an earlier version reached."""
    for (topic, _), commit in committed.items():
        if topic not in topology.table_topics or commit.offset == 0:
            continue
        store = topology.stores.get(topology.table_topics[topic])
        metadata = decode_metadata([commit.metadata])
        is_our_commit = bool(metadata.topic_ids)  # tools and Java don't list the stores
        if store and store.source_topic is None and is_our_commit and store.name not in metadata.formats:
            raise TopologyError(
                f"The new table {store.name} would be missing the records from {topic} that an earlier "
                f"version already read. {_loading_advice(topology, committed, topic, bootstrap)}"
            )


def _loading_advice(
    topology: Topology, committed: Mapping[TopicPartition, CommittedOffset], topic: str, bootstrap: str
) -> str:
    """Explain how to reread a topic.

    The advice is to rewind the topic, unless existing state would then count its records twice.
    """
    existing = decode_metadata(commit.metadata for commit in committed.values()).formats
    if counting := topology.accumulating_stores(topic) & existing.keys():
        return f"If you rewound the topic, {min(counting)} would count them twice. {RESET_OR_UNDO}"

    options = f"--group {topology.application_id} --reset-offsets --input-topic {topic} --to-earliest"
    command = tool_command("streams-groups", "--bootstrap-server", bootstrap, *options.split(), "--execute")
    return (
        "To load those that haven't expired, and pass them to the table's later steps, stop all processes "
        f"and run: {command}"
    )


def removed_repartitions(
    topology: Topology,
    committed: Mapping[TopicPartition, CommittedOffset],
    suffixes: tuple[str, ...] = ("-repartition",),
) -> set[str]:
    """Return the repartition topics that were only used by earlier versions of the application."""
    read = {topology.topic(topic) for subtopology in topology.subtopologies() for topic in subtopology.topics}
    own = {topic for topic, _ in committed if topic.startswith(f"{topology.application_id}-")}
    return {topic for topic in own - read if topic.endswith(suffixes)}


async def check_is_processed(
    topology: Topology, topic: str, create_consumer: Callable[[], RawConsumer]
) -> None:
    """Raise TopologyError if a removed repartition topic still has records."""
    async with create_consumer() as consumer:
        cluster = cluster_of(consumer)
        view = await cluster.refresh([topic])
        partitions = [TopicPartition(topic, index) for index in view.partitions_of(topic)]
        committed, _ = await start_positions(cluster, topology.application_id, partitions)
        offset_ranges = await find_offset_ranges(cluster, partitions, read_committed=True)

        consumer.assign(partitions)
        for partition, (_, start, end) in offset_ranges.items():
            offset = committed[partition].offset if partition in committed else start
            consumer.seek(partition, min(max(offset, start), end))

        # Poll instead of comparing offsets, because transaction markers and aborted records have offsets too.
        while any(
            (consumer.position(partition) or 0) < offset_range.end
            for partition, offset_range in offset_ranges.items()
        ):
            if await consumer.poll(max_records=1, timeout_ms=_POLL_MS):
                raise TopologyError(_UNPROCESSED.format(topic))
