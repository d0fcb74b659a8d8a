"""Implements `kafka-streams-groups --reset-offsets` and `--delete-offsets`."""

import sys

from ottla.cli.group_tools.command import print_error
from ottla.cli.group_tools.csv_plan import Plan, format_plan
from ottla.cli.group_tools.listing import chosen_groups
from ottla.cli.group_tools.partitions import check_partitions, resolve_partitions
from ottla.cli.group_tools.reset_scenarios import Scenarios
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.kafka.consumer_groups.delete_offsets import delete_offsets_of
from ottla.cli.kafka.consumer_groups.reset import can_reset, commit_plan, plan_rows
from ottla.cli.kafka.streams_groups.internal_topics import internal_topics
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.groups import GroupType
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.client.core.admin.topics import delete_topics
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition


async def reset_offsets(cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> None:
    plan: Plan = {}
    scenarios = Scenarios(cluster, usage, options, timeout_ms)
    for group in await chosen_groups(cluster, GroupType.STREAMS, options, timeout_ms):
        state = (await cluster.call(describe_streams_group(group), timeout_ms)).state
        if not can_reset(group, state):
            plan[group] = {}
            continue

        partitions = await _partitions(cluster, group, usage, options, timeout_ms)
        offsets = await scenarios.offsets(group, partitions)
        plan[group] = {name: offsets[name] for name in hash_order(offsets, partition_hash)}
        if options.has("execute"):
            await commit_plan(cluster, group, offsets, timeout_ms)
            await _delete_internal_topics(cluster, group, options, timeout_ms)

    if options.has("export"):
        sys.stdout.write(format_plan(plan, with_group=len(options.texts("group")) != 1) + "\n")
    else:
        sys.stdout.write(_table(plan))


async def delete_offsets(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    group = options.text("group") or ""
    topics = options.texts("input-topic")
    if options.has("all-input-topics"):
        partitions = await _input_partitions(cluster, group, timeout_ms)
        topics = [f"{topic_partition.topic}:{topic_partition.partition}" for topic_partition in partitions]
    await delete_offsets_of(cluster, group, topics, timeout_ms)


async def _input_partitions(cluster: Cluster, group: str, timeout_ms: int) -> list[TopicPartition]:
    """Return the source topic partitions for which the group has committed offsets."""
    described = await cluster.call(describe_streams_group(group), timeout_ms)
    sources = {topic for subtopology in described.subtopologies for topic in subtopology.source_topics}
    committed = await cluster.call(fetch_offsets(group, None), timeout_ms)
    return [
        topic_partition
        for topic_partition in hash_order(committed, partition_hash)
        if topic_partition.topic in sources
    ]


async def _partitions(
    cluster: Cluster, group: str, usage: Usage, options: Options, timeout_ms: int
) -> list[TopicPartition]:
    if options.has("all-input-topics"):
        return await _input_partitions(cluster, group, timeout_ms)

    if options.has("input-topic"):
        partitions = await resolve_partitions(cluster, options.texts("input-topic"))
        await check_partitions(cluster, partitions)
        committed = await cluster.call(fetch_offsets(group, None), timeout_ms)
        if all(name in committed for name in partitions):
            return partitions
        print_error(f"One or more topics are not part of the group '{group}'.")
    elif not options.has("from-file"):
        usage.end("One of the reset scopes should be defined: --all-input-topics, --input-topic.")
    return []


async def _delete_internal_topics(cluster: Cluster, group: str, options: Options, timeout_ms: int) -> None:
    topics = options.texts("delete-internal-topic")
    if options.has("delete-all-internal-topics"):
        topics = await internal_topics(cluster, group, timeout_ms)

    if topics:
        try:
            await cluster.call(delete_topics(topics), timeout_ms)
        except ApiError as error:
            if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise
            print_error(
                f"Deleting internal topics for group '{group}' failed because the topics do not exist."
            )


def _table(plan: Plan) -> str:
    """Format the groups' new offsets. Unlike in `kafka-consumer-groups`, the column widths are fixed."""
    lines = [
        f"\n{group:30} {topic:30} {index:10} {offset:15}" for group, topic, index, offset in plan_rows(plan)
    ]
    return "".join(lines) + "\n"
