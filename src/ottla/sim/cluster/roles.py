"""Finds the node that holds a role, such as active controller, so that fault plans can target roles."""

from enum import Enum

from ottla.java.hash_order import partition_for_key
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.server.core.raft.roles.leader import Leader
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.cluster.members import OFFSETS_PARTITIONS, Members
from ottla.sim.machine import SimMachine

ORDERS = "orders"
"""The topic that clients produce to and consume from."""


class Role(Enum):
    """A role that a planned fault can target."""

    ACTIVE = "the active controller"
    LEADER = "the leader"
    """The first partition's leader."""
    FOLLOWER = "a follower"
    OTHER_FOLLOWER = "the other follower"
    COORDINATOR = "the coordinator"
    """The consumer group's coordinator."""
    TRANSACTIONS = "the transaction coordinator"


def find_holder(role: Role, members: Members) -> SimMachine | None:
    """Return the node that currently holds the role, if any."""
    match role:
        case Role.ACTIVE:
            return _active_controller(members)
        case Role.LEADER:
            return _leader(members, TopicPartition(ORDERS, 0))
        case Role.FOLLOWER | Role.OTHER_FOLLOWER:
            leader = _leader(members, TopicPartition(ORDERS, 0))
            followers = [broker for broker in members.brokers if broker is not leader]
            return followers[0 if role is Role.FOLLOWER else 1]
        case Role.COORDINATOR:
            return group_coordinator(GROUP, members)
        case Role.TRANSACTIONS:
            return _leader(members, TopicPartition(TRANSACTION_STATE_TOPIC, 0))


def group_coordinator(group: str, members: Members) -> SimMachine | None:
    """Return the group's newest coordinator, if it has one."""
    partition = partition_for_key(group, OFFSETS_PARTITIONS)
    return _leader(members, TopicPartition(GROUP_METADATA_TOPIC, partition))


def _active_controller(members: Members) -> SimMachine | None:
    leading = [
        (replica.driver.core.epoch, machine)
        for machine in members.controllers
        if machine.node is not None and (replica := machine.node.replica) is not None
        if isinstance(replica.driver.core.replica.state, Leader)
    ]
    return max(leading, key=lambda candidate: candidate[0], default=(0, None))[1]


def _leader(members: Members, topic_partition: TopicPartition) -> SimMachine | None:
    """Return the running broker that leads the partition in the highest epoch."""
    leading = [
        (partition.replica.epoch, machine)
        for machine in members.brokers
        if machine.node is not None and machine.node.services is not None
        if (partition := partitions_of(machine.node).find(topic_partition.topic, topic_partition.partition))
        is not None
        if partition.leader is not None
    ]
    return max(leading, key=lambda candidate: candidate[0], default=(0, None))[1]
