"""Implements `kafka-consumer-groups --reset-offsets`."""

import sys

from ottla.cli.group_tools.command import print_error
from ottla.cli.group_tools.csv_plan import Plan, format_plan
from ottla.cli.group_tools.partitions import check_partitions, resolve_partitions
from ottla.cli.group_tools.reset_scenarios import Scenarios
from ottla.cli.java.exceptions import execution_failure, runtime_failure
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.kafka.consumer_groups.listing import chosen_groups
from ottla.client.administering.groups import fetch_group_description
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets, fetch_offsets
from ottla.client.core.admin.groups import GroupState, NotAConsumerGroup
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition


async def reset_offsets(cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> None:
    plan: Plan = {}
    groups = await chosen_groups(cluster, options, timeout_ms)
    resetter = _OffsetResetter(cluster, usage, options, timeout_ms)
    for group in hash_order(groups):
        plan[group] = await resetter.reset(group)

    plan = {group: plan[group] for group in hash_order(plan)}
    if options.has("export"):
        sys.stdout.write(format_plan(plan, with_group=len(options.texts("group")) != 1) + "\n")
    else:
        sys.stdout.write(format_plan_table(plan))


class _OffsetResetter:
    """Resets group offsets as requested on the command line."""

    def __init__(self, cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> None:
        self._cluster = cluster
        self._usage = usage
        self._options = options
        self._timeout_ms = timeout_ms
        self._scenarios = Scenarios(cluster, usage, options, timeout_ms)

    async def reset(self, group: str) -> dict[TopicPartition, int]:
        """Compute a group's new offsets, and commit them if `--execute` was given."""
        if not can_reset(group, await self._state(group)):
            return {}

        partitions = await self._partitions(group)
        await check_partitions(self._cluster, partitions)
        offsets = await self._scenarios.offsets(group, partitions)
        if self._options.has("execute"):
            await commit_plan(self._cluster, group, offsets, self._timeout_ms)
        return {name: offsets[name] for name in hash_order(offsets, partition_hash)}

    async def _state(self, group: str) -> GroupState:
        try:
            return (await fetch_group_description(self._cluster, group, self._timeout_ms)).state
        except ApiError as error:
            if error.code is ErrorCode.GROUP_ID_NOT_FOUND:
                return GroupState.DEAD
            raise runtime_failure(execution_failure(error)) from error
        except (CallTimedOut, NotAConsumerGroup) as error:
            raise runtime_failure(execution_failure(error)) from error

    async def _partitions(self, group: str) -> list[TopicPartition]:
        options = self._options
        if options.has("all-topics"):
            committed = await self._cluster.call(fetch_offsets(group, None), self._timeout_ms)
            return hash_order(committed, partition_hash)
        if options.has("topic"):
            return await resolve_partitions(self._cluster, options.texts("topic"))
        if not options.has("from-file"):
            self._usage.end("One of the reset scopes should be defined: --all-topics, --topic.")
        return []


def can_reset(group: str, state: GroupState) -> bool:
    """Return whether a group is inactive, printing an error if it isn't."""
    is_inactive = state in (GroupState.EMPTY, GroupState.DEAD)
    if not is_inactive:
        print_error(
            f"Assignments can only be reset if the group '{group}' is inactive, but the current state is "
            f"{state.value}."
        )
    return is_inactive


async def commit_plan(
    cluster: Cluster, group: str, offsets: dict[TopicPartition, int], timeout_ms: int
) -> None:
    """Commit a group's new offsets, raising ApiError if the broker rejects any of them."""
    if offsets:
        committed = {name: CommittedOffset(offset) for name, offset in offsets.items()}
        for code in (await cluster.call(commit_offsets(group, committed), timeout_ms)).values():
            if code is not ErrorCode.NONE:
                raise ApiError(code)


def plan_rows(plan: Plan) -> list[tuple[str, str, str, str]]:
    """Return a plan's header row and data rows, or an empty list if the plan has no groups."""
    rows = [("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET")] if plan else []
    return rows + [
        (group, topic_partition.topic, str(topic_partition.partition), str(offset))
        for group, offsets in plan.items()
        for topic_partition, offset in offsets.items()
    ]


def format_plan_table(plan: Plan) -> str:
    """Format the groups' new offsets as a table."""
    group_width = max(15, *(len(group) for group in plan), 0)
    topic_width = max(
        15, *(len(topic_partition.topic) for offsets in plan.values() for topic_partition in offsets), 0
    )
    lines = [
        f"\n{group:{group_width}} {topic:{topic_width}} {index:10} {offset}"
        for group, topic, index, offset in plan_rows(plan)
    ]
    return "".join(lines) + "\n"
