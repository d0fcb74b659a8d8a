"""Kill partition leaders and active controllers in a mixed cluster, five nodes from each implementation."""

from collections import Counter

from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import OurCluster
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.waiting import wait_until
from tests.system.interchange.quorum.mixed_quorum import controllers, kill_the_leader, let_lead

_KILLS = 5


def check_killed_leaders(orders: Replicated, cluster: OurCluster) -> None:
    """Kill leaders under load. Check that no record is lost or duplicated and that replicas are equal."""
    with Traffic(orders) as traffic:
        kill_leaders_of(orders, cluster)
        kill_active_controllers(cluster)
    traffic.check()
    until_logs_are_equal(orders, cluster)


def kill_leaders_of(orders: Replicated, cluster: OurCluster) -> None:
    """Kill the leader of a partition repeatedly, five times per implementation, and wait for a full ISR.

    The first two replicas lead alternately. In mixed clusters they run different implementations.
    """
    kills = Counter({type(node): 0 for node in cluster.nodes_with("broker")})
    while min(kills.values()) < _KILLS:
        kills[type(_kill_the_leader_of(orders, cluster))] += 1


def _kill_the_leader_of(orders: Replicated, cluster: OurCluster) -> OttlaNode:
    """Kill the leader, wait for a new one and restart the killed broker. Returns the killed node."""
    leader = orders.leader
    killed = cluster.nodes[leader]
    killed.kill()
    wait_until(lambda: orders.leader not in (-1, leader), "another leader")
    cluster.start_stopped()
    wait_until(lambda: orders.isr == sorted(orders.replicas), "a full ISR")
    return killed


def kill_active_controllers(cluster: OurCluster) -> None:
    """Let each implementation become the active controller five times, and kill it each time."""
    by_kind: dict[type, list[int]] = {}
    for node_id in controllers(cluster):
        by_kind.setdefault(type(cluster.nodes[node_id]), []).append(node_id)
    for kind in by_kind.values():
        for _ in range(_KILLS):
            let_lead(cluster, kind)
            kill_the_leader(cluster)


def until_logs_are_equal(orders: Replicated, cluster: OurCluster) -> None:
    """Wait until the segments of all replicas are equal."""
    replicas = [cluster.nodes[node_id] for node_id in orders.replicas]
    wait_until(lambda: len({orders.log_of(node) for node in replicas}), "equal logs", equals=1)
