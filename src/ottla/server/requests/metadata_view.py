"""Leaders, replicas and the controller in responses to clients, which depend on the listener."""

from collections.abc import Sequence

from ottla.protocol.errors import ErrorCode
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from ottla.server.requests.context import RequestContext


def usable_leader(
    partition: PartitionRegistration, context: RequestContext, *, has_listener_error: bool
) -> tuple[ErrorCode, int]:
    """Return NONE and the leader, or LEADER_NOT_AVAILABLE or LISTENER_NOT_FOUND and -1.

    `has_listener_error` means that the version of the request supports LISTENER_NOT_FOUND. A leader that has
    just failed counts as unavailable. Otherwise librdkafka would wait one or two seconds before it retries.
    """
    leader = context.image.brokers.get(partition.leader)
    if leader is None or leader.fenced or leader.id in context.lost_leaders:
        return ErrorCode.LEADER_NOT_AVAILABLE, NO_LEADER
    if leader.endpoint(context.listener.name) is None:
        known = ErrorCode.LISTENER_NOT_FOUND
        return (known if has_listener_error else ErrorCode.LEADER_NOT_AVAILABLE), NO_LEADER
    return ErrorCode.NONE, partition.leader


def offline_replicas(partition: PartitionRegistration, context: RequestContext) -> list[int]:
    """Return the replicas whose broker is fenced, or whose log directory is offline."""
    return [replica for replica in partition.replicas if not _is_online(replica, partition, context)]


def controller_for_clients(alive: Sequence[int], context: RequestContext) -> int:
    """Return the broker to which clients send requests for the controller, or -1 if none is alive.

    Every broker forwards them, and Apache Kafka returns a random one. If that has just failed, the admin
    client of librdkafka retries until the request times out. Therefore return this broker if possible.
    """
    if context.node_id in alive:
        return context.node_id
    return alive[context.entropy.below(len(alive))] if alive else -1


def _is_online(replica: int, partition: PartitionRegistration, context: RequestContext) -> bool:
    broker = context.image.brokers.get(replica)
    directory = partition.directory(replica)
    return (
        broker is not None
        and not broker.fenced
        and directory is not None
        and broker.has_online_directory(directory)
    )
