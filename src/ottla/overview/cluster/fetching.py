"""Gets the state of a cluster."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress

from ottla.client.administering.topic_descriptions import described_topics
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import DescribedCluster, describe_cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.admin.offsets import LATEST, list_offsets
from ottla.client.core.admin.quorum import DescribedQuorum, describe_quorum
from ottla.client.core.admin.reassignments import Reassignment, list_reassignments
from ottla.client.core.admin.topics import DescribedPartition, DescribedTopic, list_topics
from ottla.client.core.call import Call
from ottla.overview.cluster.backup_status import STATUS_PARTITION, fetch_backup_status
from ottla.overview.cluster.lost_quorum import nodes_without_quorum
from ottla.overview.cluster.state import SILENT_CONTROLLER_MS, ClusterState, NodeState
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import (
    ApiError,
    AuthorizationFailed,
    ErrorCode,
    KafkaError,
    UnknownTopicOrPartition,
)
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_configs_response import DescribeConfigsResponse
from ottla.protocol.wire.messages.describe_quorum_response import ReplicaState

_BROKER_TIMEOUT_MS = 2_000
"""Limit for the response of each broker, some of which may be down."""
_QUORUM_TIMEOUT_MS = 4_000
"""The timeout for describing the quorum. It outlasts an election, which takes a second or two."""
_ATTEMPTS = 3
_HIDDEN_QUORUM = DescribedQuorum(-1, -1, -1, (), (), {})
"""Stands in for the quorum if the user may not describe the cluster. The state then lists only brokers."""
Partitions = Mapping[TopicPartition, DescribedPartition]


async def fetch_cluster(cluster: Cluster) -> ClusterState:
    """Get the state of the cluster. Raises ApiError, CallTimedOut."""
    described = await cluster.call(describe_cluster(fenced=True))
    is_quorum_hidden = False
    quorum = _HIDDEN_QUORUM
    moving: dict[TopicPartition, Reassignment] = {}
    try:
        quorum = await cluster.call(describe_quorum(), _QUORUM_TIMEOUT_MS)
        moving = await cluster.call(list_reassignments(None), _QUORUM_TIMEOUT_MS)
    except CallTimedOut:
        nodes = await nodes_without_quorum(cluster, described.nodes)
    except AuthorizationFailed:
        nodes = _nodes(described, _HIDDEN_QUORUM)
        is_quorum_hidden = True
    else:
        nodes = _nodes(described, quorum)
    down = {node.id for node in nodes if not node.alive}
    partitions = {
        TopicPartition(topic.name, partition.partition): partition._replace(
            leader=None if partition.leader in down else partition.leader
        )
        for topic in await all_topics(cluster)
        for partition in topic.partitions
    }
    living = [node.id for node in described.nodes if node.id not in down]
    responses = await asyncio.gather(*(_ends(cluster, broker, partitions) for broker in living))
    ends = {broker: found for broker, found in zip(living, responses, strict=True) if found is not None}
    backup = None
    backup_error = None
    if STATUS_PARTITION in partitions:
        try:
            backup = await fetch_backup_status(cluster, partitions[STATUS_PARTITION].leader)
        except KafkaError as error:
            backup_error = str(error)
    return ClusterState(
        described.id,
        cluster.address,
        nodes,
        partitions,
        lags=_lags(ends, partitions),
        moving=frozenset(moving),
        min_isr=await fetch_min_isr(cluster, sorted({name.topic for name in partitions})),
        is_quorum_hidden=is_quorum_hidden,
        backup=backup,
        backup_error=backup_error,
        silent_brokers=frozenset(living).difference(ends),
        withheld=await _withheld(cluster, ends, partitions),
        observers=frozenset(observer.replica_id for observer in quorum.observers),
    )


async def all_topics(cluster: Cluster) -> list[DescribedTopic]:
    """Describe the topics that the user may see. Starts again if a topic is deleted meanwhile."""
    for _ in range(_ATTEMPTS):
        with suppress(UnknownTopicOrPartition):
            return await _listed_topics(cluster)
    return await _listed_topics(cluster)


async def _listed_topics(cluster: Cluster) -> list[DescribedTopic]:
    return await described_topics(cluster, [topic.name for topic in await cluster.call(list_topics())])


def _nodes(described: DescribedCluster, quorum: DescribedQuorum) -> list[NodeState]:
    # A node with a new disk is listed twice. Prefer its entry as a voter, or else the entry that has fetched
    # last.
    observers = sorted(quorum.observers, key=lambda replica: replica.last_fetch_timestamp)
    followers = {replica.replica_id: replica for replica in (*observers, *quorum.voters)}
    leader = followers.get(quorum.leader_id)
    brokers = {node.id: node for node in described.nodes}
    controllers = {voter.replica_id for voter in quorum.voters}
    found = []
    for id_ in sorted(brokers.keys() | controllers):
        broker = brokers.get(id_)
        follower = followers.get(id_)
        endpoints = [f"{at.host}:{at.port}" for at in quorum.endpoints.get(id_, ())]
        caught_up_ms = follower.last_caught_up_timestamp if follower is not None else -1
        found.append(
            NodeState(
                id_,
                (*(("broker",) if broker else ()), *(("controller",) if id_ in controllers else ())),
                f"{broker.host}:{broker.port}" if broker else next(iter(endpoints), "?"),
                broker.rack if broker else None,
                alive=id_ not in described.fenced
                and not (id_ in controllers and leader and follower and _is_silent(follower, leader)),
                leads_quorum=id_ == quorum.leader_id,
                metadata_lag=leader.log_end_offset - follower.log_end_offset if leader and follower else None,
                caught_up_ms_ago=leader.last_fetch_timestamp - caught_up_ms
                if leader and caught_up_ms > 0
                else None,
            )
        )
    return found


def _is_silent(follower: ReplicaState, leader: ReplicaState) -> bool:
    """Return whether a controller has stopped fetching.

    The leader reports its current time as its own last fetch time, so both times come from one clock.
    """
    return leader.last_fetch_timestamp - follower.last_fetch_timestamp > SILENT_CONTROLLER_MS


def _lags(
    ends: Mapping[int, Mapping[TopicPartition, int]], partitions: Partitions
) -> dict[tuple[int, TopicPartition], int]:
    return {
        (broker, name): max(0, ends[partition.leader][name] - end)
        for broker, its in ends.items()
        for name, end in its.items()
        if (partition := partitions[name]).leader not in (None, broker)
        and partition.leader in ends
        and name in ends[partition.leader]
    }


async def _ends(cluster: Cluster, broker: int, partitions: Partitions) -> dict[TopicPartition, int] | None:
    """Return the log end offsets of this broker's replicas, or None if it does not respond."""
    wanted = {name: LATEST for name, partition in partitions.items() if broker in partition.replicas}
    try:
        found = await cluster.call(list_offsets(broker, wanted, of_any_replica=True), _BROKER_TIMEOUT_MS)
    except (ApiError, CallTimedOut):
        return None
    return {name: result.offset for name, result in found.items() if result.error is ErrorCode.NONE}


