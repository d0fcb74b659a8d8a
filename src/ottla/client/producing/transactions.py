"""Makes a producer's calls to the transaction coordinator."""

import asyncio
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.transactions import describe_transaction
from ottla.client.core.call import ANYONE
from ottla.client.core.producer.producer import ProducerCore
from ottla.client.core.producer.transactions import ConsumerGroupMetadata, Transactions
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion

_IDLE_S: Final = 45
"""After this long without a transaction, the producer checks that its transactional id hasn't expired."""


class TransactionCalls:
    """Makes a transactional producer's coordinator calls, which can raise ApiError or CallTimedOut."""

    def __init__(self, cluster: Cluster, core: ProducerCore, transactions: Transactions) -> None:
        self._cluster = cluster
        self._core = core
        self._transactions = transactions
        self._calling = asyncio.Lock()
        """A FIFO lock that ensures a transaction ends only once, and only after its offsets have been
        sent."""
        self._known_s = 0.0
        """The event loop time at which we last confirmed that the coordinator knows the transactional id."""
        self._fenced: ProducerIdAndEpoch | None = None
        """This producer's id and epoch, if the last idle check found that the coordinator had a different
        pair."""

    async def initialize(self) -> None:
        """Obtain a producer id, which fences any older producers with the same transactional id."""
        channel = await self._cluster.channel(ANYONE)
        levels = {
            feature.name: feature.max_version_level
            for feature in channel.connection.api_versions.finalized_features
        }

        await self._cluster.call(self._transactions.initialize(levels.get("transaction.version", 0)))
        self._core.set_producer_id(*self._transactions.producer)
        self._known_s = asyncio.get_running_loop().time()

    async def watch_for_fencing(self) -> None:
        """While idle, periodically check whether another producer has fenced this one, until cancelled.

        We need to find out before the transactional id expires, because the coordinator would then let even a
        fenced producer renew the id (KAFKA-18019).
        """
        while True:
            await asyncio.sleep(_IDLE_S)
            if self._may_have_expired():
                own = self._transactions.producer
                with suppress(KafkaError, UnsupportedVersion):  # keep the result of the previous check
                    call = describe_transaction(self._transactions.transactional_id)
                    described = await self._cluster.call(call)
                    self._fenced = None if described.producer == own else own

    async def renew_expired_id(self) -> None:
        """Before a transaction's first request, get a new producer id if the transactional id has expired.

        The coordinator forgets an id after `transactional.id.expiration.ms`. Renewing it can't fence another
        producer, because the request carries the old producer id and is rejected if the transactional id is
        in use again.
        """
        if self._may_have_expired():
            async with self._calling:
                await self._renew_expired_id()

    async def _renew_expired_id(self) -> None:
        is_fenced = self._fenced == self._transactions.producer
        if not is_fenced and self._may_have_expired() and await self._has_expired():
            await self.initialize()

    def _may_have_expired(self) -> bool:
        return (
            not self._transactions.is_started and asyncio.get_running_loop().time() > self._known_s + _IDLE_S
        )

    async def _has_expired(self) -> bool:
        """Ask the coordinator whether the transactional id has expired.

        If the coordinator doesn't tell us, assume that the id hasn't expired, and let the transaction's own
        requests report any problem.
        """
        try:
            await self._cluster.call(describe_transaction(self._transactions.transactional_id))
        except (ApiError, UnsupportedVersion) as error:
            if isinstance(error, ApiError) and error.code is ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
                return True
        self._known_s = asyncio.get_running_loop().time()
        return False

    async def add_partitions(self, partitions: Iterable[TopicPartition]) -> None:
        await self._cluster.call(self._transactions.add_partitions(partitions))

    async def commit_offsets(
        self, member: ConsumerGroupMetadata, offsets: Mapping[TopicPartition, int | CommittedOffset]
    ) -> None:
        """Add offsets to the open transaction. If this fails or is cancelled, the transaction must abort."""
        number = self._transactions.check_open()
        try:
            async with self._calling:
                await self._renew_expired_id()
                for call in self._transactions.commit_offsets(member, offsets):
                    await self._cluster.call(call)
        except BaseException as error:
            code = error.code if isinstance(error, ApiError) else ErrorCode.TRANSACTION_ABORTABLE
            self._transactions.prevent_commit(number, ApiError(code, f"send_offsets failed: {error!r}"))
            raise

    async def end(self, number: int, *, commit: bool) -> None:
        """Commit or abort transaction `number`, once all its records have been written or have failed."""
        transactions = self._transactions
        async with self._calling:
            if number != transactions.number:
                raise ApiError(ErrorCode.INVALID_TXN_STATE, "Another call already ended the transaction.")
            call = transactions.end(commit=commit)
            assert self._core.is_idle, "a transaction ends after each of its records is written or has failed"

            before = transactions.producer
            try:
                if call is not None:
                    await self._cluster.call(call)
                    self._known_s = asyncio.get_running_loop().time()
                if transactions.needs_new_epoch:
                    await self.initialize()
                elif transactions.producer != before:
                    self._core.set_producer_id(*transactions.producer)
            except ApiError as error:
                transactions.finish_ending(error)
                raise
            transactions.finish_ending()
