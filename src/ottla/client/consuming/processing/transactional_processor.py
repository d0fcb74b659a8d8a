"""Processes records exactly once, by committing results and offsets in the same transaction.

Many records share a transaction for throughput, but an abort undoes all of them. The processor has to isolate
the record at fault without penalizing the others. How a transaction ends decides each record's state:

    State        Cause                                    What follows
    committed    the transaction committed                nothing: the record is finished
    suspect      one of several records failed            a transaction of its own
    postponed    it failed alone, and may be retried      its partition is fetched again after a delay
    given up     it ran out of attempts, or was skipped   a transaction with its dead letter and offset
    interrupted  an outside cause, such as a rebalance    it is fetched again, without using up an attempt
    in doubt     the commit's outcome is unknown          `_settle` finds it committed or interrupted

Invariants:

- A failed call's writes are never committed. Its tasks can outlive it, for example in `asyncio.gather`, so
  the producer rejects their later writes. It can't recognize threads that the handler started itself, so we
  also wait for a timed-out call to end before starting the next record.
- Offsets are sent with the member's identity, so the coordinator can reject a consumer that was replaced.
- A commit that is in doubt is settled before the next poll. Assuming that it failed could duplicate results.

For example, offsets 10 and 11 succeed, and the handler for 12 writes a result and then raises. We abort, and
run each of the three records in its own transaction. Only a failure in that transaction counts as an attempt
for 12.

Just adding a dead letter and committing would publish that partial result. Always aborting is safe, but too
slow when invalid records are frequent. The dead letter therefore joins the open transaction only if the last
attempt wrote nothing. Without a dead-letter topic, processing stops with the record's error.

A replay has no offset to commit, and isn't fetched again. It waits in a `Backlog`, and runs in its own
transaction, which includes its receipt.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from typing import Generic

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consuming.dead_letters import DeadLetters, is_content_rejection
from ottla.client.consuming.membership import Membership
from ottla.client.consuming.offset_renewal import RENEWAL_INTERVAL_S
from ottla.client.consuming.processing.group_replays import GroupReplays
from ottla.client.consuming.processing.record_processor import Handler, by_partition, decide
from ottla.client.consuming.processing_state import ProcessingState
from ottla.client.consuming.record_queue import first_positions, partition_of
from ottla.client.consuming.record_reader import RecordReader
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.consuming.user_code import as_async, call_in_loop, check_handler
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.backlog import Backlog, PendingRecord
from ottla.client.core.batch_sizes import BatchSizes
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import (
    NOT_FAILED,
    Action,
    Decision,
    FailurePolicy,
    HandlerTimedOut,
    SkippedByOperator,
    outage_decision,
)
from ottla.client.core.health import WaitingRecord
from ottla.client.core.outages import causes, is_kafka_outage
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import TransactionState
from ottla.client.core.shared_backoff import SharedBackoff
from ottla.client.dead_letters.requests import Replay, place_of
from ottla.client.producer import Producer
from ottla.client.producing.enqueued_writes import EnqueuedWrites
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import Key, UndecodableRecord, Value
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition

_TRANSACTION_S = 0.1
"""How long a transaction keeps accepting records. Kafka Streams uses the same value.

It is kept short because consumers can't see the results until the commit.
"""
_REFUSED_RESULT = frozenset(
    {
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
        ErrorCode.INVALID_RECORD,
        ErrorCode.INVALID_TIMESTAMP,
    }
)
"""Errors that are caused by the content of an output record, not by the state of the cluster."""
_INTERRUPTED = frozenset(
    {
        ErrorCode.ILLEGAL_GENERATION,
        ErrorCode.UNKNOWN_MEMBER_ID,
        ErrorCode.STALE_MEMBER_EPOCH,
        ErrorCode.REBALANCE_IN_PROGRESS,
        ErrorCode.INVALID_PRODUCER_EPOCH,
        ErrorCode.PRODUCER_FENCED,
        ErrorCode.INVALID_TXN_STATE,
        ErrorCode.TRANSACTION_ABORTABLE,
    }
)
"""Errors that follow a rebalance, or an outage long enough for the membership or transaction to time out.

