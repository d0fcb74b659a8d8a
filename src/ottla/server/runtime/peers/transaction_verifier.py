"""Checks with the transaction coordinator that partitions are part of a transaction (KIP-890).

Without this check, a delayed request could start a transaction that never ends. Kafka's equivalent is
`AddPartitionsToTxnManager`.
"""

import logging
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from typing import Any, Protocol

from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.topics import TRANSACTION_STATE_TOPIC
from ottla.protocol.transaction_version import TV_2
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
)
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.transactions.add_partitions import AddPartitions, VerifyPartitions
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.state import TransactionsState
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.outbox import Outbox

_log = logging.getLogger("kafka.server.AddPartitionsToTxnManager")
_FIRST_BACKOFF_MS = 2
"""The initial backoff, which doubles until it reaches the configured value.

It is short because writing the previous transaction's markers often takes only milliseconds.
"""
Errors = Mapping[TopicPartition, ErrorCode]


class Brokers(Protocol):
    """The connections to other brokers (`BrokerChannels`)."""

    async def request(self, broker_id: int, request: Message, timeout_s: float) -> Any:
        """Return the response. Raises Disconnected."""


@dataclass(slots=True, eq=False)
class _Verification:
    """A pending check of the partitions that one produce request writes to."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    partitions: frozenset[TopicPartition]
    add: bool
    errors: Errors | None = None
    """The coordinator's response, or None until it arrives."""
    refused: Deferred[Errors] = field(default_factory=Deferred)
    """The partitions that the producer must not write to, with their errors.

    This result only settles after the producer's earlier verifications have settled, which keeps the batches
    in order.
    """
    failures: int = 0
    waited_ms: int = 0


class _Queue:
    """One producer's pending verifications, in request order."""

    __slots__ = ("refused", "verifications")

    def __init__(self) -> None:
        self.verifications: deque[_Verification] = deque()
        self.refused: dict[TopicPartition, ErrorCode] = {}
        """The partitions for which a batch has been rejected.

        Later batches must be rejected too, or they would overtake the retry of the rejected batch.
        """


