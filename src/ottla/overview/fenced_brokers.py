"""Finds fenced brokers, even in Apache Kafka 3, where DescribeCluster can't list them (KIP-1073)."""

from collections.abc import Awaitable, Callable
from functools import partial

from ottla.client.core.admin.cluster import DescribedCluster, describe_cluster
from ottla.client.core.call import ANYONE, Call
from ottla.client.core.cluster_view import metadata_request
from ottla.protocol.wire.messages.metadata_response import MetadataResponse
from ottla.protocol.wire.primitives import UnsupportedVersion


async def describe_with_fenced(
    send: Callable[[Call[DescribedCluster]], Awaitable[DescribedCluster]],
) -> DescribedCluster:
    """Describe the cluster, including its fenced brokers. Raises the errors of `send`.

    In Apache Kafka 3, a broker counts as fenced if it holds replicas but isn't listed. Its address is
    unknown, so it appears in `fenced` but not in `nodes`.
    """
    try:
        return await send(describe_cluster(fenced=True))
    except UnsupportedVersion:
        described = await send(describe_cluster())
    return await send(Call("metadata", ANYONE, metadata_request(None), partial(_infer_fenced, described)))


def _infer_fenced(described: DescribedCluster, metadata: MetadataResponse) -> DescribedCluster:
    with_replicas = frozenset(
        broker
        for topic in metadata.topics
        for partition in topic.partitions
        for broker in partition.replica_nodes
    )
    return described._replace(fenced=with_replicas.difference(node.id for node in described.nodes))
