"""Selects the partition changes in a delta that affect one broker (`TopicsDelta.localChanges`)."""

from typing import NamedTuple

from ottla.server.core.metadata.delta import MetadataDelta, PartitionChange
from ottla.server.core.metadata.partitions import PartitionRegistration


class LocalChanges(NamedTuple):
    """Partitions to remove, lead and follow, each sorted by topic and partition."""

    removed: tuple[PartitionChange, ...]
    """Partitions that the broker no longer hosts, because the topic was deleted or the replica was
    reassigned."""
    leading: tuple[PartitionChange, ...]
    """Changed partitions that the broker leads, whether or not it was just elected."""
    following: tuple[PartitionChange, ...]

    def elected(self) -> tuple[PartitionChange, ...]:
        """Return the partitions in `leading` whose leader epoch has changed."""
        return tuple(
            change for change in self.leading if _leader_epoch(change.before) != _leader_epoch(change.after)
        )


def local_changes(delta: MetadataDelta, broker_id: int) -> LocalChanges:
    """Return the changes to partitions that have, or used to have, a replica on `broker_id`."""
    removed: list[PartitionChange] = []
    leading: list[PartitionChange] = []
    following: list[PartitionChange] = []

    for change in delta.partitions():
        if change.after is None or broker_id not in change.after.replicas:
            if change.before is not None and broker_id in change.before.replicas:
                removed.append(change)
        elif change.after.leader == broker_id:
            leading.append(change)
        else:
            following.append(change)

    return LocalChanges(tuple(removed), tuple(leading), tuple(following))


def _leader_epoch(partition: PartitionRegistration | None) -> int | None:
    return None if partition is None else partition.leader_epoch
