"""Finds hanging transactions, which are open in a partition but unknown to any coordinator."""

from ottla.client.administering.transactions import fetch_active_producers, list_all_transactions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.transactions import ActiveProducer, describe_transaction
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_PARTITIONS_PER_REQUEST = 500


async def find_hanging_transactions(
    cluster: Cluster, topic: str | None, partition: int | None, broker: int | None, *, older_than_ms: int
) -> list[tuple[TopicPartition, ActiveProducer]]:
    """Search for hanging transactions in all partitions, or only in one topic or on one broker.

    A transaction is reported only if its last record is older than the wall-clock time `older_than_ms`.
    Raises ApiError or CallTimedOut if a request fails.
    """
    partitions = await _partitions(cluster, topic, partition, broker)
    candidates: list[tuple[TopicPartition, ActiveProducer]] = []
    for start in range(0, len(partitions), _PARTITIONS_PER_REQUEST):
        producers = await fetch_active_producers(
            cluster, partitions[start : start + _PARTITIONS_PER_REQUEST], broker
        )
        candidates += [
            (name, producer)
            for name, active in producers.items()
            for producer in active
            if producer.transaction_start is not None and producer.last_timestamp < older_than_ms
        ]
    if not candidates:
        return []

    known = await _known_partitions(cluster, {producer.producer.id for _, producer in candidates})
    return [(name, state) for name, state in candidates if name not in known.get(state.producer.id, ())]


async def _partitions(
    cluster: Cluster, topic: str | None, partition: int | None, broker: int | None
) -> list[TopicPartition]:
    if topic is not None and partition is not None:
        return [TopicPartition(topic, partition)]

    view = await cluster.refresh(None if topic is None else [topic])
    return [
        TopicPartition(topic_metadata.name, metadata.partition)
        for topic_metadata in view.topics.values()
        if topic in (None, topic_metadata.name)
        for metadata in topic_metadata.partitions.values()
        if broker is None or broker in metadata.replicas
    ]


async def _known_partitions(
    cluster: Cluster, producer_ids: set[int]
) -> dict[int, tuple[TopicPartition, ...]]:
    """Return the partitions in each transaction that a coordinator knows about, by producer id."""
    known: dict[int, tuple[TopicPartition, ...]] = {}
    for listed in await list_all_transactions(cluster, producer_ids=producer_ids):
        try:
            described = await cluster.call(describe_transaction(listed.transactional_id))
        except ApiError as error:
            if error.code is not ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
                raise
        else:
            known[listed.producer_id] = described.partitions
    return known
