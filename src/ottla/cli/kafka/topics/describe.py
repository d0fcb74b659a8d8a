"""Implements `kafka-topics --describe`."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.java.joptsimple import Options
from ottla.cli.java.uuid import uuid_argument
from ottla.cli.kafka.topics.matching import ensure_topic_exists, matching_topics
from ottla.client.administering.topic_descriptions import PARTITIONS_PER_RESPONSE, fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin import topics as admin
from ottla.client.core.admin.cluster import describe_cluster
from ottla.client.core.admin.configs import ConfigEntry, describe_configs
from ottla.client.core.admin.reassignments import Reassignment, list_reassignments
from ottla.client.core.admin.topics import DescribedPartition, DescribedTopic
from ottla.java.hash_order import hash_order
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO, format_uuid
from ottla.protocol.wire.primitives import UnsupportedVersion


async def describe_topics(cluster: Cluster, options: Options) -> None:
    described = await _selected_topics(cluster, options)
    configs = await _configs(cluster, [topic.name for topic in described])
    live = {node.id for node in (await cluster.call(describe_cluster())).nodes}
    reassignments = await _reassignments(cluster, described)

    report = _Report(options, live, reassignments)
    for topic in described:
        sys.stdout.write(report.topic(topic, configs[topic.name]))


async def _selected_topics(cluster: Cluster, options: Options) -> list[DescribedTopic]:
    text = options.text("topic-id")
    wanted = ZERO if text is None else uuid_argument(text)
    if wanted != ZERO:
        listed = await cluster.call(admin.list_topics())
        ids = [
            topic.id
            for topic in listed
            if topic.id == wanted and not (options.has("exclude-internal") and topic.internal)
        ]
        if not ids and not options.has("if-exists"):
            raise IllegalArgument(f"TopicId '{format_uuid(wanted)}' does not exist as expected")
        return await cluster.call(admin.describe_topic_ids(ids)) if ids else []

    names = await matching_topics(cluster, options)
    ensure_topic_exists(names, options)
    names = hash_order(names, capacity=len(names))
    limit = options.number("partition-size-limit-per-response")
    return await fetch_topic_descriptions(cluster, names, PARTITIONS_PER_RESPONSE if limit is None else limit)


async def _configs(cluster: Cluster, topics: list[str]) -> dict[str, list[ConfigEntry]]:
    if not topics:
        return {}
    configs = await cluster.call(
        describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic) for topic in topics])
    )
    return {resource.name: entries for resource, entries in configs.items()}


async def _reassignments(
    cluster: Cluster, described: list[DescribedTopic]
) -> dict[TopicPartition, Reassignment]:
    names = [
        TopicPartition(topic.name, partition.partition)
        for topic in described
        for partition in topic.partitions
    ]

    try:
        return await cluster.call(list_reassignments(names))
    except UnsupportedVersion:
        return {}
    except ApiError as error:
        if error.code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            return {}
        raise


@dataclass(frozen=True, slots=True)
class _Report:
    """Formats a topic's description, including only the lines that the options ask for."""

    options: Options
    live: set[int]
    reassignments: dict[TopicPartition, Reassignment]

    def topic(self, topic: DescribedTopic, configs: list[ConfigEntry]) -> str:
        partitions = sorted(topic.partitions)
        lines = []
        overridden = any(not entry.is_default for entry in configs)
        if self._shows_all and (overridden or not self.options.has("topics-with-overrides")):
            lines.append(self._head(topic, partitions[0], configs))

        if not self.options.has("topics-with-overrides"):
            min_isr = next(entry.value for entry in configs if entry.name == "min.insync.replicas")
            lines += [
                self._line(topic.name, partition)
                for partition in partitions
                if self._shows_all or self._is_reported(topic.name, partition, int(min_isr or 0))
            ]
        return "".join(lines)

    @property
    def _shows_all(self) -> bool:
        reports = ("unavailable", "under-replicated", "under-min-isr", "at-min-isr")
        return not any(self.options.has(f"{report}-partitions") for report in reports)

    def _is_reported(self, topic: str, partition: DescribedPartition, min_isr: int) -> bool:
        has = self.options.has
        in_sync = len(partition.isr)
        missing = self._replication_factor(topic, partition) - in_sync
        return (
            (has("under-replicated-partitions") and missing > 0)
            or (has("unavailable-partitions") and partition.leader not in self.live)
            or (has("under-min-isr-partitions") and (partition.leader is None or in_sync < min_isr))
            or (has("at-min-isr-partitions") and in_sync == min_isr)
        )

    def _replication_factor(self, topic: str, partition: DescribedPartition) -> int:
        """Return the replication factor, excluding any replicas that a reassignment is adding."""
        moving = self.reassignments.get(TopicPartition(topic, partition.partition))
        if moving is None or not set(partition.replicas) & {*moving.adding, *moving.removing}:
            return len(partition.replicas)
        return len(moving.replicas) - len(moving.adding)

    def _head(self, topic: DescribedTopic, first: DescribedPartition, configs: list[ConfigEntry]) -> str:
        values = {entry.name: entry for entry in configs}
        overridden = ",".join(
            f"{name}={_or_null(values[name].value)}"
            for name in hash_order(values)
            if not values[name].is_default
        )
        id_ = "" if topic.id == ZERO else f"\tTopicId: {format_uuid(topic.id)}"
        return (
            f"Topic: {topic.name}{id_}\tPartitionCount: {len(topic.partitions)}"
            f"\tReplicationFactor: {self._replication_factor(topic.name, first)}\tConfigs: {overridden}\n"
        )

    def _line(self, topic: str, partition: DescribedPartition) -> str:
        leader = "none" if partition.leader is None else partition.leader
        moving = self.reassignments.get(TopicPartition(topic, partition.partition))
        change = ""
        if moving is not None:
            change = f"\tAdding Replicas: {_ids(moving.adding)}\tRemoving Replicas: {_ids(moving.removing)}"
        return (
            f"\tTopic: {topic}\tPartition: {partition.partition}\tLeader: {leader}"
            f"\tReplicas: {_ids(partition.replicas)}\tIsr: {_ids(partition.isr)}{change}"
            f"\tElr: {_ids(partition.elr)}\tLastKnownElr: {_ids(partition.last_known_elr)}\n"
        )


def _ids(brokers: Sequence[int] | None) -> str:
    return "N/A" if brokers is None else ",".join(str(broker) for broker in brokers)


def _or_null(value: str | None) -> str:
    return "null" if value is None else value
