"""Expresses a simulated cluster's true state and a report's claims as comparable sentences."""

import re
from collections.abc import Iterator, Mapping
from itertools import product
from typing import Any

from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.sim.cluster.roles import Role, find_holder
from tests.sim.availability.busy_cluster import BusyCluster
from tests.sim.availability.traffic import PARTITIONS

_CLAIMS = {
    r"No controller is active": "no controller is active",
    r"No active controller is responding": "a broker lacks a working controller",
    r"Clients can still read and write, but": "all clients go on",
    r"Broker (\d+) \S+ is down": "{} is down",
    r"Broker (\d+) (?:\S+ )?is fenced": "{} is fenced",
    r"decommission (\d+)": "{} is fenced",
    r"--election-type unclean|Why .* offline\?": "a partition has no leader",
    r"Producers with acks=all are rejected": "a partition lacks replicas",
    r"aren't keeping up|No other broker is keeping up": "a partition lacks replicas",
    r"no responding leader|no leader is responding": "a partition has no leader",
    r"have waited for": "a client waits",
    r"on broker (\d+) is full": "the disk of {} is full",
    r"is a voter|are voters|can't be created|not registered": "the cluster is misconfigured",
}
"""Patterns in findings and their advice, each with the fact that it needs."""


def claims(report: Mapping[str, Any]) -> Iterator[str]:
    """Yield the facts that the output of `--json` needs."""
    for node in report["nodes"]:
        if node["state"] not in ("unreachable", "unknown"):
            yield f"{node['id']} is {node['state']}"
        if node["activeController"]:
            yield f"{node['id']} is the active controller"
    for partition in map(str, PARTITIONS):
        if partition in report["partitions"]["offline"]:
            yield f"{partition} has no leader"
        if partition in report["partitions"]["underReplicated"]:
            yield f"{partition} lacks replicas"
    if report["survivesPowerCut"] is not None:
        yield f"fsync is {report['survivesPowerCut']}"
    for sentence, (pattern, fact) in product(sentences(report), _CLAIMS.items()):
        if match := re.search(pattern, sentence):
            yield fact.format(*match.groups())


def sentences(report: Mapping[str, Any]) -> Iterator[str]:
    """Yield the findings and explanations, with their advice."""
    for finding in report["findings"]:
        yield f"{finding['message']} {finding['remedy']}"
    for explanation in report["explanations"]:
        yield f"{explanation.question} {explanation.answer}"
        yield from (" ".join(suggestion.command) for suggestion in explanation.suggestions)


def facts(cluster: BusyCluster) -> Iterator[str]:
    """Yield what is true at this moment."""
    is_waiting = cluster.traffic.stopped_since(cluster.world.loop.time() - 3)
    yield "a client waits" if is_waiting else "all clients go on"
    for machine in cluster.world.machines.values():
        yield f"{machine.config.node_id} is {'up' if machine.node else 'down'}"
        disk = machine.disk
        if disk.capacity_bytes and disk.used_bytes + disk.foreign_bytes > 0.9 * disk.capacity_bytes:
            yield f"the disk of {machine.config.node_id} is full"
    yield from _quorum_facts(cluster)
    if any(machine.node and machine.node.replica for machine in cluster.machines):
        yield from _metadata_facts(cluster)


def _quorum_facts(cluster: BusyCluster) -> Iterator[str]:
    active = find_holder(Role.ACTIVE, cluster.members)
    yield f"{active.config.node_id} is the active controller" if active else "no controller is active"
    if not any(broker.node for broker in cluster.brokers):
        yield "a broker lacks a working controller"  # only a broker can pass on a controller's response
    for machine in cluster.machines:
        is_cut_off = not active or cluster.world.network.is_cut(machine.host, active.host)
        if is_cut_off or not machine.node or machine.disk._hangs:  # a voter fetches only after its fsync
            yield f"{machine.config.node_id} is out of quorum"
        if is_cut_off and machine.node and machine in cluster.brokers:
            yield "a broker lacks a working controller"


def _metadata_facts(cluster: BusyCluster) -> Iterator[str]:
    image = cluster.image
    yield from (f"{broker.id} is fenced" for broker in image.brokers.sorted() if broker.fenced)
    for partition in PARTITIONS:
        state = image.topics.partition(*partition)
        if state and state.leader == NO_LEADER:
            yield from (f"{partition} has no leader", "a partition has no leader")
        if state and len(state.isr) < len(state.replicas):
            yield from (f"{partition} lacks replicas", "a partition lacks replicas")
