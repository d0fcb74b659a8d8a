"""Calls a handler for each record or batch, with retries and concurrent calls.

Records finish out of order, but each ordering key must stay in order, and a crash must not skip a record. The
`Backlog` decides which record may start. This module runs the attempt, and tells the source when the record
is finished, which allows its offset to be committed. Batches take the same path, because a faster one of
their own would have to repeat the retries, timeouts and ordering.

Invariants:

- A record is finished only after its handler has returned and its writes are acknowledged, or after its dead
  letter is written.
- Calls for the same ordering key never overlap, even if one has timed out.
- Ownership is checked before every attempt, because a rebalance or a seek can happen while a record waits.
- A rebalance waits for running attempts, but not for records that are waiting to be retried.
- A failed batch doesn't reveal which record is at fault, so the failure policy only judges single records.

For example, offsets 10, 11 and 12 have the keys A, B and A. If 10 fails, 11 can finish, while 12 waits for
the retry. The committed offset stays at 10 until that record is finished.

It is tempting to move on as soon as a call times out. But a thread can't be cancelled, so the old call for
offset 10 could still complete after offset 12, and overwrite the newer result.

Each attempt has its own tasks. Using fewer is slightly faster, but makes cancellation much harder to get
right, and long-lived workers starve the event loop's other tasks.
"""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, suppress
from enum import Enum, auto
from functools import partial
from typing import Any, Final, Generic, Protocol, TypeVar

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consuming.dead_letters import DeadLetters
from ottla.client.consuming.loop_yielder import LoopYielder
from ottla.client.consuming.processing.earlier_letters import EarlierLetters
from ottla.client.consuming.processing.group_replays import Processor
from ottla.client.consuming.processing_state import HandlerCall, ProcessingState
from ottla.client.consuming.record_queue import first_of_each_partition
from ottla.client.consuming.user_code import as_async, call_in_loop, check_handler
from ottla.client.core.backlog import Backlog, PendingRecord
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.failure_policy import (
    Action,
    Decision,
    FailurePolicy,
    SkippedByOperator,
    outage_decision,
)
from ottla.client.core.health import WaitingRecord
from ottla.client.core.outages import is_kafka_outage
from ottla.client.dead_letters.requests import OperatorRequests, Replay, place_of
from ottla.client.producing.enqueued_writes import EnqueuedWrites
from ottla.client.runtime.background import ignore_outcome
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.protocol.ids import TopicPartition

Key = TypeVar("Key")
Value = TypeVar("Value")
Handler = Callable[[ConsumerRecord[Key, Value]], Awaitable[None] | None]
BatchHandler = Callable[[list[ConsumerRecord[Key, Value]]], Awaitable[None] | None]
_CHECK_INTERVAL_S: Final = 0.5
"""How often to check whether waiting records have been revoked or resumed, or the consumer has failed."""
_CANCELLING_CHECK_S: Final = 0.01


class _Outcome(Enum):
    FINISHED = auto()
    PAUSED = auto()
    FAILED = auto()


class RecordSource(Protocol):
    """The interface through which a processor reads records from a consumer or share consumer."""

    @property
    def failure(self) -> BaseException | None:
        """The fatal error that stopped the consumer, if any."""

    def take(self) -> Iterator[RawRecord]:
        """Yield the records that are ready. The caller may stop at any point, but must not await meanwhile.

        Each record will be redelivered unless it is passed to `finish`.
        """

    async def wait(self) -> object:
        """Wait until a record is ready. Raises the consumer's errors."""

    def owns(self, record: RawRecord) -> bool:
        """Return whether an unfinished record still needs handling.

        The result is False after a revocation or seek. A log truncation can also replace a single record, so
        a partition's oldest record says nothing about the others.
        """

    def may_start(self, record: RawRecord) -> bool:
        """Return False while the record must wait for a rebalance, or for `resume`."""

    def working(self, record: RawRecord | None = None) -> AbstractContextManager[None]:
        """Wrap one attempt. A rebalance waits for running attempts, but not for waiting records."""

    def finish(self, records: Sequence[RawRecord], error: Exception | None = None) -> None:
        """Called once records have been handled, or dead-lettered because of `error`."""


