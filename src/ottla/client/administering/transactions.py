"""Transaction queries that combine responses from several nodes."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.every_node import call_every_node
from ottla.client.core.admin.transactions import (
    ActiveProducer,
    TransactionListing,
    describe_producers,
    list_transactions,
)
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition


async def list_all_transactions(
    cluster: Cluster,
    *,
    producer_ids: Collection[int] = (),
    running_longer_than_ms: int = -1,
    id_pattern: str | None = None,
) -> list[TransactionListing]:
    """List the transactional ids that match every filter, across all coordinators.

    Java: `Admin.listTransactions`.
    """
    await cluster.refresh([])
    listed = await call_every_node(
        cluster,
        lambda node: list_transactions(
            node,
            producer_ids=producer_ids,
            running_longer_than_ms=running_longer_than_ms,
            id_pattern=id_pattern,
        ),
    )
    return [transaction for node_transactions in listed for transaction in node_transactions]


async def fetch_active_producers(
    cluster: Cluster, partitions: Collection[TopicPartition], broker: int | None = None
) -> Mapping[TopicPartition, Sequence[ActiveProducer]]:
    """Return each partition's active producers, as seen by its leader or by the replica on `broker`.

    Raises ApiError if a partition can't be described.

    Java: `Admin.describeProducers`.
    """
    by_node: defaultdict[int, list[TopicPartition]] = defaultdict(list)
    if broker is None:
        view = await cluster.refresh({partition.topic for partition in partitions})
        for partition in partitions:
            by_node[view.leader(partition)].append(partition)
    else:
        by_node[broker] = list(partitions)

    producers_by_partition: dict[TopicPartition, Sequence[ActiveProducer]] = {}
    for described in await cluster.call_all(describe_producers(*entry) for entry in by_node.items()):
        for partition, producers in described.items():
            if isinstance(producers, ApiError):
                raise producers
            producers_by_partition[partition] = producers
    return producers_by_partition
