"""Checks a live cluster to see whether a node can be stopped right now."""

import asyncio
from dataclasses import replace
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.fresh_reads import find_fresh_broker
from ottla.overview.cluster.state import SILENT_CONTROLLER_MS, ClusterState, NodeState
from ottla.overview.cluster.stopping import StopBlocker, stop_blockers
from ottla.overview.disks import require_visible_topics, survey_disks
from ottla.overview.findings import NotFound
from ottla.overview.phrases import join_with_and

_CONFIRMATION_DELAY_S: Final = SILENT_CONTROLLER_MS / 1000 + 0.6
"""How long it takes for a stopped controller to count as down. The margin is needed because the leader can
hold the controller's last fetch for up to 0.5 s."""


async def check_stop(cluster: Cluster, node_id: int) -> list[StopBlocker]:
    """Return the reasons why a node must not stop. Raises NotFound, ApiError or CallTimedOut."""
    state = await fetch_cluster(cluster)
    if not state.has_active_controller:
        return stop_blockers(state, _node(state, node_id))

    if len(state.controllers) > 1 and any(node.id == node_id for node in state.controllers):
        await asyncio.sleep(_CONFIRMATION_DELAY_S)  # another controller may have stopped a moment ago
    broker = await find_fresh_broker(cluster)
    fresh = Cluster([(broker.host, broker.port)], cluster.settings)
    try:
        return await _blockers(fresh, node_id, bootstrap=cluster.address)
    finally:
        await fresh.close()


async def _blockers(cluster: Cluster, node_id: int, bootstrap: str) -> list[StopBlocker]:
    state = replace(await fetch_cluster(cluster), bootstrap=bootstrap)
    node = _node(state, node_id)
    if "broker" in node.roles:
        survey = await survey_disks(cluster, sorted({node_id, *state.responding}))
        state = replace(state, disk_survey=survey)
        stored = {name.topic for disk in survey.disks if disk.broker == node_id for name in disk.sizes}
        await require_visible_topics(cluster, stored - {name.topic for name in state.partitions})
    return stop_blockers(state, node)


def _node(state: ClusterState, node_id: int) -> NodeState:
    nodes = {node.id: node for node in state.nodes}
    if node_id in nodes:
        return nodes[node_id]

    # Only an active controller can list all nodes.
    if node_id in state.observers or not state.has_active_controller:
        return NodeState(node_id, roles=(), address="?")
    raise NotFound(f"The cluster has no node {node_id}, only {join_with_and(nodes)}.")
