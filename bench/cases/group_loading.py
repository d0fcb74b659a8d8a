"""How long groups wait after a failover while the new coordinator loads `__consumer_offsets`."""

import time
from contextlib import ExitStack, closing

from tests.support.waiting import wait_until

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_TIME, TIME, Figures
from bench.harness.nodes import TIMEOUT_S, Nodes
from bench.harness.warm_up import when_warm
from bench.loads.client import BlockingClient
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.wire.messages.alter_partition_reassignments_request import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest, TopicPartitions
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.offset_commit_response import OffsetCommitResponse

_OFFSETS = 200_000
_GROUPS = 100
_PARTITIONS = 10
_CONNECTIONS = 10
_POLL_S = 0.01
"""Longer than usual, because the polling requests count towards the measured CPU time."""
_TOPIC = "read"


@case("a group coordinator loads 200,000 commits", once=True)
def loading(contender: Contender) -> Figures:
    """Move the single offsets partition to the other node, after both nodes have loaded it once."""
    with contender.new(2, {"offsets.topic.num.partitions": "1"}) as nodes:
        nodes.start()
        nodes.create([GROUP_METADATA_TOPIC], configs={"cleanup.policy": "compact"})
        nodes.create([_TOPIC], _PARTITIONS)
        _commit(nodes, int(_OFFSETS * contender.scale))

        def there_and_back() -> Figures:
            _move_coordinator(nodes, [2, 1])
            return _move_coordinator(nodes, [1, 2])

        there_and_back()
        return when_warm(there_and_back, nodes.pids, contender.scale)


def _commit(nodes: Nodes, count: int) -> None:
    """Commit `count` offsets, cycling through the groups. Each commit covers every partition."""
    with ExitStack() as connections:
        clients = [connections.enter_context(closing(nodes.client())) for _ in range(_CONNECTIONS)]
        nodes.append(_TOPIC, 100)
        (topic,) = clients[0].ask(MetadataRequest(topics=[MetadataRequestTopic(name=_TOPIC)])).topics
        wait_until(lambda: _is_accepted(clients[0].ask(_request(0, topic.topic_id))), timeout_s=TIMEOUT_S)

        for first in range(0, count // _PARTITIONS, _CONNECTIONS):
            for number, client in enumerate(clients, first):
                client.send(_request(number, topic.topic_id))
            responses = [client.answer() for client in clients]
            assert all(map(_is_accepted, responses)), "every commit is accepted"


def _request(number: int, topic_id: bytes) -> OffsetCommitRequest:
    partitions = [
        OffsetCommitRequestPartition(partition_index=index, committed_offset=number)
        for index in range(_PARTITIONS)
    ]
    return OffsetCommitRequest(
        group_id=f"group-{number % _GROUPS}",
        generation_id_or_member_epoch=-1,
        topics=[OffsetCommitRequestTopic(name=_TOPIC, topic_id=topic_id, partitions=partitions)],
    )


def _is_accepted(response: OffsetCommitResponse) -> bool:
    return not any(partition.error_code for topic in response.topics for partition in topic.partitions)


def _move_coordinator(nodes: Nodes, replicas: list[int]) -> Figures:
    """Make the first of `replicas` the leader, and measure the time until it lists every group."""
    order = ReassignablePartition(partition_index=0, replicas=replicas)
    topics = [ReassignableTopic(name=GROUP_METADATA_TOPIC, partitions=[order])]
    election = ElectLeadersRequest(
        topic_partitions=[TopicPartitions(topic=GROUP_METADATA_TOPIC, partitions=[0])]
    )

    with closing(BlockingClient(nodes.each[replicas[0] - 1].port)) as client:
        client.ask(AlterPartitionReassignmentsRequest(topics=topics))

        before = nodes.cpu_s
        began = time.perf_counter()
        client.ask(election)
        wait_until(
            lambda: len(client.ask(ListGroupsRequest()).groups),
            equals=_GROUPS,
            timeout_s=TIMEOUT_S,
            interval_s=_POLL_S,
        )
        return {CPU_TIME: nodes.cpu_s - before, TIME: time.perf_counter() - began}


CASES = [loading]
