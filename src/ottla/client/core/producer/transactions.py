"""The I/O-free state machine for a transactional producer (KIP-98, KIP-890)."""

from collections.abc import Iterable, Mapping
from enum import Enum
from itertools import groupby
from typing import Final, NamedTuple

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.call import COORDINATOR_RETRIABLE, Call, Coordinator, raise_error
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch, TopicPartition
from ottla.protocol.transaction_version import TV_2
from ottla.protocol.wire.messages.add_offsets_to_txn_request import AddOffsetsToTxnRequest
from ottla.protocol.wire.messages.add_offsets_to_txn_response import AddOffsetsToTxnResponse
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
)
from ottla.protocol.wire.messages.add_partitions_to_txn_response import AddPartitionsToTxnResponse
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.end_txn_response import EndTxnResponse
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.init_producer_id_response import InitProducerIdResponse
from ottla.protocol.wire.messages.txn_offset_commit_request import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.txn_offset_commit_response import TxnOffsetCommitResponse

_TRANSACTION: Final = 1
"""The FindCoordinator key type for transactional ids."""
_RETRIABLE: Final = (*COORDINATOR_RETRIABLE, ErrorCode.CONCURRENT_TRANSACTIONS)
_END_TXN_MAX = 4
_TXN_OFFSET_COMMIT_MAX = 4
_PRODUCE_MAX = 11
_ADD_PARTITIONS_MAX = 3
"""The highest API versions to use if `transaction.version` is below 2. AddPartitionsToTxn is only needed in
that case."""


class ConsumerGroupMetadata(NamedTuple):
    """Identifies the consumer group member whose offsets a producer commits in a transaction.

    Only `group_id` is required. The other fields prevent a consumer that has lost its membership from
    committing.

    Java: `ConsumerGroupMetadata`.

    Example:
        ```python
        async with producer.transaction():
            await producer.send_offsets(consumer.group_metadata, {TopicPartition("vitals", 0): 42})
        ```
    """

    group_id: str
    generation: int = -1
    member_id: str = ""
    instance_id: str | None = None


class TransactionState(Enum):
    """The state of a transactional producer.

    Each member's value describes that state.

    Java: `TransactionManager.State`.

    Example:
        ```python
        if producer.transaction_state is TransactionState.ABORTABLE:
            await producer.abort_transaction()
        ```
    """

    UNINITIALIZED = "the producer is not started"
    READY = "no transaction has begun"
    OPEN = "a transaction is open"
    FLUSHING = "the transaction is writing its last records"
    COMMITTING = "the outcome of the commit is not known yet. Call commit_transaction to wait for it"
    COMMITTED = "the last transaction was committed"
    ABORTABLE = "the transaction could not be committed, and must be aborted"
    ABORTING = "the transaction is being aborted"
    ABORTED = "the last transaction was aborted"
    FAILED = "the producer failed and must be closed"


_State = TransactionState
_BETWEEN_TRANSACTIONS: Final = (_State.READY, _State.COMMITTED, _State.ABORTED)
_MAY_ABORT: Final = (_State.OPEN, _State.FLUSHING, _State.ABORTABLE, _State.ABORTING)


def check_open(state: TransactionState) -> None:
    """Raise ApiError unless a producer in this state accepts records and offsets."""
    if state is not _State.OPEN:
        raise ApiError(ErrorCode.INVALID_TXN_STATE, f"Can't write outside a transaction: {state.value}.")


