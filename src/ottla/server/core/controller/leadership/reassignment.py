"""Computes a partition's replicas during a reassignment (KIP-455, `PartitionReassignmentReplicas`)."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.metadata.partitions import PartitionRegistration

Replicas = tuple[int, ...]


class Reassignment(NamedTuple):
    """A reassignment in progress. `replicas` includes both the adding and the removing replicas."""

    replicas: Replicas
    removing: Replicas
    adding: Replicas

    def completed(self, isr: Replicas) -> tuple[Replicas, Replicas] | None:
        """Return the final replicas and ISR, or None if the reassignment can't complete with `isr` yet."""
        if not self.removing and not self.adding:
            return None

        final_isr = without(isr, self.removing)
        final_replicas = without(self.replicas, self.removing)
        if self.removing and not (final_isr and final_replicas):
            return None

        # All added replicas must be in sync, because a new broker may be unhealthy.
        if not set(self.adding) <= set(final_isr):
            return None
        # If the replication factor decreases, completing the reassignment early would shrink the ISR
        # unnecessarily.
        if len(self.adding) < len(self.removing) and not set(final_replicas) <= set(final_isr):
            return None

        return final_replicas, final_isr


class Revert(NamedTuple):
    """The state after cancelling a reassignment. `unclean` is true if no in-sync replica remains."""

    replicas: Replicas
    isr: Replicas
    unclean: bool


def reassign(current: Replicas, target: Replicas) -> Reassignment:
    """Return the first step of a reassignment from `current` to `target`."""
    removing = tuple(sorted(set(current) - set(target)))
    adding = tuple(sorted(set(target) - set(current)))
    return Reassignment((*target, *removing), removing, adding)


def revert_reassignment(partition: PartitionRegistration) -> Revert:
    """Cancel a reassignment: keep the replicas that were to be removed, and remove the added ones."""
    replicas = without(partition.replicas, partition.adding_replicas)
    isr = without(partition.isr, partition.adding_replicas)
    if isr:
        return Revert(replicas, isr, unclean=False)

    if not replicas:
        raise ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "Invalid replica assignment: addingReplicas contains all replicas.",
        )
    return Revert(replicas, replicas[:1], unclean=True)


def without(replicas: Replicas, removed: Replicas) -> Replicas:
    return tuple(replica for replica in replicas if replica not in removed)
