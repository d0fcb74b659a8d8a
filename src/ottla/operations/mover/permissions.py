"""Checks the permissions for moves up front, so that a reassignment doesn't fail halfway through."""

from collections.abc import Sequence

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import cluster_permissions, permissions_by_topic
from ottla.operations.missing_permission import describe_missing_permission
from ottla.operations.planner.layout import Move
from ottla.protocol.authorization import Operation


async def move_permission_error(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    """Return an error message unless the user may move replicas, throttle them and unregister brokers."""
    on_cluster = await cluster.call(cluster_permissions())
    if Operation.ALTER not in on_cluster:
        return describe_missing_permission(cluster, Operation.ALTER)

    throttled = sorted({move.name.topic for move in moves if move.added})
    if not throttled:
        return None
    if Operation.ALTER_CONFIGS not in on_cluster:
        return describe_missing_permission(cluster, Operation.ALTER_CONFIGS, subject="Throttling the moves")
    for topic, operations in (await cluster.call(permissions_by_topic(throttled))).items():
        # A topic with no allowed operations at all has just been deleted.
        if operations and Operation.ALTER_CONFIGS not in operations:
            return describe_missing_permission(
                cluster, Operation.ALTER_CONFIGS, topic, subject="Throttling the moves"
            )
    return None