class Transactions:
    """Tracks a producer's current transaction. A call raises ApiError if the state doesn't allow it.

    Only an open transaction accepts records and offsets. An interrupted commit or abort stays in its current
    state, and can be retried. Once a commit's EndTxn request may have been sent, an abort is rejected,
    because the commit may have succeeded.
    """

    def __init__(self, transactional_id: str, timeout_ms: int) -> None:
        self.transactional_id = transactional_id
        self._timeout_ms = timeout_ms
        self._coordinator = Coordinator(transactional_id, _TRANSACTION)
        self.producer = NO_PRODUCER
        self.state = _State.UNINITIALIZED
        self.number = 0
        """The number of transactions begun so far."""
        self._error: ApiError | None = None
        """The error from a failed call in this transaction. Once it is set, the transaction can only be
        aborted."""
        self.failure: ApiError | None = None
        """The error from a record that wasn't written. Once it is set, the transaction can only be
        aborted."""
        self._partitions: set[TopicPartition] = set()
        """Partitions that were added to the transaction."""
        self._is_started = False
        """Whether the coordinator might know about the transaction."""
        self._transaction_version = 0

    @property
    def produce_version_max(self) -> int | None:
        """The highest Produce version to use, or None if there is no limit."""
        return None if self._adds_implicitly else _PRODUCE_MAX

    @property
    def _adds_implicitly(self) -> bool:
        """Whether brokers add a partition to the transaction on receiving its first records (KIP-890)."""
        return self._transaction_version >= TV_2

    @property
    def needs_new_epoch(self) -> bool:
        """Whether `initialize` must bump the epoch (KIP-360).

        This is necessary when an abort has left a gap in the sequence numbers.
        """
        return self.failure is not None and self.state is _State.ABORTING and not self._adds_implicitly

    def initialize(self, transaction_version: int) -> Call[None]:
        """Obtain an epoch that fences older producers with the same id, and aborts their transaction.

        `transaction_version` is the cluster's `transaction.version` feature level.
        """
        self._transaction_version = transaction_version

        def read(response: InitProducerIdResponse) -> None:
            raise_error(response.error_code, retriable=_RETRIABLE)
            self.producer = ProducerIdAndEpoch(response.producer_id, response.producer_epoch)
            self.failure = None
            if self.state is _State.UNINITIALIZED:
                self.state = _State.READY

        request = InitProducerIdRequest(
            transactional_id=self.transactional_id,
            transaction_timeout_ms=self._timeout_ms,
            producer_id=self.producer.id,
            producer_epoch=self.producer.epoch,
        )
        return Call("initProducerId", self._coordinator, request, read)

    def begin(self) -> None:
        """Begin a transaction. The coordinator only learns about it when the first partition is added."""
        self._require("begin a transaction", *_BETWEEN_TRANSACTIONS)
        assert not self._is_started, "the coordinator has ended the previous transaction"
        self.state = _State.OPEN
        self.number += 1
        self.failure = self._error = None
        self._partitions.clear()

    @property
    def is_started(self) -> bool:
        """Whether any request for the current transaction may have been sent."""
        return self._is_started

    @property
    def may_abort(self) -> bool:
        return self.state in _MAY_ABORT

    def check_open(self, number: int | None = None) -> int:
        """Return the open transaction's number.

        Raises ApiError if no transaction is open, or if `number` is given and a different transaction is
        open.

        A caller that waits must check again afterwards, so that its record never joins a later transaction.
        """
        if number is not None and number != self.number:
            raise ApiError(
                ErrorCode.INVALID_TXN_STATE, "The transaction that this call belongs to has ended."
            )
        check_open(self.state)
        return self.number

    def prevent_commit(self, number: int, error: ApiError) -> None:
        """Called when records or offsets couldn't be added to transaction `number`."""
        if number == self.number and self.state in (_State.OPEN, _State.FLUSHING):
            self._error = self._error or error

    def start_ending(self, *, commit: bool) -> None:
        """Stop accepting records. Call `end` once all earlier records are written or have failed."""
        if not commit:
            self._require("abort", *_MAY_ABORT)
            self.state = _State.ABORTING
        elif self.state is not _State.COMMITTING:
            self._require("commit", _State.OPEN, _State.FLUSHING)
            self.state = _State.FLUSHING

    def finish_ending(self, error: ApiError | None = None) -> None:
        """Called once a commit or abort has succeeded, or one of its calls has failed with `error`."""
        assert self.state in (_State.COMMITTING, _State.ABORTING), "only `end` leads to an outcome"
        if self.state is _State.COMMITTING:
            self.state = _State.COMMITTED if error is None else _State.ABORTABLE
        else:
            self.state = _State.ABORTED if error is None else _State.FAILED
        self._error = error

    def _require(self, action: str, *allowed: TransactionState) -> None:
        if self.state in allowed:
            return

        text = f"Can't {action}: {self.state.value}."
        if self.state in (_State.ABORTABLE, _State.FAILED) and self._error is not None:
            raise ApiError(self._error.code, f"{text} {self._error}")
        raise ApiError(ErrorCode.INVALID_TXN_STATE, text)

    def may_send(self, partition: TopicPartition) -> bool:
        """Return whether records for `partition` can be sent now."""
        return self._adds_implicitly or partition in self._partitions

    def mark_started(self) -> None:
        """Note that records have been sent.

        From this point on, a broker may add partitions to the transaction.
        """
        assert self.state not in _BETWEEN_TRANSACTIONS, "records are sent only within a transaction"
        self._is_started = True

    def add_partitions(self, partitions: Iterable[TopicPartition]) -> Call[None]:
        """Return a call that adds partitions to the transaction, so that `may_send` allows them."""
        self._is_started = True
        assert not self._adds_implicitly, "with KIP-890, the brokers add partitions"
        added = sorted(set(partitions))
        by_topic = groupby(added, key=lambda partition: partition.topic)

        def read(response: AddPartitionsToTxnResponse) -> None:
            for topic in response.results_by_topic_v3_and_below:
                for partition in topic.results_by_partition:
                    raise_error(partition.partition_error_code, retriable=_RETRIABLE)
            self._partitions.update(added)

        request = AddPartitionsToTxnRequest(
            v3_and_below_transactional_id=self.transactional_id,
            v3_and_below_producer_id=self.producer.id,
            v3_and_below_producer_epoch=self.producer.epoch,
            v3_and_below_topics=[
                AddPartitionsToTxnTopic(
                    name=topic, partitions=[partition.partition for partition in of_topic]
                )
                for topic, of_topic in by_topic
            ],
        )
        return Call("addPartitionsToTxn", self._coordinator, request, read, version_max=_ADD_PARTITIONS_MAX)

    def commit_offsets(
        self, member: ConsumerGroupMetadata, offsets: Mapping[TopicPartition, int | CommittedOffset]
    ) -> tuple[Call[None], ...]:
        """Return the calls that commit a group's offsets in the transaction. They must run in order."""
        self._is_started = True
        by_topic = groupby(sorted(offsets.items()), key=lambda item: item[0].topic)

        def read(response: TxnOffsetCommitResponse) -> None:
            for topic in response.topics:
                for partition in topic.partitions:
                    raise_error(partition.error_code, retriable=_RETRIABLE)

        request = TxnOffsetCommitRequest(
            transactional_id=self.transactional_id,
            group_id=member.group_id,
            producer_id=self.producer.id,
            producer_epoch=self.producer.epoch,
            generation_id_or_member_epoch=member.generation,
            member_id=member.member_id,
            group_instance_id=member.instance_id,
            topics=[
                TxnOffsetCommitRequestTopic(
                    name=topic,
                    partitions=[
                        TxnOffsetCommitRequestPartition(
                            partition_index=partition.partition,
                            committed_offset=committed.offset,
                            committed_leader_epoch=committed.leader_epoch,
                            committed_metadata=committed.metadata,
                        )
                        for partition, offset in of_topic
                        for committed in [CommittedOffset(offset) if isinstance(offset, int) else offset]
                    ],
                )
                for topic, of_topic in by_topic
            ],
        )

        version_max = 5 if self._adds_implicitly else _TXN_OFFSET_COMMIT_MAX
        commit = Call("txnOffsetCommit", Coordinator(member.group_id), request, read, version_max=version_max)
        return (commit,) if self._adds_implicitly else (self._add_offsets(member.group_id), commit)

    def end(self, *, commit: bool) -> Call[None] | None:
        """Return the call that commits or aborts, or None if the coordinator never saw the transaction.

        Raises ApiError if the transaction can't be committed.
        """
        if commit:
            self._require("commit", _State.FLUSHING, _State.COMMITTING)
            if (error := self.failure or self._error) is not None:
                self.state = _State.ABORTABLE
                self._error = error
                text = f"The transaction must be aborted, because a record was not written: {error}"
                raise ApiError(error.code, text)
            self.state = _State.COMMITTING
        else:
            self._require("abort", _State.ABORTING)

        if not self._is_started:
            return None

        def read(response: EndTxnResponse) -> None:
            raise_error(response.error_code, retriable=_RETRIABLE)
            self._is_started = False
            if response.producer_id >= 0:
                self.producer = ProducerIdAndEpoch(response.producer_id, response.producer_epoch)

        request = EndTxnRequest(
            transactional_id=self.transactional_id,
            producer_id=self.producer.id,
            producer_epoch=self.producer.epoch,
            committed=commit,
        )
        version_max = None if self._adds_implicitly else _END_TXN_MAX
        return Call("endTxn", self._coordinator, request, read, version_max=version_max)

    def _add_offsets(self, group_id: str) -> Call[None]:
        def read(response: AddOffsetsToTxnResponse) -> None:
            raise_error(response.error_code, retriable=_RETRIABLE)

        request = AddOffsetsToTxnRequest(
            transactional_id=self.transactional_id,
            producer_id=self.producer.id,
            producer_epoch=self.producer.epoch,
            group_id=group_id,
        )
        return Call("addOffsetsToTxn", self._coordinator, request, read)
