"""Bugs that Ottla's client once had in ordinary use. Random programs that exercise its API must catch
them."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

from ottla.client import producer
from ottla.client.consuming.membership import Membership
from ottla.client.consuming.record_queue import RecordQueue
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.consuming.shares.deliveries import ShareDeliveries
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.core.producer import transactions
from ottla.client.core.producer.transactions import Transactions, TransactionState
from ottla.client.producer import Producer
from ottla.client.producing import deliveries
from ottla.client.producing.buffer import RecordBuffer
from ottla.client.producing.transaction_methods import TransactionMethods
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.planted.scenarios import Programs
from tests.sim.scenarios.programs.consuming import ConsumingProgram
from tests.sim.scenarios.programs.copying import CopyingProgram
from tests.sim.scenarios.programs.producing import ProducingProgram
from tests.sim.scenarios.programs.program import Program
from tests.sim.scenarios.programs.sharing import SharingProgram
from tests.sim.scenarios.programs.transacting import TransactingProgram
from tests.sim.scenarios.worlds import PROGRAM


def _the_deadline_is_checked_before_the_records() -> Plant:
    wait = RecordStream._wait_until_queued

    async def give_up_first(self: RecordStream, count: int, deadline_s: float | None) -> bool:
        if deadline_s is not None and asyncio.get_running_loop().time() >= deadline_s:
            return False
        return await wait(self, count, deadline_s)

    return instead(RecordStream, "_wait_until_queued", give_up_first)


def _an_abort_keeps_the_buffer() -> Plant:
    async def abort(self: Producer) -> None:
        state, calls = self._transactional()
        state.start_ending(commit=False)
        await calls.end(state.number, commit=False)

    return instead(TransactionMethods, "abort_transaction", abort)


def _a_refused_record_is_forgotten() -> Plant:
    end = Transactions.end

    def forget(self: Transactions, *, commit: bool) -> Any:
        self.failure = None
        return end(self, commit=commit)

    return instead(Transactions, "end", forget)


def _records_need_no_transaction() -> Plant:
    return instead(transactions, "check_open", lambda state: None)


def _an_interrupted_commit_counts_as_aborted() -> Plant:
    end = Producer._end_transaction

    async def give_up(self: Producer) -> None:
        if self._transactions is not None and self._transactions.state is TransactionState.COMMITTING:
            self._transactions.state = TransactionState.ABORTED
        await end(self)

    return instead(TransactionMethods, "_end_transaction", give_up)


def _aborted_input_is_processed() -> Plant:
    return instead(Fetcher, "read_only_committed", lambda self: None)


def _held_records_count_as_handled() -> Plant:
    return instead(RecordQueue, "handled", RecordQueue.returned)


def _a_record_is_handled_when_its_handler_starts() -> Plant:
    return instead(RecordQueue, "_first_unhandled", lambda self, partition, unread, including: unread)


def _an_error_of_a_listener_commits_fetched_records() -> Plant:
    call = Membership._call_listener

    async def commit_after_error(self: Membership, *given: Any) -> None:
        await call(self, *given)
        if self._stream._errors:
            await self.commit(dict(self._stream.queue._ends))

    return instead(Membership, "_call_listener", commit_after_error)


def _waiting_sends_are_overtaken() -> Plant:
    async def wait(self: RecordBuffer, topic: str, partition: int | None, size: int) -> int:
        await self._partitioners.find(topic, partition)
        while (free := self._settings.buffer_memory - self._core.buffered_bytes) < size:
            await self.deliveries.wait_for_next()
        return free

    return instead(RecordBuffer, "_wait_in_order", wait)


def _a_callback_can_stop_the_sender() -> Plant:
    return instead(deliveries, "notify", lambda ticket, result: ticket(result))


def _closing_accepts_shared_records() -> Plant:
    close = ShareDeliveries.close

    async def accept(self: ShareDeliveries) -> None:
        self.acknowledge_all(Acknowledgement.ACCEPT)
        await close(self)

    return instead(ShareDeliveries, "close", accept)


def _a_cancellation_ends_close() -> Plant:
    @asynccontextmanager
    async def closing(*steps: Callable[[], Awaitable[None]]) -> AsyncIterator[None]:
        yield
        for step in steps:
            await step()

    return instead(producer, "closing", closing)


def _bug(plant: Callable[[], Plant], kind: type[Program], *invariants: Invariant) -> PlantedBug:
    name = plant.__name__.strip("_").replace("_", " ")
    return PlantedBug(f"client's API: {name}", invariants, plant, PROGRAM, Programs(kind))


_TRANSACTIONS = (Invariant.NO_ABORTED_READS, Invariant.ATOMICITY)
_ASSERTED = Invariant.NO_UNEXPECTED_ERRORS
"""An assertion of the producer can find a bug before any checker does."""
_SKIPPED = (Invariant.HANDLED_BEFORE_COMMIT, Invariant.CONSISTENT_READS)
BUGS = (
    _bug(_the_deadline_is_checked_before_the_records, ConsumingProgram, Invariant.LIVENESS),
    _bug(_an_abort_keeps_the_buffer, TransactingProgram, *_TRANSACTIONS, _ASSERTED),
    _bug(_a_refused_record_is_forgotten, TransactingProgram, *_TRANSACTIONS),
    _bug(_records_need_no_transaction, TransactingProgram, *_TRANSACTIONS, _ASSERTED),
    _bug(_an_interrupted_commit_counts_as_aborted, TransactingProgram, *_TRANSACTIONS),
    _bug(_aborted_input_is_processed, CopyingProgram, Invariant.NO_ABORTED_READS),
    _bug(_held_records_count_as_handled, ConsumingProgram, *_SKIPPED),
    _bug(_a_record_is_handled_when_its_handler_starts, ConsumingProgram, *_SKIPPED),
    _bug(_an_error_of_a_listener_commits_fetched_records, ConsumingProgram, *_SKIPPED),
    _bug(_waiting_sends_are_overtaken, ProducingProgram, Invariant.KEY_ORDER),
    _bug(_a_callback_can_stop_the_sender, ProducingProgram, Invariant.LIVENESS),
    _bug(_closing_accepts_shared_records, SharingProgram, Invariant.HANDLED_BEFORE_COMMIT),
    _bug(_a_cancellation_ends_close, ProducingProgram, Invariant.CLEAN_CLOSE),
)
