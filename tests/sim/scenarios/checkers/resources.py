"""Limits on a node's memory, requests and files."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from ottla.protocol.topics import is_internal
from ottla.server.core.groups.types.classic import ClassicGroup
from ottla.server.requests.broker import Broker
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from ottla.sim.mount import OPEN_FILES_MAX

FETCH_SESSIONS_MAX: Final = 3
"""The configured limit for fetch sessions. The clients try to open more sessions than this."""
_DEADLINES_MAX = 2_500
"""Limit for the size of a node's deadline heap. Cancelled deadlines count until they are pruned."""
_FRAME_BYTES_MAX = 16 * 1024
"""The largest request of a run."""
_PRODUCING_MAX = 40
"""Limit for waiting produce requests. Requests of closed connections wait until they time out."""
_MEMBERS_MAX = 24
"""Limit for group members.

Only three clients join, but a crashed client's old member stays until its session times out after 6 s.
"""


class ObjectCount(NamedTuple):
    """The number of objects of one kind, and its limit."""

    what: str
    number: int
    limit: int


def check_bounds(machine: SimMachine, connections: int) -> None:
    """Check all limits for a node with this many open connections. Raises Violation."""
    for count in _object_counts(machine, connections):
        if count.number > count.limit:
            raise Violation(
                Invariant.BOUNDED_RESOURCES,
                f"the node holds {count.number} {count.what}, the limit is {count.limit}",
            )


def check_nothing_is_kept(broker: Broker) -> None:
    """Check that nothing is left after clients have stopped and timeouts are over. Raises Violation."""
    for partition in broker.partitions:
        if partition.waiting and not is_internal(partition.topic_partition.topic):
            raise Violation(
                Invariant.BOUNDED_RESOURCES,
                f"{partition.waiting} requests still wait for {partition.topic_partition}, "
                "but no client is connected",
            )
    for group in _groups_in_memory(broker):
        kept = len(group.members) + len(group.pending_join)
        raise Violation(
            Invariant.BOUNDED_RESOURCES, f"{group.id} still has {kept} members, but no client is connected"
        )


def _object_counts(machine: SimMachine, connections: int) -> Iterator[ObjectCount]:
    node = machine.node
    if node is None:
        return
    yield ObjectCount("connections", len(node.acceptor), connections)
    yield ObjectCount("bytes of requests", node.acceptor.held_bytes, connections * _FRAME_BYTES_MAX)
    yield ObjectCount("deadlines", len(node.deadlines), _DEADLINES_MAX)
    yield ObjectCount("open files", len(machine.mount.open_files), OPEN_FILES_MAX)
    if node.services is not None and node.services.broker is not None:
        yield from _object_counts_of_broker(node.services.broker, connections)


def _object_counts_of_broker(broker: Broker, connections: int) -> Iterator[ObjectCount]:
    yield ObjectCount("fetch sessions", len(broker.fetch_sessions), FETCH_SESSIONS_MAX)
    for partition in broker.partitions:
        yield ObjectCount(
            f"requests that wait for {partition.topic_partition}",
            partition.waiting,
            connections + _PRODUCING_MAX,
        )
    for group in _groups_in_memory(broker):
        yield ObjectCount(
            f"members of {group.id}", len(group.members) + len(group.pending_join), _MEMBERS_MAX
        )


def _groups_in_memory(broker: Broker) -> Iterator[ClassicGroup]:
    """Return the groups that have members, or are about to get members."""
    for runner in broker.groups.runners():
        yield from (group for _, group in runner.soft.groups.sorted_items())