class TransactionVerifier:
    """Verifies transactional writes with the producer's coordinator, which may be local or remote."""

    def __init__(
        self,
        broker_id: int,
        transactions: Coordinators[TransactionsConfig],
        image: Callable[[], MetadataImage],
        channels: Brokers,
        deadlines: Deadlines,
        tasks: Tasks,
        entropy: Entropy,
    ) -> None:
        """Use `transactions` for local coordinators, and AddPartitionsToTxn for remote ones."""
        self._broker_id = broker_id
        self._transactions = transactions
        self._image = image
        self._channels = channels
        self._deadlines = deadlines
        self._config = transactions.config
        self._entropy = entropy
        self._outbox = Outbox(self._send, tasks)
        self._queues: dict[ProducerIdAndEpoch, _Queue] = {}

    def is_verifying(self, producer: ProducerIdAndEpoch) -> bool:
        """Return whether any of this producer's requests are still being verified."""
        return producer in self._queues

    def has_added(
        self, transactional_id: str, producer: ProducerIdAndEpoch, partition: TopicPartition
    ) -> bool:
        """Return whether a coordinator on this broker has added `partition` to an ongoing transaction.

        Checking the committed state is enough, because markers are only written after the transaction's
        outcome has been committed.
        """
        state: TransactionsState | None = self._transactions.committed_state(transactional_id)
        transaction = None if state is None else state.transactions.get(transactional_id)
        return transaction is not None and transaction.is_open_for(producer, partition)

    def verify(
        self,
        transactional_id: str,
        producer: ProducerIdAndEpoch,
        partitions: Iterable[TopicPartition],
        *,
        add: bool,
    ) -> Deferred[Errors]:
        """Return the partitions that the producer must not write to, with their errors.

        Results are settled in the order of the producer's requests. If `add` is true, the coordinator also
        adds the partitions to the transaction, for clients that don't add them themselves.
        """
        verification = _Verification(transactional_id, producer, frozenset(partitions), add)
        self._queues.setdefault(producer, _Queue()).verifications.append(verification)
        self._ask(verification)
        return verification.refused

    def _ask(self, verification: _Verification) -> None:
        """Send the verification to the coordinator."""
        transactional_id = verification.transactional_id
        partitions = verification.partitions
        coordinator = self._coordinator(transactional_id)

        if not partitions:
            self._on_errors(verification, {})
        elif coordinator is None:
            self._on_errors(verification, dict.fromkeys(partitions, ErrorCode.COORDINATOR_NOT_AVAILABLE))
        elif coordinator != self._broker_id:
            self._outbox.add(coordinator, verification)
        elif verification.add:
            command = AddPartitions(transactional_id, verification.producer, partitions, TV_2)
            added = self._transactions.submit(transactional_id, command)
            added.on_result(lambda error: self._on_errors(verification, dict.fromkeys(partitions, error)))
        else:
            verify = VerifyPartitions(transactional_id, verification.producer, partitions)
            self._transactions.submit(transactional_id, verify).on_result(
                partial(self._on_errors, verification)
            )

    def _coordinator(self, transactional_id: str) -> int | None:
        index = self._transactions.partition_for(transactional_id)
        partition = None if index is None else self._image().topics.partition(TRANSACTION_STATE_TOPIC, index)
        return None if partition is None or partition.leader < 0 else partition.leader

    def _on_errors(self, verification: _Verification, errors: Errors) -> None:
        """Handle the coordinator's response, retrying if the previous transaction is still ending."""
        if (
            verification.add
            and ErrorCode.CONCURRENT_TRANSACTIONS in errors.values()  # until all markers are written
            and verification.waited_ms < self._config.add_partitions_to_txn_retry_backoff_max_ms
        ):
            verification.failures += 1
            backoff = Backoff(_FIRST_BACKOFF_MS, self._config.add_partitions_to_txn_retry_backoff_ms)
            backoff_ms = backoff.delay_ms(verification.failures, self._entropy)
            verification.waited_ms += backoff_ms
            self._deadlines.after(backoff_ms, partial(self._ask, verification))
            return

        verification.errors = errors
        self._set_results(verification.producer)

    def _set_results(self, producer: ProducerIdAndEpoch) -> None:
        """Settle a producer's verifications in order, stopping at the first that has no response yet."""
        queue = self._queues[producer]
        while queue.verifications and (errors := queue.verifications[0].errors) is not None:
            verification = queue.verifications.popleft()
            queue.refused |= {
                partition: error for partition, error in errors.items() if error is not ErrorCode.NONE
            }
            if not queue.verifications:
                del self._queues[producer]
            verification.refused.settle(
                {
                    partition: error
                    for partition, error in queue.refused.items()
                    if partition in verification.partitions
                }
            )

    async def _send(self, broker_id: int, verifications: list[_Verification]) -> None:
        """Send one request to a coordinator, and handle its response."""
        entries: defaultdict[str, list[_Verification]] = defaultdict(list)
        for verification in verifications:
            entry = entries[verification.transactional_id]
            if entry and (entry[0].producer, entry[0].add) != (verification.producer, verification.add):
                self._outbox.add(broker_id, verification)  # Kafka reads one entry per transactional id
            else:
                entry.append(verification)

        request = AddPartitionsToTxnRequest(transactions=[_transaction(entry) for entry in entries.values()])
        error_of_all, errors = await self._request(broker_id, request)

        for verification in chain.from_iterable(entries.values()):
            self._on_errors(
                verification,
                {
                    partition: errors.get((verification.transactional_id, *partition), error_of_all)
                    for partition in verification.partitions
                },
            )

    async def _request(
        self, broker_id: int, request: AddPartitionsToTxnRequest
    ) -> tuple[ErrorCode, dict[tuple[str, str, int], ErrorCode]]:
        """Send a request, and return its top-level error and per-partition errors by transactional id."""
        try:
            response = await self._channels.request(
                broker_id, request, self._config.request_timeout_ms / 1000
            )
        except Disconnected as error:
            _log.warning("AddPartitionsToTxnRequest failed for broker %d: %s", broker_id, error)
            return ErrorCode.NETWORK_EXCEPTION, {}
        except UnsupportedVersion:
            return ErrorCode.NONE, {}  # the broker is too old to verify

        if response.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            return ErrorCode.INVALID_TXN_STATE, {}  # an error that producers know how to handle
        return ErrorCode(response.error_code), {
            (result.transactional_id, topic.name, partition.partition_index): ErrorCode(
                partition.partition_error_code
            )
            for result in response.results_by_transaction
            for topic in result.topic_results
            for partition in topic.results_by_partition
        }


def _transaction(verifications: Sequence[_Verification]) -> AddPartitionsToTxnTransaction:
    """Combine one producer's verifications into a single transaction entry for the request."""
    topics: dict[str, AddPartitionsToTxnTopic] = {}
    for topic, partition in sorted(
        frozenset().union(*(verification.partitions for verification in verifications))
    ):
        topics.setdefault(topic, AddPartitionsToTxnTopic(name=topic)).partitions.append(partition)

    producer = verifications[0].producer
    return AddPartitionsToTxnTransaction(
        transactional_id=verifications[0].transactional_id,
        producer_id=producer.id,
        producer_epoch=producer.epoch,
        verify_only=not verifications[0].add,
        topics=list(topics.values()),
    )
