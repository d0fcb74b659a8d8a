"""Calls the transaction coordinator for a producer."""

from collections.abc import Iterable, Mapping

from ottla.client.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.call import ANYONE
from ottla.client.core.producer.producer import ProducerCore
from ottla.client.core.producer.transactions import ConsumerGroupMetadata, Transactions
from ottla.protocol.ids import TopicPartition


class TransactionCalls:
    """The calls of one transactional producer. They raise ApiError and CallTimedOut."""

    def __init__(self, cluster: Cluster, core: ProducerCore, transactions: Transactions) -> None:
        self._cluster, self._core, self._transactions = cluster, core, transactions

    @property
    def is_open(self) -> bool:
        """Whether a transaction has begun and not ended."""
        return self._transactions.is_open

    def begin(self) -> None:
        self._transactions.begin()

    async def initialize(self) -> None:
        """Get a producer id. This fences older producers with the same transactional id."""
        channel = await self._cluster.channel(ANYONE)
        levels = {
            each.name: each.max_version_level for each in channel.connection.api_versions.finalized_features
        }
        await self._cluster.call(self._transactions.initialize(levels.get("transaction.version", 0)))
        self._core.set_producer_id(*self._transactions.producer)

    async def add_partitions(self, partitions: Iterable[TopicPartition]) -> None:
        await self._cluster.call(self._transactions.add_partitions(partitions))

    async def commit_offsets(
        self, member: ConsumerGroupMetadata, offsets: Mapping[TopicPartition, int | CommittedOffset]
    ) -> None:
        for call in self._transactions.commit_offsets(member, offsets):
            await self._cluster.call(call)

    async def end(self, *, commit: bool) -> None:
        """Commit or abort the transaction, whose records are all written or have failed."""
        transactions = self._transactions
        call, before = transactions.end(commit=commit), transactions.producer
        if call is not None:
            await self._cluster.call(call)
        if transactions.needs_new_epoch:
            await self.initialize()
        elif transactions.producer != before:
            self._core.set_producer_id(*transactions.producer)
