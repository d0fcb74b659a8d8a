"""A transaction coordinator that runs in virtual time, without a node."""

from collections.abc import Hashable
from itertools import count
from typing import Any

from ottla.protocol.ids import ProducerIdAndEpoch, Ticket, TopicPartition
from ottla.server.core.state_machine.decision import NO_TICKET, Command, Event, Timer
from ottla.server.core.state_machine.now import Now
from ottla.server.core.transactions.add_partitions import AddPartitions
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import EndedTransaction, EndTransaction, MarkersWritten
from ottla.server.core.transactions.init_producer_id import InitializedProducer, InitProducerId
from ottla.server.core.transactions.machine import TransactionMachine, WriteMarkers
from ottla.server.core.transactions.records import TransactionRecord
from ottla.server.core.transactions.state import SoftState, TransactionsState
from ottla.server.core.transactions.transaction_metadata import LAST_EPOCH, TransactionStatus

ID = "lab"
A, B = TopicPartition("results", 0), TopicPartition("results", 1)


class Coordinator:
    """One partition of `__transaction_state`. `markers` has the markers that other brokers must write."""

    def __init__(self, transaction_version: int = 2) -> None:
        self.version = transaction_version
        self.machine = TransactionMachine(TransactionsConfig(), transaction_version, count(1000).__next__)
        self.log: list[tuple[bytes, bytes | None]] = []
        self.state, self.soft = TransactionsState(), SoftState()
        self.timers: dict[Hashable, Timer] = {}
        self.markers: list[WriteMarkers] = []
        self.now_ms = 0
        self.responses: dict[Ticket, Any] = {}
        self._last_ticket = 0

    def submit(self, command: Command[TransactionsContext, Any] | Event[TransactionsContext]) -> Any:
        """Return the response of a command, or None for an event and if `responses` gets it later."""
        ticket = NO_TICKET
        if hasattr(command, "refused"):
            self._last_ticket += 1
            ticket = Ticket(self._last_ticket)
        now = Now(self.now_ms, self.now_ms)
        context = self.machine.decide(self.state, self.soft, command, ticket, now)
        self.log += [self.machine.encode(record) for record in context.records]
        self.state, self.soft = self.machine.apply_all(self.state, context.records), context.soft
        self._take_over(context)
        self.responses.update(context.responses)
        return None if ticket == NO_TICKET else self.last_response

    @property
    def last_response(self) -> Any:
        """The answer of the last command, or None if there is none yet."""
        return self.responses.get(Ticket(self._last_ticket))

    def refuse_last(self) -> None:
        """Drop the last command, as after a failed append."""
        self.soft = self.machine.forget(self.soft, frozenset([Ticket(self._last_ticket)]))

    def wait(self, duration_ms: int) -> None:
        """Advance the time, and fire the timers that are due."""
        end_ms = self.now_ms + duration_ms
        while due := [key for key, timer in self.timers.items() if timer.deadline_ms <= end_ms]:
            timer = self.timers.pop(min(due, key=lambda key: self.timers[key].deadline_ms))
            self.now_ms = max(self.now_ms, timer.deadline_ms)
            self.submit(timer.event)
        self.now_ms = end_ms

    def fail_over(self) -> None:
        """Replace the coordinator by one that has only replayed the log."""
        self.state = self.machine.initial_state(0)
        for offset, (key, value) in enumerate(self.log):
            self.state = self.machine.replay(self.state, key, value, offset, -1, 0)
        self.timers, self.markers = {}, []
        context = self.machine.start(self.state, Now(self.now_ms, self.now_ms))
        self.soft = context.soft
        self._take_over(context)

    def _take_over(self, context: TransactionsContext) -> None:
        self.markers += context.effects
        for key, timer in context.timers.items():
            self.timers.pop(key, None)
            if timer is not None:
                self.timers[key] = timer

    # What a client does

    def init(
        self, expected: ProducerIdAndEpoch | None = None, timeout_ms: int = 60_000
    ) -> InitializedProducer:
        response: InitializedProducer = self.submit(InitProducerId(ID, timeout_ms, expected))
        return response

    def start_producer(self) -> ProducerIdAndEpoch:
        """Initialize a producer, which must succeed."""
        error, producer = self.init()
        assert not error
        return producer

    def start_exhausted_producer(self) -> ProducerIdAndEpoch:
        """Initialize a producer with the last epoch, as if it had started 32,766 times before."""
        earlier = self.start_producer()._replace(epoch=LAST_EPOCH - 1)
        record = TransactionRecord(ID, self.state.transactions[ID]._replace(producer=earlier))
        self.log.append(self.machine.encode(record))
        self.fail_over()
        producer = self.start_producer()
        assert producer.epoch == LAST_EPOCH
        return producer

    def add(self, producer: ProducerIdAndEpoch, *partitions: TopicPartition) -> Any:
        return self.submit(AddPartitions(ID, producer, frozenset(partitions), self.version))

    def end(self, producer: ProducerIdAndEpoch, *, is_commit: bool = True) -> EndedTransaction:
        response: EndedTransaction = self.submit(EndTransaction(ID, producer, is_commit, self.version))
        return response

    def write_markers(self) -> None:
        """Report that all markers are written."""
        written, self.markers = self.markers, []
        for effect in written:
            self.submit(MarkersWritten(effect.transactional_id, effect.producer))

    def is_in(self, status: TransactionStatus) -> bool:
        """Return whether the transaction has this status."""
        return self.state.transactions[ID].status is status