If the real cause is that a newer producer has fenced this one, the abort fails too, which stops processing.
"""
_ABORT_POLICY = FailurePolicy()
"""Retries errors that weren't caused by a record. With the user's policy, one broker error could stop the
service."""
_CHECK_INTERVAL_S = 0.1
_TOO_SLOW = "The handler took longer than the producer's transaction_timeout_ms."
_UNUSABLE = (TransactionState.UNINITIALIZED, TransactionState.OPEN, TransactionState.FAILED)
"""Post-failure states from which the producer can never begin another transaction."""
_OUTCOME_UNKNOWN = (TransactionState.COMMITTING, TransactionState.FAILED)
"""States in which the commit may have succeeded.

This includes a fenced producer, whose first commit attempt may have succeeded before its retry was rejected.
"""


_Process = Callable[[RawRecord], Awaitable[object]]


class _RecordFailed(Exception):
    """A transaction failed because of one of its first `count` records."""

    def __init__(self, count: int, error: Exception) -> None:
        super().__init__()
        self.count = count
        self.error = error


class TransactionalProcessor(Generic[Key, Value]):
    """Polls for records, and processes them in transactions.

    A transaction commits a single offset per partition, so a record that is waiting for a retry blocks its
    whole partition. The record is fetched again after the delay, and no transaction stays open in the
    meantime.

    An abort only counts as an attempt if the transaction contained a single record. The records from a larger
    transaction are rerun, each in its own transaction. An abort therefore causes a successful call to be
    repeated once, and not indefinitely.
    """

    def __init__(
        self,
        stream: RecordStream,
        state: ProcessingState,
        handler: Handler[Key, Value],
        *,
        membership: Membership,
        producer: Producer,
        max_records: int,
        policy: FailurePolicy,
        dead_letters: DeadLetters | None,
        replays: GroupReplays,
    ) -> None:
        check_handler(handler)
        self._stream = stream
        self._state = state
        self._membership = membership
        self._reader = RecordReader[bytes | None, bytes | None](stream, {})
        self._producer = producer
        self._handler = as_async(handler, state.threads)
        self._sizes = BatchSizes(max_records)
        """Limits the size of the next transaction, and tracks which records are suspect."""
        self._max_records = max_records
        self._policy = policy
        self._dead_letters = dead_letters
        self._replays = replays
        self._using_producer = asyncio.Lock()
        """Held during each transaction and `_settle`, because polled records and replays share a producer."""
        self._stopped = state.stopped

        self._committed_count = 0
        """The number of records that the last transaction committed. Even a cancelled transaction may
        commit."""
        self._dead_letter_count = 0
        """The number of dead letters that `_add_dead_letter` has added to the current transaction."""
        self._failures: dict[TopicPartition, tuple[int, Decision]] = {}
        """For each partition, the offset and failure history of the last record that failed on its own.

        One entry per partition is enough, because no record can overtake a postponed one. An entry outlives
        its record until the next `_forget_moved`, which is why `_history_of` checks the offset.
        """
        self._is_skipped = replays.requests.is_skipped
        self._replayed = Backlog(concurrency=1, records_max=1)
        """The unfinished replays. A delayed replay only blocks later replays for the same partition."""

        self._backoff = SharedBackoff()
        """Slows down all partitions after a handler hits an outage, until polled records are committed
        again."""
        self._backoff_round = 0
        self._longest_call_s = 0.0
        """The duration of the longest handler call in the current transaction, excluding time spent waiting
        for brokers."""
        self._now_s = asyncio.get_running_loop().time
        self._renewed: set[TopicPartition] = set()
        """The partitions that the last offset renewal covered."""
        self._renewal_due_s = 0.0
        self._aborts = NOT_FAILED
        """The history of the failures that weren't caused by a record, since the last commit."""

    async def run(self) -> None:
        """Process records until the consumer is stopped, then finish the current transaction."""
        stopping = asyncio.create_task(self._stopped.wait())
        following = asyncio.create_task(self._replays.follow(self))
        try:
            while not self._stopped.is_set():
                polling = asyncio.create_task(call_in_loop(self._poll))
                try:
                    await asyncio.wait((polling, stopping, following), return_when=asyncio.FIRST_COMPLETED)
                finally:
                    polling.cancel()  # has no effect on a finished task
                if polling.done():
                    async with self._using_producer:
                        await self._process(polling.result())
                        await self._renew_offsets()

                if following.done():
                    following.result()

            await self._using_producer.acquire()  # let a running replay finish its transaction too
        finally:
            stopping.cancel()
            following.cancel()
            await asyncio.gather(following, return_exceptions=True)

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return self._state.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Dead-letter a waiting record, even if its handler call is hung."""
        self._state.abandon_call(partition, offset, SkippedByOperator())
        self._stream.end_postponement(partition, offset)
        self._replayed.end_delays(lambda pending: self._is_skipped(pending.record))

    async def _poll(self) -> list[RawRecord]:
        """Settle the last transaction, then return the next records, or [] after an idle second."""
        await self._replays.wait_until_loaded()
        await asyncio.sleep(self._aborts.delay_ms / 1000)

        try:
            async with self._using_producer:
                await self._settle()
        except Exception as error:  # noqa: BLE001  # the abort policy decides what happens next
            self._on_abort(error)
            return []

        records = await self._reader.poll(self._max_records, timeout_s=1)
        if not records:
            self._end_aborts()
        self._forget_moved()
        return records

    async def _settle(self) -> None:
        """Complete a transaction that an outage interrupted, and skip its records if it committed."""
        assert self._using_producer.locked(), "a transaction that is still in use must not be settled"
        producer = self._producer
        if producer.transaction_state is TransactionState.COMMITTING:
            await producer.commit_transaction()
        if producer.transaction_state in (TransactionState.ABORTABLE, TransactionState.ABORTING):
            await producer.abort_transaction()
        await self._membership.resolve_in_doubt_commit()

    async def _process(self, records: list[RawRecord]) -> None:
        """Process records in as many transactions as necessary.

        After an error, or when a rebalance starts, the remaining records are fetched again.
        """
        try:
            while records and await self._wait_for_turn(records[0]):
                self._committed_count = 0
                try:
                    is_postponed = await self._transact_first(records)
                finally:
                    # A cancelled transaction may still have committed. Drop its records before rewinding.
                    records = records[self._committed_count :]
                if is_postponed:  # move on to the other partitions
                    partition = partition_of(records[0])
                    self._read_again([records[0]])
                    records = [record for record in records if partition_of(record) != partition]
        except _RecordFailed as failed:
            if isinstance(failed.error, UndecodableRecord):
                records = records[1:]
            raise failed.error from None
        except Exception as error:  # noqa: BLE001  # the abort policy decides what happens next
            self._on_abort(error)
        finally:
            self._read_again(records)
            self._stream.release()

    async def _renew_offsets(self) -> None:
        """Recommit all offsets after an assignment, and then periodically, so that they don't expire."""
        positions = self._membership.handled_positions()
        is_due = self._now_s() >= self._renewal_due_s or not positions.keys() <= self._renewed
        if not (positions and is_due and self._may_renew()):
            return

        member = self._membership.identity
        try:
            with self._stream.working():
                async with self._producer.transaction():
                    await self._producer.send_offsets(member, positions)
        except Exception as error:  # noqa: BLE001  # the abort policy decides what happens next
            self._on_abort(error)

        self._renewed = set(positions)
        self._renewal_due_s = self._now_s() + RENEWAL_INTERVAL_S

    def _may_renew(self) -> bool:
        """Return whether the positions are settled and no timed-out call could still be writing."""
        is_rebalancing = self._stream.is_paused or self._membership.obstacle
        is_unsettled = self._aborts != NOT_FAILED or self._membership.offsets_in_doubt
        if is_rebalancing or is_unsettled or self._stopped.is_set():
            return False
        return self._state.has_brokers and self._state.forget_ended_calls()

    def _read_again(self, records: list[RawRecord]) -> None:
        positions = first_positions(records)
        self._stream.rewind_to(
            {partition: position for partition, position in positions.items() if self._owns(partition)}
        )

    async def _wait_for_turn(self, record: RawRecord) -> bool:
        """Wait until the shared back-off has expired and any timed-out call has finished.

        A timed-out call could otherwise write into a later transaction. Returns False if the consumer is
        stopped or a rebalance starts.
        """
        while not (self._stopped.is_set() or self._stream.is_paused):
            is_due = self._state.forget_ended_calls() and self._now_s() >= self._backoff.next_try_s
            if is_due or self._is_skipped(record):
                return True
            await asyncio.sleep(_CHECK_INTERVAL_S)
        return False

    def _owns(self, partition: TopicPartition) -> bool:
        """Return whether this consumer is still responsible for the records it polled from `partition`."""
        return self._stream.queue.holds(partition) and not self._membership.has_left

    def _on_abort(self, error: Exception) -> None:
        """Back off after a failure that no record caused. Raises `error` if retrying can't help."""
        if cluster_of(self._producer).is_closed or self._producer.transaction_state in _UNUSABLE:
            raise error

        self._sizes.shrink()
        if _is_interruption(error):
            self._aborts = outage_decision(self._aborts)
        else:
            self._aborts = _ABORT_POLICY.decide(error, self._aborts)
        if self._aborts.action is Action.GIVE_UP:
            raise error

        self._state.report(self, "A transaction", error, self._aborts)

    def _end_aborts(self) -> None:
        self._aborts = NOT_FAILED
        self._state.end_outage(self)

    def _forget_moved(self) -> None:
        """Forget failed records that have since been committed, paused or moved to another consumer."""
        positions = self._stream.queue.handled()
        replayed = {(partition_of(record), record.offset) for record in self.waiting_replays()}

        def is_waiting(partition: TopicPartition, offset: int) -> bool:
            is_unhandled = partition in positions and positions[partition].offset <= offset
            is_paused = self._stream.is_partition_paused(partition)
            return (is_unhandled and not is_paused) or (partition, offset) in replayed

        self._state.progress.keep_only(is_waiting)
        for partition, (offset, _) in list(self._failures.items()):
            if not is_waiting(partition, offset):
                del self._failures[partition]
                self._state.end_outage(partition)

    async def _transact_first(self, records: list[RawRecord]) -> bool:
        """Process the leading records in one transaction. Returns whether the first was postponed."""
        first = records[0]
        if self._is_skipped(first):
            return await self._on_failure(first, SkippedByOperator())

        self._backoff_round = self._backoff.start(self._now_s())
        try:
            await self._transact(self._sizes.take(records), self._handle_or_dead_letter)
        except _RecordFailed as failed:
            self._sizes.shrink(records[: failed.count])
            return failed.count == 1 and await self._on_failure(first, failed.error)

        self._sizes.grow(self._committed_count)
        return False

    async def _handle_or_dead_letter(self, record: RawRecord) -> None:
        self._producer.buffer.reset_new_records()
        try:
            await self._handle(record)
        except Exception as error:
            if not await self._add_dead_letter(record, error):
                raise

    async def _add_dead_letter(self, record: RawRecord, error: Exception) -> bool:
        """Add a failed record's dead letter to the open transaction, or return False to abort it.

        After an abort, each earlier record needs its own transaction. A busy partition couldn't keep up if
        every invalid record from a faulty device cost that much.
        """
        if self._dead_letters is None or _is_interruption(error) or self._needs_rollback():
            return False
        decision = decide(self._policy, error, self._history_of(record), has_letters=True)
        if decision.action is not Action.GIVE_UP:
            return False

        self._state.fail(partition_of(record), record, error, decision)
        try:
            await self._dead_letters.send(record, error, decision.attempts)
        except KafkaError:  # after the abort, `_transact_dead_letter` retries and handles the error
            return False
        self._dead_letter_count += 1
        return True

    def _needs_rollback(self) -> bool:
        """Return whether the transaction must be aborted after a failed call.

        This is the case if the call wrote to the transaction, may still write to it, or found it broken.
        """
        return (
            self._producer.buffer.has_new_records
            or not self._state.forget_ended_calls()
            or self._producer.transaction_state is not TransactionState.OPEN
        )

    def _history_of(self, record: RawRecord) -> Decision:
        offset, decision = self._failures.get(partition_of(record), (None, NOT_FAILED))
        return decision if offset == record.offset else NOT_FAILED

    async def _on_failure(self, record: RawRecord, error: Exception) -> bool:
        """Postpone a failed record and return True, or dead-letter it and return False.

        Raises _RecordFailed if the record needs a dead letter but there is no dead-letter topic.
        """
        partition = partition_of(record)
        previous = self._history_of(record)
        decision = decide(self._policy, error, previous, has_letters=self._dead_letters is not None)
        self._failures[partition] = record.offset, decision
        self._state.fail(partition, record, error, decision)

        if decision.action is Action.WAIT:
            self._backoff.fail(self._backoff_round, self._now_s())
        if decision.action is not Action.GIVE_UP:
            self._stream.postpone(record, decision.delay_ms)
            return True

        if self._dead_letters is None:
            raise _RecordFailed(1, error)
        await self._transact_dead_letter(partial(self._transact, [record]), error, decision)
        return False

    async def _transact_dead_letter(
        self, transact: Callable[[_Process], Awaitable[None]], error: Exception, decision: Decision
    ) -> None:
        """Write a dead letter in a transaction, omitting the record's content if the topic rejects it."""
        letters = self._dead_letters
        assert letters is not None, "only a consumer with a dead-letter topic gives up a record or replays it"

        try:
            await transact(partial(letters.send, error=error, attempts=decision.attempts))
        except _RecordFailed as rejected:
            if not is_content_rejection(rejected.error):
                raise
            await transact(partial(letters.send_without_content, error=error, attempts=decision.attempts))
        self._state.count_dead_letters()

    async def _transact(self, records: list[RawRecord], process: _Process) -> None:
        """Process the leading records in one transaction, and set `_committed_count`.

        Records from partitions that this consumer has lost are skipped, because their new owners will read
        them again. Raises _RecordFailed.
        """
        assert self._using_producer.locked(), "a producer has one transaction at a time"
        assert records, "a transaction needs at least one record"

        member = self._membership.identity
        next_offsets: dict[TopicPartition, CommittedOffset] = {}
        deadline_s = self._now_s() + _TRANSACTION_S
        self._longest_call_s = 0
        self._dead_letter_count = 0
        count = 0

        try:
            async with self._producer.transaction():
                while count < len(records) and (not count or self._may_add(records[count], deadline_s)):
                    record = records[count]
                    partition = partition_of(record)
                    if count:  # only the last record stays in progress until the commit
                        self._state.finish(records[count - 1])
                    if self._owns(partition):
                        await self._attempt(process, record, count + 1)
                        next_offsets[partition] = CommittedOffset(record.offset + 1, record.leader_epoch)
                    count += 1

                if next_offsets:
                    next_offsets = self._stream.queue.past_markers(next_offsets)
                    # Record these first: the commit may succeed even if we never see the response.
                    self._membership.offsets_in_doubt = next_offsets
                    await self._producer.send_offsets(member, next_offsets)
        except ApiError as error:
            if error.code in _INTERRUPTED and self._was_too_slow():
                raise _RecordFailed(max(count, 1), HandlerTimedOut(_TOO_SLOW)) from None
            if error.code not in _REFUSED_RESULT:
                raise
            # Any of the records may have produced the rejected output.
            raise _RecordFailed(count, error) from error
        finally:
            state = self._producer.transaction_state
            if state is TransactionState.COMMITTED and count:
                self._committed_count = count
                self._state.count_dead_letters(self._dead_letter_count)
                self._state.finish(records[count - 1])
                self._backoff.end()
                self._end_aborts()
            if state not in _OUTCOME_UNKNOWN:
                self._membership.offsets_in_doubt = {}

    def _may_add(self, record: RawRecord, deadline_s: float) -> bool:
        return self._now_s() < deadline_s and not self._is_skipped(record)

    def _was_too_slow(self) -> bool:
        """Return whether a single call took longer than the transaction timeout.

        If no call did, a transaction timeout must be due to an outage.
        """
        settings = cluster_of(self._producer).settings
        assert isinstance(settings, ProducerSettings), "the cluster belongs to a producer"
        return self._longest_call_s * 1000 > settings.transaction_timeout_ms

    async def _attempt(self, process: _Process, record: RawRecord, count: int) -> None:
        """Process record number `count` in a transaction. Raises _RecordFailed if the record is at fault."""
        self._state.begin(record)
        try:
            with self._stream.working():
                await process(record)
        except Exception as error:
            self._state.progress.fail(partition_of(record), record.offset, error)
            if _is_interruption(error) and not _is_about_handler(error):
                raise
            raise _RecordFailed(count, error) from error

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Process the replays that are due, each in its own transaction, until one has to wait."""
        for replay in replays:
            self._replayed.add(replay.record, by_partition(replay.record), self._now_s())

        while pending := self._replayed.start_next(self._now_s()):
            try:
                async with self._using_producer:
                    is_finished = await self._try_replay(pending)
            except _RecordFailed as failed:
                raise failed.error from None
            except Exception as error:  # noqa: BLE001  # the abort policy decides what happens next
                self._on_abort(error)
                is_finished = False

            if not is_finished:
                return self._replayed.delay_after_failure(pending, self._now_s())
            self._replayed.remove(pending)
            self._state.finish(pending.record)
            self._state.end_outage(pending)
        return None

    def waiting_replays(self) -> Iterable[RawRecord]:
        return [pending.record for pending in self._replayed]

    async def _try_replay(self, pending: PendingRecord) -> bool:
        """Attempt a replay unless it has been withdrawn, and return whether it is finished."""
        record = pending.record
        if not await self._wait_for_turn(record):
            return False
        await self._settle()  # an interrupted transaction may contain the receipt
        if not await self._replays.confirm(record):
            return False
        if not self._replays.owns(record):
            return True
        if not self._stream.may_start(record):
            return False

        transact = partial(self._transact_replay, self._replays.requests.replays[place_of(record)])
        try:
            if self._is_skipped(record):
                raise _RecordFailed(1, SkippedByOperator())
            await transact(self._handle)
        except _RecordFailed as failed:
            error = failed.error
        else:
            return True

        pending.decision = decide(self._policy, error, pending.decision, has_letters=True, is_permanent=True)
        self._state.fail(pending, record, error, pending.decision)
        if is_given_up := pending.decision.action is Action.GIVE_UP:
            await self._transact_dead_letter(transact, error, pending.decision)
        return is_given_up

    async def _transact_replay(self, replay: Replay, process: _Process) -> None:
        """Process a replay and write its receipt in the same transaction. Raises _RecordFailed."""
        assert self._using_producer.locked(), "a producer has one transaction at a time"
        member = self._membership.identity
        # These offsets haven't changed, but sending them lets the coordinator reject a consumer that has lost
        # the partition.
        positions = self._stream.queue.handled()

        try:
            with self._stream.working():
                async with self._producer.transaction():
                    await self._attempt(process, replay.record, 1)
                    await replay.receipt.send(self._producer)
                    if positions:
                        await self._producer.send_offsets(member, positions)
        except ApiError as error:
            if error.code not in _REFUSED_RESULT:
                raise
            raise _RecordFailed(1, error) from error

    async def _handle(self, record: RawRecord) -> None:
        writes = EnqueuedWrites()
        failures = 0 if record.is_replay else self._history_of(record).attempts
        started_s = self._now_s()
        call = self._state.start_call(self._handler, [record], writes, failures=failures)

        try:
            await self._state.result_of(call)
        except asyncio.CancelledError:
            if self._state.caller_thread is None:  # the call's thread could write into a later transaction
                await call.wait_for_threads()
            raise
        except Exception:
            writes.fence(self._producer)
            raise
        finally:
            if self._state.has_brokers:
                own_s = self._now_s() - started_s - writes.longest_wait_s
                self._longest_call_s = max(self._longest_call_s, own_s)

        await writes.wait()  # wait for writes made through other producers


def _is_interruption(error: Exception) -> bool:
    """Return whether an outage or rebalance ended the transaction, regardless of its records."""
    codes = {cause.code for cause in causes(error) if isinstance(cause, ApiError)}
    return is_kafka_outage(error) or not codes.isdisjoint(_INTERRUPTED)


def _is_about_handler(error: Exception) -> bool:
    """Return whether the handler couldn't get a schema, or tried to begin or end a transaction itself."""
    is_misuse = isinstance(error, ApiError) and error.code is ErrorCode.INVALID_TXN_STATE
    return is_misuse or isinstance(error, RegistryError)
