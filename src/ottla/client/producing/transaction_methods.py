"""The producer methods that begin and end transactions."""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress

from ottla.client.configuring.arguments import check_offsets, checked
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.producer.producer import ProducerCore
from ottla.client.core.producer.transactions import ConsumerGroupMetadata, Transactions, TransactionState
from ottla.client.producing.buffer import RecordBuffer
from ottla.client.producing.deliveries import (
    Deliveries,
)
from ottla.client.producing.transactions import TransactionCalls
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_ABORTED = "Failing batch since transaction was aborted"


class TransactionMethods(ABC):
    """The base class of `Producer`, which provides transactions when `transactional_id` is set."""

    _cluster: Cluster
    buffer: RecordBuffer
    _core: ProducerCore
    _deliveries: Deliveries
    _transactions: Transactions | None
    _calls: TransactionCalls | None

    @abstractmethod
    async def flush(self) -> None: ...

    @property
    def has_transactions(self) -> bool:
        """Whether this producer has a `transactional_id`.

        :meta private:
        """
        return self._transactions is not None

    @property
    def transaction_state(self) -> TransactionState:
        """The state of the current or last transaction, such as `OPEN`, `COMMITTED` or `ABORTED`."""
        return self._transactional()[0].state

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        """Write all records in the `async with` block atomically. An exception aborts the transaction.

        A cancellation, for example from `asyncio.timeout`, may arrive too late to stop the commit. In that
        case the commit completes before the block raises, and `transaction_state` shows the outcome.

        Example:
            ```
            async with producer.transaction():
                await producer.enqueue("bills", "X-ray")
                await producer.enqueue("payments", "X-ray")
            ```
        """
        await self._begin_block()
        try:
            yield
            await self.commit_transaction()
        except BaseException as error:
            if not await self._recover_block(error):
                raise

    async def _begin_block(self) -> None:
        if self.transaction_state is TransactionState.ABORTING:  # an earlier abort was interrupted
            await self.abort_transaction()
        self.begin_transaction()

    async def _recover_block(self, error: BaseException) -> bool:
        """End the transaction after its block raised `error`, and return whether to suppress the error."""
        was_committing = self.transaction_state is TransactionState.COMMITTING
        await self._end_transaction()
        is_committed = was_committing and self.transaction_state is TransactionState.COMMITTED
        return is_committed and isinstance(error, CallTimedOut)

    def begin_transaction(self) -> None:
        """Begin a transaction. Raises ApiError if the previous one has not ended.

        Java: `KafkaProducer.beginTransaction`.
        """
        self.buffer.check_not_closed()
        self._transactional()[0].begin()

    async def commit_transaction(self) -> None:
        """Write the enqueued records and commit. Raises ApiError if the transaction must be aborted.

        After CallTimedOut or a cancellation, the outcome is unknown. To find out, call this method again.

        Java: `KafkaProducer.commitTransaction`.
        """
        transactions, calls = self._transactional()
        if transactions.state is TransactionState.COMMITTED:
            return

        number = transactions.number
        transactions.start_ending(commit=True)
        self.buffer.disable_fast_path()
        await self.flush()
        await calls.end(number, commit=True)

    async def abort_transaction(self) -> None:
        """Discard the transaction's records and offsets. Raises ApiError or CallTimedOut.

        Java: `KafkaProducer.abortTransaction`.
        """
        transactions, calls = self._transactional()
        number = transactions.number
        transactions.start_ending(commit=False)
        self.buffer.disable_fast_path()

        aborted = ApiError(ErrorCode.TRANSACTION_ABORTABLE, _ABORTED)
        self._deliveries.complete(self._core.fail_waiting(aborted))
        await self.flush()
        await calls.end(number, commit=False)

    @checked
    async def send_offsets(
        self, member: ConsumerGroupMetadata, offsets: Mapping[TopicPartition, int | CommittedOffset]
    ) -> None:
        """Commit consumer group offsets as part of the transaction. Raises ApiError or CallTimedOut.

        `member` is the consumer's `group_metadata`. `offsets` maps each partition to the next offset to read,
        as a number or with metadata. If the consumer is no longer a member of the group, ApiError is raised.

        Java: `KafkaProducer.sendOffsetsToTransaction`.
        """
        check_offsets(offsets)
        await self._transactional()[1].commit_offsets(member, offsets)

    async def _end_transaction(self) -> None:
        """Complete an interrupted commit, or else abort the transaction.

        If this fails, the coordinator will end the transaction later.
        """
        if self._transactions is None or self._cluster.is_closed:
            return

        if self._transactions.state is TransactionState.COMMITTING:
            with suppress(ApiError, CallTimedOut):
                await self.commit_transaction()
        if self._transactions.may_abort:
            with suppress(ApiError, CallTimedOut):
                await self.abort_transaction()

    def _transactional(self) -> tuple[Transactions, TransactionCalls]:
        if self._transactions is None or self._calls is None:
            raise ValueError("Transactions require the transactional_id setting.")
        return self._transactions, self._calls
