"""Decides whether a starting broker withholds a replica from elections.

A log is *shortened* if it ends below its checkpointed recovery point: it has lost records that were on disk.
If it became the leader, the intact replicas would truncate their logs to match it. So its broker *withholds*
it, by assigning it to LOST_DIRECTORY, until another broker leads. Controllers elect no such replica.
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
    """Return whether `broker` withholds its replica of `partition` at this start.

    Only the metadata remembers that an earlier start has withheld the replica. An operator releases it with a
    clean restart while no other replica can lead. A second crash or a rolling restart does not release it.
    """
    others = [replica for replica in partition.replicas if replica != broker]
    if not others or has_other_leader(broker, partition):
        return False
    if partition.directory(broker) == LOST_DIRECTORY:
        return has_crashed or any(brokers.is_eligible(other, partition) for other in others)
    return is_shortened and broker in (*partition.isr, *partition.elr, *partition.last_known_elr)
