"""Decides whether a broker should withhold a replica from elections at startup.

A log is *shortened* if it ends below its checkpointed recovery point, which means that it has lost records
that were on disk. If that replica became the leader, the intact replicas would truncate their logs to match.
The broker therefore *withholds* the replica, by assigning it to LOST_DIRECTORY, until another broker is the
leader. Controllers never elect such a replica.
"""

from ottla.protocol.uuid import LOST_DIRECTORY
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration


def has_other_leader(broker: int, partition: PartitionRegistration) -> bool:
    return partition.leader not in (NO_LEADER, broker)


def must_withhold(
    broker: int,
    partition: PartitionRegistration,
    brokers: BrokersImage,
    *,
    is_shortened: bool,
    has_crashed: bool,
) -> bool:
    """Return whether `broker` must withhold its replica of `partition` during this startup.

    If an earlier startup withheld the replica, the only evidence of that is in the metadata. An operator can
    release the replica by restarting the broker cleanly while no other replica is able to lead. A second
    crash or a rolling restart doesn't release the replica.
    """
    others = [replica for replica in partition.replicas if replica != broker]
    if not others or has_other_leader(broker, partition):
        return False
    if partition.directory(broker) == LOST_DIRECTORY:
        return has_crashed or any(brokers.is_eligible(other, partition) for other in others)
    return is_shortened and broker in (*partition.isr, *partition.elr, *partition.last_known_elr)