async def _withheld(
    cluster: Cluster, ends: Mapping[int, Mapping[TopicPartition, int]], partitions: Partitions
) -> dict[TopicPartition, int]:
    """Find replicas of leaderless partitions that are listed as offline, although their logs are readable."""
    leaderless = [name for name, partition in partitions.items() if partition.leader is None]
    if not leaderless:
        return {}
    view = await cluster.refresh(sorted({name.topic for name in leaderless}))
    withheld = {}
    for name in leaderless:
        topic = view.topics.get(name.topic)
        partition = None if topic is None else topic.partitions.get(name.partition)
        for broker in () if partition is None else partition.offline:
            if broker in view.nodes and name in ends.get(broker, ()):
                withheld[name] = broker
    return withheld


async def fetch_min_isr(cluster: Cluster, topics: Sequence[str]) -> dict[str, int]:
    """Return `min.insync.replicas` of the topics whose configuration the user may read."""
    found = await fetch_topic_configs(cluster, topics, ["min.insync.replicas"])
    return {topic: int(configs.get("min.insync.replicas", 1)) for topic, configs in found.items()}


async def fetch_topic_configs(
    cluster: Cluster, topics: Sequence[str], names: Sequence[str]
) -> dict[str, dict[str, str]]:
    """Return some settings of the topics whose configuration the user may read. A deleted topic has none."""

    def read(response: DescribeConfigsResponse) -> dict[str, dict[str, str]]:
        return {
            result.resource_name: {entry.name: entry.value or "" for entry in result.configs}
            for result in response.results
            if result.error_code in (ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        }

    if not topics:
        return {}
    call = describe_configs(
        [ConfigResource(ConfigResourceType.TOPIC, topic) for topic in topics], names=names
    )
    return await cluster.call(Call(call.name, call.to, call.request, read))
