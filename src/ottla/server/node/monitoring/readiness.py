"""Decides whether a node has caught up since it started."""

from ottla.protocol.ids import TopicPartition
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.runtime.quorum.node_metadata import NodeMetadata


class Readiness:
    """The state behind `/ready`. Once caught up, a node stays ready until it stops or is fenced.

    Otherwise, one node's failure could cause a load balancer to remove the healthy nodes too.
    """

    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self._has_caught_up = False
        self._behind: set[TopicPartition] = set()
        """The replicas that were still catching up at the last check."""

    def reason_not_ready(
        self, metadata: NodeMetadata | None, *, is_stopping: bool, is_fenced: bool
    ) -> str | None:
        """Return a sentence explaining why the node is not ready, or None if it is ready.

        `metadata` is None until the node has started.
        """
        if is_stopping:
            return "The node is stopping."
        if metadata is not None and is_fenced:
            self._has_caught_up = False
            return "The broker is fenced, or no controller is acknowledging its heartbeats."

        reason = None if self._has_caught_up else self._reason_behind(metadata)
        self._has_caught_up = reason is None
        return reason

    def _reason_behind(self, metadata: NodeMetadata | None) -> str | None:
        if metadata is None or not metadata.caught_up.is_set():
            return "The node is starting: it is waiting for the controllers or loading its logs."

        self._behind = self._replicas_behind(metadata.image)
        return f"Replicas that are still catching up: {len(self._behind)}." if self._behind else None

    def _replicas_behind(self, image: MetadataImage) -> set[TopicPartition]:
        """Return this node's replicas that have yet to rejoin their ISR.

        Replicas that are on a failed disk or are being added by a reassignment don't count. A replica of a
        leaderless partition has nothing to copy, so it only counts if the leader failed while this node was
        catching up.
        """
        node_id = self._node_id
        return {
            TopicPartition(topic.name, index)
            for topic in image.topics.sorted_by_name()
            for index, partition in topic.sorted_partitions()
            if node_id not in partition.isr
            and node_id in partition.replicas
            and node_id not in partition.adding_replicas
            and image.brokers.has_online_replica(node_id, partition)
            and (partition.leader != NO_LEADER or (topic.name, index) in self._behind)
        }
