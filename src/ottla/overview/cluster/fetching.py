"""Fetches the state of a cluster's nodes and partitions."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import DescribedCluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.admin.offsets import LATEST, list_offsets
from ottla.client.core.admin.quorum import DescribedQuorum, describe_quorum
from ottla.client.core.admin.reassignments import list_reassignments
from ottla.client.core.admin.topics import DescribedPartition, DescribedTopic, list_topics
from ottla.client.core.call import ANYONE, Call
from ottla.client.core.cluster_view import ClusterView, PartitionView
from ottla.overview.brokers import may_have_leader
from ottla.overview.cluster.backup_status import STATUS_PARTITION, fetch_backup_status
from ottla.overview.cluster.lost_quorum import nodes_without_quorum
from ottla.overview.cluster.state import SILENT_CONTROLLER_MS, ClusterState, NodeState
from ottla.overview.fenced_brokers import describe_with_fenced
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
"""How long to wait for each broker. It is short because some brokers may be down."""
_QUORUM_TIMEOUT_MS = 4_000
"""The timeout for describing the quorum, long enough to outlast an election (a second or two)."""
_ATTEMPTS = 3
_HIDDEN_QUORUM = DescribedQuorum(-1, -1, -1, (), (), {})
"""A placeholder quorum for users who aren't allowed to describe the cluster, and therefore only see
brokers."""
Partitions = Mapping[TopicPartition, DescribedPartition]


async def fetch_cluster(cluster: Cluster) -> ClusterState:
    """Fetch the cluster's current state. Raises ApiError or CallTimedOut."""
    await cluster.refresh([])  # connect first, so that bootstrapping doesn't use up the next timeout
    quorum, moving = await _ask_controller(cluster)
    described = await describe_with_fenced(cluster.call)
    nodes = _nodes(described, quorum) if quorum else await nodes_without_quorum(cluster, described)

    partitions = {
        TopicPartition(topic.name, partition.partition): partition
        for topic in await all_topics(cluster)
        for partition in topic.partitions
    }

    unfenced = [node.id for node in described.nodes if node.id not in described.fenced]
    responses = await asyncio.gather(*(_ends(cluster, broker, partitions) for broker in unfenced))
    ends = {broker: found for broker, found in zip(unfenced, responses, strict=True) if found is not None}
    leaderless = await _leaderless(cluster, partitions)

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
        moving=moving,
        min_isr=await fetch_min_isr(cluster, sorted({name.topic for name in partitions})),
        is_quorum_hidden=quorum is _HIDDEN_QUORUM,
        backup=backup,
        backup_error=backup_error,
        silent_brokers=frozenset(unfenced).difference(ends),
        withheld=_withheld(cluster.view, ends, leaderless),
        unknown_leaders=frozenset(name for name, found in leaderless.items() if may_have_leader(found)),
        observers=frozenset(observer.replica_id for observer in (quorum.observers if quorum else ())),
        unlisted_observers=_fetching_observers(quorum).difference(node.id for node in nodes),
        log_ends={
            name: end
            for broker, found in ends.items()
            for name, end in found.items()
            if partitions[name].leader == broker
        },
    )


async def _ask_controller(cluster: Cluster) -> tuple[DescribedQuorum | None, frozenset[TopicPartition]]:
    """Return the quorum (None if no active controller responds) and the partitions being reassigned."""
    try:
        quorum = await cluster.call(describe_quorum(), _QUORUM_TIMEOUT_MS)
        # Any broker can forward this request, which helps if the advertised addresses are unreachable from
        # here.
        moving = await cluster.call(replace(list_reassignments(None), to=ANYONE), _QUORUM_TIMEOUT_MS)
    except CallTimedOut:
        return None, frozenset()
    except AuthorizationFailed:
        return _HIDDEN_QUORUM, frozenset()
    return quorum, frozenset(moving)


async def all_topics(cluster: Cluster) -> list[DescribedTopic]:
    """Describe all topics that the user can see, retrying if one is deleted in the meantime."""
    for _ in range(_ATTEMPTS):
        with suppress(UnknownTopicOrPartition):
            return await _listed_topics(cluster)
    return await _listed_topics(cluster)


async def _listed_topics(cluster: Cluster) -> list[DescribedTopic]:
    return await fetch_topic_descriptions(
        cluster, [topic.name for topic in await cluster.call(list_topics())]
    )


