"""Rebalance time in a large consumer group."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from statistics import median

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import Figures
from bench.harness.nodes import Nodes
from bench.loads.client import BlockingClient
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import (
    TopicPartitions as HeartbeatPartitions,
)
from ottla.protocol.wire.messages.consumer_group_heartbeat_response import TopicPartitions

_TIMEOUT_MS = 30_000
_LEAVING = -1
_MEMBERS = 500
_JOINS = 10
"""Enough joins for the JVM to compile its per-member code."""


class _Consumer:
    """A group member with its own connection, using server-side assignment (KIP-848)."""

    def __init__(self, client: BlockingClient, group: str, number: int) -> None:
        self.client = client
        self.group = group
        self._id = f"member-{number:04}"
        self.epoch = 0
        self.owned: list[TopicPartitions] = []
        self._has_changed = True

    def heartbeat(self) -> ConsumerGroupHeartbeatRequest:
        """Build the next heartbeat. Like Kafka's consumer, it includes only the fields that changed."""
        request = ConsumerGroupHeartbeatRequest(
            group_id=self.group, member_id=self._id, member_epoch=self.epoch
        )

        if not self.epoch:
            request.rebalance_timeout_ms = _TIMEOUT_MS
            request.subscribed_topic_names = [self.group]
        if self._has_changed:
            request.topic_partitions = [
                HeartbeatPartitions(topic_id=each.topic_id, partitions=each.partitions) for each in self.owned
            ]
        return request

    def receive(self) -> bool:
        """Read a heartbeat response, and return whether the member's epoch or assignment changed."""
        response = self.client.answer()
        assert not response.error_code, response.error_message

        self._has_changed = response.assignment is not None
        if response.assignment is not None:
            self.owned = response.assignment.topic_partitions
        epoch = self.epoch
        self.epoch = response.member_epoch
        return self._has_changed or epoch != self.epoch

    def leave(self) -> None:
        """Leave the group, so that no session times out during a later measurement."""
        self.epoch = _LEAVING
        self._has_changed = False
        self.client.send(self.heartbeat())
        self.receive()
        self.client.close()


def _beat(members: Sequence[_Consumer]) -> bool:
    """Send a heartbeat from every member, and return whether anything changed."""
    for member in members:
        member.client.send(member.heartbeat())
    changes = [member.receive() for member in members]
    return any(changes)


@contextmanager
def _consumers(nodes: Nodes, size: int) -> Iterator[list[_Consumer]]:
    """Create a group in which each consumer has two partitions."""
    with nodes.topic(2 * size) as group, ExitStack() as connections:
        nodes.commit(group)
        members = [_Consumer(nodes.client(), group, number) for number in range(size)]
        for member in members:
            connections.callback(member.leave)

        while _beat(members) or not all(member.owned for member in members):
            pass  # the coordinator may not know about the topic yet
        yield members


@case("a consumer joins 500 others")
def join(contender: Contender) -> Figures:
    """Time how long a new consumer waits for its partitions while the others heartbeat continuously."""
    nodes = contender.shared()
    joins = max(1, round(_JOINS * contender.scale))
    with _consumers(nodes, _MEMBERS) as members:
        measured = [_join_and_leave(nodes, members, _MEMBERS + number) for number in range(joins)]
    return {figure: median(figures[figure] for figures in measured) for figure in measured[0]}


def _join_and_leave(nodes: Nodes, members: Sequence[_Consumer], number: int) -> Figures:
    joining = _Consumer(nodes.client(), members[0].group, number)

    def join_group() -> None:
        while not joining.owned:
            _beat([joining, *members])

    figures = nodes.timed(join_group)
    joining.leave()
    while _beat(members):
        pass
    return figures


CASES = [join]
