"""Sample states for a small cluster."""

from typing import Any

from ottla.client.core.admin.topics import DescribedPartition
from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.protocol.ids import TopicPartition

ORDERS = TopicPartition("orders", 0)
BROKER, BOTH = ("broker",), ("broker", "controller")


def cluster(
    leader: int | None = 1, isr: tuple[int, ...] = (1, 2), down: int = 0, **facts: Any
) -> ClusterState:
    """Return a cluster of two nodes. The broker `down` is fenced."""
    nodes = [
        NodeState(1, BOTH, "a:9092", leads_quorum=True, metadata_lag=0),
        NodeState(2, BROKER, "b:9092", is_fenced=down == 2, metadata_lag=0),
    ]
    partitions = {ORDERS: DescribedPartition(0, leader, (1, 2), isr, None, None)}
    return ClusterState("id", "a:9092", nodes, partitions, **facts)
