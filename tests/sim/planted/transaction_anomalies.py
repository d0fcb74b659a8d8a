"""Planted bugs that let a delayed or lost message corrupt another transaction, as in Kafka before KIP-890."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.entry import NO_OFFSET
from ottla.server.core.log.producers.state import PendingProducerUpdates
from ottla.server.core.transactions import timeouts
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import EndTransaction, _prepare
from ottla.server.core.transactions.init_producer_id import InitializedProducer, InitProducerId
from ottla.server.core.transactions.machine import TransactionMachine
from ottla.server.core.transactions.records import decode_record
from ottla.server.core.transactions.state import TransactionsState
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import CLUSTER, TRANSACTIONS


def _a_delayed_end_hits_the_next_transaction() -> Plant:
    decide = EndTransaction.decide

    def lax(self: EndTransaction, context: TransactionsContext) -> Any:
        return decide(self._replace(producer=context.find(self.transactional_id).producer), context)

    return instead(EndTransaction, "decide", lax)


def _a_timeout_does_not_change_the_epoch() -> Plant:
    def abort(context: TransactionsContext, transactional_id: str, transaction: TransactionMetadata) -> None:
        _prepare(
            context,
            transactional_id,
            transaction,
            TransactionStatus.PREPARE_ABORT,
            client_transaction_version=0,
        )

    return instead(timeouts, "fence_producer", abort)


def _a_new_producer_does_not_fence_the_last_one() -> Plant:
    decide = InitProducerId.decide

    def join(self: InitProducerId, context: TransactionsContext) -> Any:
        transaction = context.state.transactions.get(self.transactional_id)
        if transaction is None or transaction.is_prepared:
            return decide(self, context)
        return InitializedProducer(ErrorCode.NONE, transaction.producer)

    return instead(InitProducerId, "decide", join)


def _a_new_coordinator_does_not_load(*statuses: TransactionStatus) -> Plant:
    replay = TransactionMachine.replay

    def forgetful(
        self: TransactionMachine, state: TransactionsState, key: bytes, value: bytes | None, *origin: Any
    ) -> TransactionsState:
        transaction = decode_record(key, value).transaction
        if transaction is not None and transaction.status in statuses:
            return state
        return replay(self, state, key, value, *origin)

    return instead(TransactionMachine, "replay", forgetful)


def _followers_do_not_know_open_transactions() -> Plant:
    stage = PartitionLog._stage_assigned

    def without_starts(
        self: PartitionLog, data: Any, found: Iterable[Any], origin: Origin
    ) -> PendingProducerUpdates | None:
        staged = stage(self, data, found, origin)
        if staged is not None:
            staged.started.clear()
            staged.completed.clear()
            for producer_id, entry in staged.entries.items():
                staged.entries[producer_id] = entry._replace(transaction_start=NO_OFFSET)
        return staged

    return instead(PartitionLog, "_stage_assigned", without_starts)


def _bug(
    name: str, invariants: Sequence[Invariant], plant: Callable[[], Plant], world: str = CLUSTER
) -> PlantedBug:
    return PlantedBug(name, invariants, plant, world)


_TORN = (Invariant.ATOMICITY, Invariant.EXACTLY_ONCE, Invariant.NO_ABORTED_READS)
"""What consumers see if a transaction is committed in part, or with records of another one."""

BUGS = (
    _bug(
        "a delayed EndTxn hits the next transaction",
        _TORN,
        _a_delayed_end_hits_the_next_transaction,
    ),
    _bug("a timeout does not change the epoch", _TORN, _a_timeout_does_not_change_the_epoch),
    _bug(
        "a new producer does not fence the last one",
        _TORN,
        _a_new_producer_does_not_fence_the_last_one,
        TRANSACTIONS,
    ),
    _bug(
        "a new coordinator does not load open transactions",
        [Invariant.LIVENESS, *_TORN],
        lambda: _a_new_coordinator_does_not_load(TransactionStatus.ONGOING),
        TRANSACTIONS,
    ),
    _bug(
        "a new coordinator does not load outcomes",
        [*_TORN, Invariant.LIVENESS],  # more often, the transaction never ends
        lambda: _a_new_coordinator_does_not_load(
            TransactionStatus.PREPARE_COMMIT, TransactionStatus.PREPARE_ABORT
        ),
        TRANSACTIONS,
    ),
    _bug("followers do not know open transactions", _TORN, _followers_do_not_know_open_transactions),
)
