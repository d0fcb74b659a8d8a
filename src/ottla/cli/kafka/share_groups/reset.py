"""Implements `kafka-share-groups --reset-offsets`."""

import sys

from ottla.cli.group_tools.csv_plan import Plan, format_plan
from ottla.cli.group_tools.partitions import check_partitions, resolve_partitions
from ottla.cli.group_tools.reset_scenarios import Offsets, Scenarios
from ottla.cli.java.exceptions import ToolExit, message_of
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.kafka.consumer_groups.reset import format_plan_table
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState
from ottla.client.core.admin.share_groups import (
    alter_share_offsets,
    describe_share_group,
    fetch_share_offsets,
)
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ApiError, ErrorCode


class _ShareScenarios(Scenarios):
    async def committed_offsets(self, group: str) -> Offsets:
        """Fetch the start offset of each partition that the group has consumed from."""
        fetched = await self._cluster.call(fetch_share_offsets(group), self._timeout_ms)
        return {name: offsets.start_offset for name, offsets in fetched.items() if offsets is not None}


async def reset_offsets(cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> None:
    group = options.text("group") or ""
    await _check_empty(cluster, group, timeout_ms)

    if options.has("topic"):
        partitions = await resolve_partitions(cluster, options.texts("topic"))
    else:
        fetched = await cluster.call(fetch_share_offsets(group), timeout_ms)
        partitions = list(fetched)
    await check_partitions(cluster, partitions)

    offsets = await _ShareScenarios(cluster, usage, options, timeout_ms).offsets(group, partitions)
    if options.has("execute"):
        await cluster.call(alter_share_offsets(group, offsets), timeout_ms)

    ordered = {name: offsets[name] for name in hash_order(offsets, partition_hash)}
    plan: Plan = {group: ordered} if offsets else {}
    if options.has("export"):
        sys.stdout.write(format_plan(plan, with_group=False) + "\n")
    else:
        sys.stdout.write(format_plan_table(plan))


async def _check_empty(cluster: Cluster, group: str, timeout_ms: int) -> None:
    """Exit if the group has members or can't be described. A group that doesn't exist counts as empty."""
    try:
        state = (await cluster.call(describe_share_group(group), timeout_ms)).state
    except ApiError as error:
        if error.code is ErrorCode.GROUP_ID_NOT_FOUND:
            return
        reason = message_of(error)
    else:
        if state in (GroupState.EMPTY, GroupState.DEAD):
            return
        reason = f"Share group '{group}' is not empty."

    sys.stderr.write(f"{reason}\n")
    raise ToolExit(1)
