"""Enforces the constraints that apply regardless of load: replication factor and rack awareness."""

from ottla.operations.planner.layout import PlanningError
from ottla.operations.planner.placement import FREE_SPACE_SHARE_MAX, Placement
from ottla.protocol.ids import TopicPartition


def resize(placement: Placement, name: TopicPartition, factor: int) -> None:
    """Add or remove replicas until the partition has `factor` of them. Raises PlanningError."""
    if factor > len(placement.racks):
        raise PlanningError(
            f"Topic {name.topic} needs {factor} brokers for its replicas, but the cluster would have only "
            f"{len(placement.racks)}. Add a broker, or lower the topic's replication factor."
        )

    while len(placement.replicas[name]) > factor:
        placement.remove(name, _most_dispensable(placement, name))
    while len(placement.replicas[name]) < factor:
        destination = _best_destination(placement, name)
        if not placement.has_room(name, destination):
            raise PlanningError(
                f"{name} holds {placement.partitions[name].size:,} bytes, and broker {destination} has no "
                "room for it, nor does any other broker in a suitable rack. A plan uses at most "
                f"{FREE_SPACE_SHARE_MAX:.0%} of the free space. Add disk space or a broker, or delete "
                "records."
            )
        placement.add(name, destination)


def spread_over_racks(placement: Placement, name: TopicPartition) -> None:
    """Move replicas from crowded racks to racks that hold fewer of them, as far as space allows."""
    replicas = placement.replicas[name]
    while len(replicas) < len(placement.racks) and _has_crowded_rack(placement, replicas):
        source = _most_dispensable(placement, name)
        destination = _best_destination(placement, name)
        if placement.rack_gain(name, source, destination) <= 0 or not placement.has_room(name, destination):
            return
        placement.remove(name, source)
        placement.add(name, destination)


def _has_crowded_rack(placement: Placement, replicas: list[int]) -> bool:
    """Return whether one rack holds at least two more of the replicas than another."""
    racks = [placement.racks[replica] for replica in replicas]
    counts = [racks.count(rack) for rack in set(racks)]
    return max(counts) - (min(counts) if len(counts) == placement.rack_count else 0) > 1


def _most_dispensable(placement: Placement, name: TopicPartition) -> int:
    replicas = placement.replicas[name]
    return max(
        replicas,
        key=lambda broker: (
            placement.count_in_same_rack(broker, replicas),
            broker not in placement.partitions[name].isr,
            broker != replicas[0],
            placement.counts[broker],
        ),
    )


def _best_destination(placement: Placement, name: TopicPartition) -> int:
    replicas = placement.replicas[name]
    racks = [placement.racks[replica] for replica in replicas]
    return min(
        (broker for broker in placement.racks if broker not in replicas),
        key=lambda broker: (
            racks.count(placement.racks[broker]),
            not placement.has_room(name, broker),
            placement.counts[broker],
            placement.topic_counts[broker][name.topic],
            placement.bytes[broker],
        ),
    )