class Replays(Protocol):
    """The source of operator requests for a consumer or share consumer."""

    requests: OperatorRequests

    async def follow(self, processor: Processor) -> None:
        """Forward operator requests to `processor` until cancelled."""

    async def wait_until_loaded(self) -> None:
        """Wait until the consumer knows which records it must skip."""

    async def confirm(self, record: RawRecord) -> bool:
        """Refresh a replay's state, and return False if the state can't be read right now.

        This is called before each attempt.
        """

    def owns(self, record: RawRecord) -> bool:
        """Return whether this consumer is still responsible for a replay."""


class RecordProcessor(Generic[Key, Value]):
    """Reads records into a `Backlog`, and runs a task for each attempt that the backlog allows."""

    def __init__(
        self,
        source: RecordSource,
        state: ProcessingState,
        handler: Handler[Key, Value] | BatchHandler[Key, Value],
        *,
        backlog: Backlog,
        ordering_key: Callable[[RawRecord], Hashable],
        policy: FailurePolicy,
        dead_letters: DeadLetters | None,
        replays: Replays,
        earlier_letters: EarlierLetters | None = None,
    ) -> None:
        """Without `dead_letters`, processing stops at the first record that can't be processed."""
        check_handler(handler)

        self._source = source
        self._state = state
        self._handler = as_async(handler, state.threads)
        self._backlog = backlog
        self._ordering_key = ordering_key
        self._policy = policy
        self._dead_letters = dead_letters
        self._replays = replays
        self._requests = replays.requests
        self._earlier_letters = earlier_letters

        self._replayed: dict[int, Replay] = {}
        """The replays in the backlog, keyed by the `id()` of their records. The record source doesn't know
        about replays."""
        self._has_no_replays = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        self._yielder = LoopYielder()
        self._attempts: dict[PendingRecord, asyncio.Task[_Outcome]] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._wants_record = asyncio.Event()
        self._has_loaded_requests = False
        self._is_ending = False
        self._failure: asyncio.Future[None] = self._loop.create_future()
        self._failure.add_done_callback(ignore_outcome)  # `run` may be cancelled before it can raise this

    async def run(self) -> None:
        """Process records until the consumer is stopped.

        On shutdown, running attempts are allowed to finish, but waiting records aren't started. Raises the
        error of any record that can't be processed, as well as the consumer's own errors.
        """
        stopped = self._state.stopped
        coroutines = (self._read(), self._watch_source(), stopped.wait(), self._replays.follow(self))
        tasks: list[asyncio.Future[Any]] = list(map(asyncio.create_task, coroutines))
        try:
            await asyncio.wait((*tasks, self._failure), return_when=asyncio.FIRST_COMPLETED)
        finally:
            # Set this before cancelling, or `_on_end` would report the cancelled attempts as failures.
            self._is_ending = True
            self._dispatch()
            attempts = list(self._attempts.values())
            for task in tasks if stopped.is_set() else (*tasks, *attempts):
                task.cancel()
            await asyncio.gather(*tasks, *attempts, return_exceptions=True)

        for outcome in (self._failure, *tasks):
            if outcome.done() and not outcome.cancelled():
                outcome.result()

    def pending_records(self) -> list[RawRecord]:
        """Return the records that have been read but not yet finished."""
        return [pending.record for pending in self._backlog]

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return self._state.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Dead-letter a record that is already in progress, even if its handler call is hung."""
        error = SkippedByOperator()
        self._state.abandon_call(partition, offset, error)

        if not self._state.progress.is_unfinished(partition, offset):
            return
        for pending in self._backlog:
            if pending.is_open and place_of(pending.record) == (*partition, offset):
                pending.final_error = error
                self._backlog.end_delays(lambda delayed: delayed.final_error is error)
                self._dispatch()
                return

    async def _read(self) -> None:
        # Load the operators' requests first, so that a skipped record doesn't reach the handler again.
        await self._replays.wait_until_loaded()
        self._has_loaded_requests = True
        while not self._state.stopped.is_set():
            if not self._backlog.wants_record:
                self._wants_record.clear()
                await self._wants_record.wait()
            elif self._fill_backlog():
                self._dispatch()
            else:
                await call_in_loop(self._source.wait)  # this also raises listener errors

    def _fill_backlog(self) -> int:
        """Move as many ready records into the backlog as it will accept, and return the count."""
        now_s = self._loop.time()
        count = 0
        for record in self._source.take():
            self._backlog.add(record, self._ordering_key(record), now_s)
            count += 1
            if not self._backlog.wants_record:
                break
        return count

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Add replays to the backlog, and wait briefly for them to finish.

        A replay only blocks records with the same key.
        """
        for replay in replays:
            self._replayed[id(replay.record)] = replay
            self._backlog.add(replay.record, self._ordering_key(replay.record), self._loop.time())

        if replays:
            self._has_no_replays.clear()
            self._dispatch()
            with suppress(TimeoutError):
                async with asyncio.timeout(_CHECK_INTERVAL_S):
                    await self._has_no_replays.wait()

    def waiting_replays(self) -> Iterable[RawRecord]:
        return [replay.record for replay in self._replayed.values()]

    def _owns(self, record: RawRecord) -> bool:
        return self._replays.owns(record) if record.is_replay else self._source.owns(record)

    async def _watch_source(self) -> None:
        while (failure := self._source.failure) is None:
            self._backlog.end_delays(lambda pending: not self._owns(pending.record))
            self._backlog.resume()  # the next attempt shows whether a partition is still paused
            self._dispatch()
            await asyncio.sleep(_CHECK_INTERVAL_S)
        raise failure

    @property
    def _is_stopping(self) -> bool:
        return self._is_ending or self._failure.done() or self._state.stopped.is_set()

    def _dispatch(self) -> None:
        """Start all attempts that may run now, and set the timer for the next retry."""
        if self._timer is not None:
            self._timer.cancel()
        if self._is_stopping:
            return

        now_s = self._loop.time()
        while pending := self._backlog.start_next(now_s):
            batch = self._backlog.fill_batch(pending, partial(self._may_join_batch, set()))
            attempt = self._attempt(pending) if len(batch) == 1 else self._attempt_batch(batch)
            self._attempts[pending] = asyncio.create_task(attempt)
            self._attempts[pending].add_done_callback(partial(self._on_end, batch))

        if (due_s := self._backlog.next_due_s) is not None:
            self._timer = self._loop.call_later(max(due_s - now_s, 0.001), self._dispatch)
        if self._backlog.wants_record:
            self._wants_record.set()

    def _on_end(self, batch: list[PendingRecord], task: "asyncio.Task[_Outcome]") -> None:
        del self._attempts[batch[0]]
        if task.cancelled() and self._is_ending:
            return

        error = RuntimeError("A handler's task was cancelled.") if task.cancelled() else task.exception()
        if error is None:
            self._apply_outcome(batch, task.result())
        elif not self._failure.done():
            self._failure.set_exception(error)

        # Refill the free slot here, because waking `_read` would cost another turn of the event loop.
        if self._has_loaded_requests and self._backlog.wants_record and not self._is_stopping:
            self._fill_backlog()
        self._dispatch()

    def _apply_outcome(self, batch: list[PendingRecord], outcome: _Outcome) -> None:
        pending = batch[0]
        if outcome is _Outcome.FINISHED:
            self._backlog.remove(pending)
            if self._replayed.pop(id(pending.record), None) and not self._replayed:
                self._has_no_replays.set()
            for record in first_of_each_partition([finished.record for finished in batch]):
                self._state.finish(record)  # the attempt called `begin` only for these records
            self._state.end_outage(pending)
        elif len(batch) > 1:
            self._backlog.requeue(pending, has_failed=outcome is _Outcome.FAILED)
        elif outcome is _Outcome.PAUSED:
            self._state.finish(pending.record)  # a deliberate pause must not count as a stall
            if pending.record.is_replay:  # it may be waiting for its request, which mustn't block others
                self._backlog.delay(pending, self._loop.time() + _CHECK_INTERVAL_S)
            else:
                self._backlog.pause(pending)
        else:
            self._backlog.delay_after_failure(pending, self._loop.time())

    async def _attempt(self, pending: PendingRecord) -> _Outcome:
        """Make one attempt to finish a record.

        The attempt lasts until its handler call has returned, so that calls for the same key never overlap.
        """
        if self._yielder.is_due:
            await self._yielder.yield_if_due()
        record = pending.record
        if record.is_replay and not await self._confirm_replay(record):
            return _Outcome.PAUSED

        # Check after the awaits above, during which the partition may have been revoked.
        if not self._owns(record):
            return _Outcome.FINISHED
        if not self._source.may_start(record):
            return _Outcome.PAUSED

        self._state.begin(record)
        with self._source.working(record):
            call = await self._try_handler(pending)
            is_finished = await self._try_finish(pending)

        # Wait outside `working`, so that a hung call blocks its key but not a rebalance.
        while call is not None and not (call.has_ended or self._is_ending):
            await asyncio.sleep(_CHECK_INTERVAL_S if call.is_hung else _CANCELLING_CHECK_S)
            is_finished = is_finished or not self._owns(record) or await self._try_finish(pending)
            self._state.forget_ended_calls()
        return _Outcome.FINISHED if is_finished else _Outcome.FAILED

    async def _confirm_replay(self, record: RawRecord) -> bool:
        try:
            return await self._replays.confirm(record)
        except RuntimeError:
            if not self._is_ending:
                raise
            return False  # `run` has closed the client that reads requests, so the replay stays open

    def _may_join_batch(self, checked: set[tuple[str, int]], pending: PendingRecord) -> bool:
        """Return whether a record may join a batch. `checked` collects the partitions that may start."""
        record = pending.record
        if (record.topic, record.partition) not in checked:
            if not self._source.may_start(record):
                return False
            checked.add((record.topic, record.partition))
        return pending.is_open and self._source.owns(record) and not self._requests.is_skipped(record)

    async def _attempt_batch(self, batch: list[PendingRecord]) -> _Outcome:
        """Call the handler with several records. A failure doesn't show which record is at fault."""
        if self._yielder.is_due:
            await self._yielder.yield_if_due()
        records = [pending.record for pending in batch]
        firsts = first_of_each_partition(records)

        call = None
        try:
            await self._note_earlier_letters(batch)
            if not all(map(partial(self._may_join_batch, set()), batch)):
                return _Outcome.PAUSED
            with ExitStack() as working:
                for record in firsts:
                    self._state.begin(record)
                    working.enter_context(self._source.working(record))
                writes = EnqueuedWrites()
                call = self._start_call(records, writes, 0)
                await self._state.result_of(call)
                await writes.wait()
                self._source.finish(records)
        except Exception as error:  # noqa: BLE001  # the policy only judges records that fail alone
            self._state.fail_batch(len(batch), firsts, error)
        else:
            return _Outcome.FINISHED

        while call is not None and not (call.has_ended or self._is_ending):
            await asyncio.sleep(_CHECK_INTERVAL_S if call.is_hung else _CANCELLING_CHECK_S)
            self._state.forget_ended_calls()
        return _Outcome.FAILED

    def _start_call(self, records: list[RawRecord], writes: EnqueuedWrites, failures: int) -> HandlerCall:
        as_list = self._backlog.has_batches
        return self._state.start_call(self._handler, records, writes, failures=failures, as_list=as_list)

    async def _try_handler(self, pending: PendingRecord) -> HandlerCall | None:
        """Call the handler if needed, store the outcome in `pending`, and return the call."""
        call = None
        try:
            if self._earlier_letters is not None:
                await self._note_earlier_letters([pending])
            if pending.is_open and self._requests.is_skipped(pending.record):
                pending.final_error = SkippedByOperator()

            if pending.is_open:
                writes = EnqueuedWrites()
                call = self._start_call([pending.record], writes, pending.decision.attempts)
                await self._state.result_of(call)
                if not writes.is_complete:
                    self._backlog.release_slot_early(pending)
                    self._dispatch()
                    await writes.wait()
                writes.raise_failure()
                pending.is_handled = True
                pending.final_error = None  # any skip request arrived too late
        except Exception as error:  # noqa: BLE001  # the failure policy decides what happens next
            self._on_failure(pending, error)
        return call

    async def _note_earlier_letters(self, batch: list[PendingRecord]) -> None:
        """Mark any records that were already dead-lettered as handled."""
        earlier = self._earlier_letters
        letters = self._dead_letters
        if earlier is None or letters is None or letters.reader is None:
            return

        cluster = cluster_of(letters.producer)
        for pending in batch:
            needs_check = pending.is_open and not pending.record.is_replay
            if needs_check and await earlier.cover(pending.record, cluster, letters.topic, letters.reader):
                pending.is_handled = True
                pending.final_error = None

    def _on_failure(self, pending: PendingRecord, error: Exception) -> None:
        has_letters = self._dead_letters is not None
        # Don't retry a replay, because that would block all later replays.
        is_permanent = has_letters and pending.record.is_replay
        pending.decision = decide(
            self._policy,
            pending.final_error or error,
            pending.decision,
            has_letters=has_letters,
            is_permanent=is_permanent,
        )

        self._state.fail(pending, pending.record, error, pending.decision)
        if pending.decision.action is Action.GIVE_UP:
            pending.final_error = pending.final_error or error

    async def _try_finish(self, pending: PendingRecord) -> bool:
        """Write the record's dead letter and receipt, if any, and return whether it is finished."""
        record = pending.record
        letters = self._dead_letters
        if pending.final_error is None and not pending.is_handled:
            return False
        if pending.final_error is not None and letters is None:
            raise pending.final_error

        try:
            # Write the dead letter first. Once the record is finished, a crash won't redeliver it.
            if letters and pending.final_error is not None:
                await letters.send(record, pending.final_error, pending.decision.attempts)
                self._state.count_dead_letters()
            if letters and (replay := self._replayed.get(id(record))):
                await replay.receipt.send(letters.producer)
            else:
                self._source.finish([record], pending.final_error)
        except Exception as error:
            if not is_kafka_outage(error):
                raise
            pending.decision = outage_decision(pending.decision)
            self._state.fail(pending, record, error, pending.decision)
            return False
        return True


def decide(
    policy: FailurePolicy,
    error: Exception,
    previous: Decision,
    *,
    has_letters: bool,
    is_permanent: bool = False,
) -> Decision:
    """Decide what to do after a record fails. A schema registry error never causes a dead letter."""
    decision = policy.decide(
        error, previous, is_permanent=is_permanent or isinstance(error, UndecodableRecord)
    )
    if decision.action is Action.GIVE_UP and has_letters and isinstance(error, RegistryError):
        return outage_decision(previous)
    return decision


def by_partition(record: RawRecord) -> Hashable:
    """Return an ordering key that keeps all of a partition's records in order."""
    return record.topic, record.partition


def by_key(record: RawRecord) -> Hashable:
    """Return an ordering key that keeps records with the same key in order, even the null key."""
    return record.topic, record.partition, record.key


def by_key_unless_null(record: RawRecord) -> Hashable:
    """Like `by_key`, but records with a null key are independent of each other."""
    return record.topic, record.partition, record.offset if record.key is None else record.key
