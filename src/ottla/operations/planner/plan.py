"""Plans the moves for a goal: required changes first, then balancing replicas, bytes and leaders."""

from collections.abc import Iterator

from ottla.operations.planner.constraints import resize, spread_over_racks
from ottla.operations.planner.layout import Broker, BrokerDown, Goal, Layout, Move, PlanningError
from ottla.operations.planner.leader_balancer import LeaderBalancer
from ottla.operations.planner.placement import Placement
from ottla.operations.planner.replica_balancer import ReplicaBalancer
from ottla.protocol.ids import TopicPartition


def plan_moves(layout: Layout, goal: Goal) -> list[Move]:
    """Return the moves that reach the goal, including those in progress. Raises PlanningError."""
    _check_topics(layout, goal)
    partitions = {
        name: partition for name, partition in sorted(layout.partitions.items()) if goal.covers(name)
    }
    # The selected topics are balanced among themselves, but a required replica goes wherever the total load
    # is lowest.
    placement = Placement(_staying_brokers(layout, goal), partitions if goal.balance else layout.partitions)

    changeable = []
    for name in sorted(partitions, key=lambda name: -partitions[name].size):  # small ones fit anywhere
        factor = goal.replication_factor or len(partitions[name].moving_to or partitions[name].replicas)
        if len(placement.replicas[name]) != factor:
            resize(placement, name, factor)
            changeable.append(name)

    if goal.balance:
        changeable = [name for name, partition in partitions.items() if partition.leader is not None]
        at_rest = [name for name in changeable if partitions[name].moving_to is None]
        for name in at_rest:
            spread_over_racks(placement, name)
        ReplicaBalancer(placement, at_rest).balance()
    LeaderBalancer(placement, changeable).balance()

    return sorted(_moves(placement, goal))


def moves_in_progress(layout: Layout, goal: Goal) -> list[Move]:
    """Return the ongoing moves that involve the goal's leaving brokers.

    If no brokers are leaving, return the ongoing moves for the goal's topics instead.
    """
    return [
        Move(name, partition.replicas, partition.moving_to, partition.size, has_started=True)
        for name, partition in sorted(layout.partitions.items())
        if partition.moving_to and _concerns(goal, name, partition.replicas)
    ]


def _concerns(goal: Goal, name: TopicPartition, replicas: tuple[int, ...]) -> bool:
    return not goal.leaving.isdisjoint(replicas) if goal.leaving else goal.covers(name)


def _check_topics(layout: Layout, goal: Goal) -> None:
    if unknown := goal.topics - {name.topic for name in layout.partitions}:
        raise PlanningError(f"There is no topic {min(unknown)}.")
    factor = goal.replication_factor
    for name, partition in layout.partitions.items():
        if factor and goal.covers(name) and factor < min(partition.min_isr, len(partition.replicas)):
            raise PlanningError(
                f"Topic {name.topic} has min.insync.replicas={partition.min_isr}, which is more than the "
                f"replication factor {factor}. Lower that setting first."
            )


def _staying_brokers(layout: Layout, goal: Goal) -> dict[int, Broker]:
    """Return the brokers that can receive replicas.

    A broker that is down is ignored only if it holds no replicas.
    """
    brokers = {
        id_: broker
        for id_, broker in sorted(layout.brokers.items())
        if broker.is_up and id_ not in goal.leaving
    }

    used = {
        broker
        for partition in layout.partitions.values()
        for broker in partition.moving_to or partition.replicas
    }
    if down := used - brokers.keys() - goal.leaving:
        raise BrokerDown(
            f"Broker {min(down)} hosts replicas, but is down or unreachable. Start it. If it will never "
            f"return, decommission {','.join(map(str, sorted(down | goal.leaving)))}."
        )
    if not brokers:
        raise PlanningError("No running broker would be left. Add a broker first.")

    without_rack = [id_ for id_, broker in brokers.items() if broker.rack is None]
    if 0 < len(without_rack) < len(brokers):
        raise PlanningError(
            f"Broker {without_rack[0]} has no broker.rack, but other brokers do. Set it on all or none."
        )
    return brokers


def _moves(placement: Placement, goal: Goal) -> Iterator[Move]:
    for name, partition in placement.partitions.items():
        after = tuple(placement.replicas[name])
        has_started = partition.moving_to is not None
        is_changed = after != (partition.moving_to or partition.replicas)
        is_continued = has_started and _concerns(goal, name, partition.replicas)
        needs_election = (
            goal.balance and partition.leader not in (None, after[0]) and after[0] in partition.isr
        )

        if not (is_changed or is_continued or needs_election):
            continue
        if partition.leader is None:
            raise BrokerDown(
                f"{name} has no leader, so it can't be copied. Start or restart its brokers "
                f"({','.join(map(str, partition.replicas))}), or delete the topic."
            )
        yield Move(name, partition.replicas, after, partition.size, has_started)