def _nodes(described: DescribedCluster, quorum: DescribedQuorum) -> list[NodeState]:
    # A node whose disk was replaced is listed twice. Prefer its voter entry. If it has none, use the entry
    # that fetched most recently.
    observers = sorted(quorum.observers, key=lambda replica: replica.last_fetch_timestamp)
    followers = {replica.replica_id: replica for replica in (*observers, *quorum.voters)}
    leader = followers.get(quorum.leader_id)
    listed = {node.id: node for node in described.nodes}
    brokers = listed.keys() | described.fenced
    controllers = {voter.replica_id for voter in quorum.voters}

    nodes = []
    for id_ in sorted(brokers | controllers):
        broker = listed.get(id_)
        follower = followers.get(id_)
        endpoints = [f"{endpoint.host}:{endpoint.port}" for endpoint in quorum.endpoints.get(id_, ())]
        caught_up_ms = follower.last_caught_up_timestamp if follower is not None else -1
        nodes.append(
            NodeState(
                id_,
                (*(("broker",) if id_ in brokers else ()), *(("controller",) if id_ in controllers else ())),
                f"{broker.host}:{broker.port}" if broker else next(iter(endpoints), "?"),
                broker.rack if broker else None,
                is_fenced=id_ in described.fenced,
                is_out_of_quorum=bool(
                    id_ in controllers and leader and follower and _is_silent(follower, leader)
                ),
                leads_quorum=id_ == quorum.leader_id,
                metadata_lag=leader.log_end_offset - follower.log_end_offset if leader and follower else None,
                caught_up_ms_ago=leader.last_fetch_timestamp - caught_up_ms
                if leader and caught_up_ms > 0
                else None,
            )
        )
    return nodes


def _fetching_observers(quorum: DescribedQuorum | None) -> frozenset[int]:
    if quorum is None:
        return frozenset()
    leader = next((voter for voter in quorum.voters if voter.replica_id == quorum.leader_id), None)
    return frozenset(
        observer.replica_id for observer in quorum.observers if leader and not _is_silent(observer, leader)
    )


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
        for broker, broker_ends in ends.items()
        for name, end in broker_ends.items()
        if (partition := partitions[name]).leader not in (None, broker)
        and partition.leader in ends
        and name in ends[partition.leader]
    }


async def _ends(cluster: Cluster, broker: int, partitions: Partitions) -> dict[TopicPartition, int] | None:
    """Return the log end offsets for a broker's replicas, or None if it doesn't respond."""
    wanted = {name: LATEST for name, partition in partitions.items() if broker in partition.replicas}
    try:
        results = await cluster.call(list_offsets(broker, wanted, of_any_replica=True), _BROKER_TIMEOUT_MS)
    except (ApiError, CallTimedOut):
        return None
    return {name: result.offset for name, result in results.items() if result.error is ErrorCode.NONE}


async def _leaderless(cluster: Cluster, partitions: Partitions) -> dict[TopicPartition, PartitionView]:
    """Fetch metadata for the partitions that show no leader, because it lists their offline replicas."""
    names = [name for name, partition in partitions.items() if partition.leader is None]
    if not names:
        return {}
    view = await cluster.refresh(sorted({name.topic for name in names}))
    return {
        name: partition
        for name in names
        if (topic := view.topics.get(name.topic)) and (partition := topic.partitions.get(name.partition))
    }


def _withheld(
    view: ClusterView,
    ends: Mapping[int, Mapping[TopicPartition, int]],
    leaderless: Mapping[TopicPartition, PartitionView],
) -> dict[TopicPartition, dict[int, int]]:
    """Find replicas that are listed as offline even though their logs are readable.

    Only leaderless partitions are checked.
    """
    withheld: dict[TopicPartition, dict[int, int]] = {}
    for name, partition in leaderless.items():
        for broker in partition.offline:
            if broker in view.nodes and name in ends.get(broker, ()):
                withheld.setdefault(name, {})[broker] = ends[broker][name]
    return withheld


async def fetch_min_isr(cluster: Cluster, topics: Sequence[str]) -> dict[str, int]:
    """Return `min.insync.replicas` for each topic whose configuration the user is allowed to read."""
    by_topic = await fetch_topic_configs(cluster, topics, ["min.insync.replicas"])
    return {topic: int(configs.get("min.insync.replicas", 1)) for topic, configs in by_topic.items()}


async def fetch_topic_configs(
    cluster: Cluster, topics: Sequence[str], names: Sequence[str]
) -> dict[str, dict[str, str]]:
    """Return the named settings for each topic whose configuration the user is allowed to read.

    A topic that has been deleted is returned with no settings.
    """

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
