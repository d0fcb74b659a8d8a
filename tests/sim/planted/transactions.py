"""Planted bugs in `transactions` and in the work that brokers do for the coordinator."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ottla.protocol.ids import TopicPartition
from ottla.server.core.groups import apply as groups_apply
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.log.producers import rules as producer_rules
from ottla.server.core.log.producers import state as producer_state
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.log.segments.transaction_index import TransactionIndex
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.core.transactions import add_partitions, machine
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import MarkersWritten
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata
from ottla.server.runtime.coordinators import marker_writer
from ottla.server.runtime.coordinators.coordinator_log import CoordinatorLog
from ottla.server.runtime.coordinators.marker_writer import MarkerWriter
from ottla.server.runtime.peers.transaction_markers import EndingTransaction, TransactionMarkers
from ottla.server.runtime.peers.transaction_verifier import Errors, TransactionVerifier
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead, unannounced
from tests.sim.scenarios.worlds import CLUSTER, TRANSACTIONS

_markers = machine._markers


def _an_abort_writes_commit_markers() -> Plant:
    return instead(machine, "_markers", lambda *of: _markers(*of)._replace(is_commit=True))


def _a_commit_writes_abort_markers() -> Plant:
    return instead(machine, "_markers", lambda *of: _markers(*of)._replace(is_commit=False))


def _one_partition_gets_no_marker() -> Plant:
    def without_last(transactional_id: str, transaction: TransactionMetadata) -> Any:
        markers = _markers(transactional_id, transaction)
        return markers._replace(partitions=frozenset(sorted(markers.partitions)[:1]))

    return instead(machine, "_markers", without_last)


def _a_marker_is_not_sent_again() -> Plant:
    return instead(TransactionMarkers, "_retry_later", lambda self, transaction, partition: None)


def _a_marker_is_acknowledged_before_it_is_replicated() -> Plant:
    return all_of(
        instead(marker_writer, "wait_until_committed", lambda *given: None),
        unannounced(MarkerWriter, "write"),
    )


def _a_transaction_is_complete_after_its_first_marker() -> Plant:
    def too_early(self: EndingTransaction, partition: TopicPartition) -> None:
        self._coordinator.post(MarkersWritten(self.transactional_id, self.marker.producer))
        self.fence()

    return instead(EndingTransaction, "remove", too_early)


def _a_new_coordinator_does_not_complete_transactions() -> Plant:
    start = machine.TransactionMachine.start

    def idle(self: machine.TransactionMachine, *given: Any) -> TransactionsContext:
        context = start(self, *given)
        context.effects.clear()
        return context

    return instead(machine.TransactionMachine, "start", idle)


def _markers_of_a_replaced_coordinator_are_accepted() -> Plant:
    after_marker = vars(producer_state)["after_marker"]

    def lax(entry: ProducerEntry, *marker: Any) -> Any:
        return after_marker(entry._replace(coordinator_epoch=-1), *marker)

    return instead(producer_state, "after_marker", lax)


def _the_coordinator_responds_before_its_records_are_replicated() -> Plant:
    committed_end = vars(CoordinatorLog)["committed_end"]

    def too_high(self: CoordinatorLog[Any]) -> int:
        if isinstance(self._machine, machine.TransactionMachine):
            return self._partition.log.log_end_offset
        return int(committed_end.fget(self))

    return instead(CoordinatorLog, "committed_end", property(too_high))


def _a_transaction_has_no_timeout() -> Plant:
    return instead(machine, "timeout_at_ms", lambda *_: None)


def _an_old_producer_may_go_on() -> Plant:
    """Two checks protect from it: the coordinator's and the log's."""
    find = add_partitions._find

    def lax(context: TransactionsContext, transactional_id: str, producer: Any) -> TransactionMetadata:
        return find(context, transactional_id, context.find(transactional_id).producer)

    return all_of(
        instead(add_partitions, "_find", lax), instead(producer_rules, "_check_epoch", lambda *given: None)
    )


def _partitions_are_verified_without_asking() -> Plant:
    def trusting(
        self: TransactionVerifier,
        transactional_id: str,
        producer: Any,
        partitions: Iterable[TopicPartition],
        *,
        add: bool,
    ) -> Deferred[Errors]:
        return settled_deferred({})

    return instead(TransactionVerifier, "verify", trusting)


def _offsets_of_an_aborted_transaction_count() -> Plant:
    apply_marker = groups_apply.apply_marker

    def committed(state: GroupsState, producer_id: int, is_commit: bool, offset: int) -> GroupsState:
        return apply_marker(state, producer_id, True, offset)

    return instead(groups_apply, "apply_marker", committed)


def _offsets_of_a_committed_transaction_are_discarded() -> Plant:
    apply_marker = groups_apply.apply_marker

    def aborted(state: GroupsState, producer_id: int, is_commit: bool, offset: int) -> GroupsState:
        return apply_marker(state, producer_id, False, offset)

    return instead(groups_apply, "apply_marker", aborted)


def _offsets_count_before_their_transaction_ends() -> Plant:
    return instead(CommitOffsets, "is_transactional", property(lambda self: False))


def _committed_readers_see_open_transactions() -> Plant:
    return instead(ReadableLog, "last_stable_offset", lambda self, high_watermark: high_watermark)


def _committed_readers_are_not_told_of_aborted_transactions() -> Plant:
    return instead(ReadableLog, "aborted_transactions", lambda self, start, end: [])


def _every_other_aborted_transaction_is_not_indexed() -> Plant:
    append, turns = TransactionIndex.append, [0]

    def forgetful(self: TransactionIndex, aborted: Any) -> None:
        turns[0] += 1
        if turns[0] % 2:
            append(self, aborted)

    return instead(TransactionIndex, "append", forgetful)


def _bug(name: str, invariants: Sequence[Invariant], plant: Callable[[], Plant]) -> PlantedBug:
    return PlantedBug(name, invariants, plant, CLUSTER)


BUGS = (
    _bug(
        "an abort writes commit markers",
        [Invariant.NO_ABORTED_READS, Invariant.EXACTLY_ONCE],
        _an_abort_writes_commit_markers,
    ),
    _bug(
        "a commit writes abort markers",
        [Invariant.ATOMICITY, Invariant.EXACTLY_ONCE],
        _a_commit_writes_abort_markers,
    ),
    _bug(
        "one partition gets no marker",
        [Invariant.LIVENESS, Invariant.EXACTLY_ONCE],
        _one_partition_gets_no_marker,
    ),
    PlantedBug("a marker is not sent again", [Invariant.LIVENESS], _a_marker_is_not_sent_again, TRANSACTIONS),
    PlantedBug(
        "a transaction is complete after its first marker",
        [Invariant.LIVENESS, Invariant.EXACTLY_ONCE],
        _a_transaction_is_complete_after_its_first_marker,
        TRANSACTIONS,
    ),
    PlantedBug(
        "a new coordinator does not complete transactions",
        [Invariant.LIVENESS],
        _a_new_coordinator_does_not_complete_transactions,
        TRANSACTIONS,
    ),
    PlantedBug(
        "markers of a replaced coordinator are accepted",
        [Invariant.ISOLATION, Invariant.NO_ABORTED_READS],
        _markers_of_a_replaced_coordinator_are_accepted,
    ),
    PlantedBug(
        "a marker is acknowledged before it is replicated",
        [Invariant.ATOMICITY, Invariant.EXACTLY_ONCE, Invariant.NO_ABORTED_READS, Invariant.LIVENESS],
        _a_marker_is_acknowledged_before_it_is_replicated,
        TRANSACTIONS,
    ),
    PlantedBug(
        "the coordinator responds before its records are replicated",
        [Invariant.ATOMICITY, Invariant.EXACTLY_ONCE, Invariant.LIVENESS],
        _the_coordinator_responds_before_its_records_are_replicated,
        TRANSACTIONS,
    ),
    _bug("a transaction has no timeout", [Invariant.LIVENESS], _a_transaction_has_no_timeout),
    _bug(
        "an old producer may go on",
        [Invariant.EXACTLY_ONCE, Invariant.ATOMICITY],
        _an_old_producer_may_go_on,
    ),
    _bug(
        "partitions are verified without asking",
        [Invariant.LIVENESS],
        _partitions_are_verified_without_asking,
    ),
    _bug(
        "offsets of an aborted transaction count",
        [Invariant.EXACTLY_ONCE],
        _offsets_of_an_aborted_transaction_count,
    ),
    _bug(
        "offsets of a committed transaction are discarded",
        [Invariant.EXACTLY_ONCE],
        _offsets_of_a_committed_transaction_are_discarded,
    ),
    _bug(
        "offsets count before their transaction ends",
        [Invariant.EXACTLY_ONCE],
        _offsets_count_before_their_transaction_ends,
    ),
    _bug(
        "committed readers see open transactions",
        [Invariant.NO_ABORTED_READS, Invariant.ATOMICITY, Invariant.EXACTLY_ONCE],
        _committed_readers_see_open_transactions,
    ),
    _bug(
        "committed readers are not told of aborted transactions",
        [Invariant.NO_ABORTED_READS, Invariant.EXACTLY_ONCE],
        _committed_readers_are_not_told_of_aborted_transactions,
    ),
    _bug(
        "every other aborted transaction is not indexed",
        [Invariant.NO_ABORTED_READS, Invariant.EXACTLY_ONCE],
        _every_other_aborted_transaction_is_not_indexed,
    ),
)
