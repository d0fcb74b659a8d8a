"""Implements `kafka-consumer-groups --delete`."""

from ottla.cli.group_tools.deletion import delete_and_report
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.consumer_groups.listing import chosen_groups
from ottla.client.connecting.cluster import Cluster


async def delete_groups(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    groups = await chosen_groups(cluster, options, timeout_ms)
    await delete_and_report(cluster, "consumer", groups, {}, timeout_ms)
