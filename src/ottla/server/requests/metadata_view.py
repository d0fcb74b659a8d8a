"""The cluster's leaders, replicas and controller, as seen by the clients of a given listener."""

from collections.abc import Sequence

from ottla.protocol.errors import ErrorCode
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from ottla.server.requests.context import RequestContext


class ReplicaView:
    """The state of the replicas in one metadata image.

    Results are cached, because many partitions share the same results.
    """

    __slots__ = ("_brokers", "_context", "_leaders", "_no_listener", "_offline")

    def __init__(self, context: RequestContext, *, has_listener_error: bool) -> None:
        """Set `has_listener_error` if this request version supports LISTENER_NOT_FOUND."""
        self._context = context
        self._brokers = context.image.brokers
        self._no_listener = (
            ErrorCode.LISTENER_NOT_FOUND if has_listener_error else ErrorCode.LEADER_NOT_AVAILABLE
        )
        self._leaders: dict[int, tuple[ErrorCode, int]] = {}
        self._offline: dict[object, list[int]] = {}

    def usable_leader(self, partition: PartitionRegistration) -> tuple[ErrorCode, int]:
        """Return an error code and the leader's id, which is -1 unless the code is NONE.

        The possible errors are LEADER_NOT_AVAILABLE and LISTENER_NOT_FOUND. A leader that has just failed is
        reported as unavailable, because librdkafka would otherwise wait a second or two before retrying.
        """
        if partition.leader not in self._leaders:
            self._leaders[partition.leader] = self._check_leader(partition.leader)
        return self._leaders[partition.leader]

    def is_reachable(self, broker_id: int) -> bool:
        """Return whether a broker is registered, is not fenced, and has the client's listener."""
        broker = self._brokers.get(broker_id)
        listener = self._context.listener.name
        return broker is not None and not broker.fenced and broker.endpoint(listener) is not None

    def offline_replicas(self, partition: PartitionRegistration) -> list[int]:
        """Return the replicas whose broker is not reachable or whose directory is offline.

        The returned list is shared between partitions, so the caller must not modify it.
        """
        placement = partition.replicas, partition.directories
        if placement not in self._offline:
            self._offline[placement] = [
                replica
                for replica, directory in zip(*placement, strict=True)
                if not self._is_online(replica, directory)
            ]
        return self._offline[placement]

    def _check_leader(self, broker_id: int) -> tuple[ErrorCode, int]:
        leader = self._brokers.get(broker_id)
        if leader is None or leader.fenced or broker_id in self._context.lost_leaders:
            return ErrorCode.LEADER_NOT_AVAILABLE, NO_LEADER
        if leader.endpoint(self._context.listener.name) is None:
            return self._no_listener, NO_LEADER
        return ErrorCode.NONE, broker_id

    def _is_online(self, broker_id: int, directory: bytes) -> bool:
        broker = self._brokers.get(broker_id)
        return broker is not None and self.is_reachable(broker_id) and broker.has_online_directory(directory)


def controller_for_clients(alive: Sequence[int], context: RequestContext) -> int:
    """Return the broker that clients should send controller requests to, or -1 if none is alive.

    Any broker can forward these requests, so Apache Kafka picks one at random. But if that broker has just
    failed, librdkafka's admin client keeps retrying until the request times out. To avoid that, we return
    this broker whenever possible.
    """
    if context.node_id in alive:
        return context.node_id
    return alive[context.entropy.below(len(alive))] if alive else -1
