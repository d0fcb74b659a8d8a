"""Processes records exactly once: results and offsets are committed in one transaction."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from inspect import iscoroutinefunction
from typing import Generic

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consuming.dead_letters import DeadLetters, described, is_too_large
from ottla.client.consuming.group_replays import GroupReplays
from ottla.client.consuming.membership import Membership
from ottla.client.consuming.processing_state import ProcessingState
from ottla.client.consuming.record_processor import Handler
from ottla.client.consuming.record_queue import first_positions, partition_of
from ottla.client.consuming.record_reader import RecordReader
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.consuming.user_code import call_in_loop, check_handler
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import (
    NOT_FAILED,
    Action,
    Decision,
    FailurePolicy,
    wait_for_outage,
)
from ottla.client.core.outages import causes, is_kafka_outage
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import TransactionState
from ottla.client.dead_letters.replays import Replay
from ottla.client.producer import Producer
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import Key, UndecodableRecord, Value
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition

_log = logging.getLogger("ottla.client")
_TRANSACTION_S = 0.1
"""How long to add records to a transaction, as in Kafka Streams.

The time is short, because consumers see the results only after the commit.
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
"""Errors after a rebalance, or after an outage in which the membership or the transaction has timed out.

If a newer producer has fenced this producer instead, the abort fails too, which ends the processing.
"""
_EXCUSED_TIMEOUTS = 2
_TOO_SLOW = "The handler takes longer than the transaction_timeout_ms of the producer."
_UNUSABLE = (TransactionState.UNINITIALIZED, TransactionState.OPEN, TransactionState.FAILED)
"""States after a failure in which the producer can't begin a transaction, however long it waits."""
_OUTCOME_UNKNOWN = (TransactionState.COMMITTING, TransactionState.FAILED)
"""States in which the commit may have succeeded.

This includes a fenced producer, whose first commit attempt may have succeeded before its retry was refused.
"""


_Process = Callable[[RawRecord], Awaitable[None]]


class _RecordFailed(Exception):
    """A record of a transaction failed. `processed` is the number of earlier records to retry first."""

    def __init__(self, processed: int, error: Exception) -> None:
        super().__init__()
        self.processed = processed
        self.error = error


class TransactionalProcessor(Generic[Key, Value]):
    """Polls records, and processes them in transactions.

    A transaction commits one offset for each partition. So while a record waits for a retry, its whole
    partition waits. The record is then fetched again, and no transaction stays open meanwhile.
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
        self._handler = handler
        self._max_records = max_records
        self._policy = policy
        self._dead_letters = dead_letters
        self._replays = replays
        self._using_producer = asyncio.Lock()
        """Lets polled records and replays take turns, because a producer has one transaction at a time."""
        self._stopped = state.stopped
        self._committed_count = 0
        """Number of records that the last transaction committed. A cancelled transaction may still commit."""
        self._failures: dict[TopicPartition, tuple[int, Decision]] = {}
        """The offset and the history of the record that waits in each partition."""
        self._timeouts = 0
        """Number of transactions since the last commit that the coordinator has aborted as too slow."""
        self._aborts = NOT_FAILED
        """The history of the failures since the last commit that no record has caused."""

    async def run(self) -> None:
        """Process records until the consumer is stopped, and finish the current transaction."""
        stopping = asyncio.create_task(self._stopped.wait())
        following = asyncio.create_task(self._replays.follow(self._replay))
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
                if following.done():
                    following.result()
            await self._using_producer.acquire()  # a replay finishes its transaction too
        finally:
            stopping.cancel()
            following.cancel()
            await asyncio.gather(following, return_exceptions=True)

    async def _poll(self) -> list[RawRecord]:
        """Settle the last transaction, and return the next records. Returns [] after a second without any."""
        await asyncio.sleep(self._aborts.delay_ms / 1000)
        try:
            async with self._using_producer:
                await self._settle()
        except Exception as error:  # noqa: BLE001  # the policy decides
            self._on_abort(error)
            return []
        records = await self._reader.poll(self._max_records, timeout_s=1)
        if not records:
            self._forget_failures(())
        return records

    async def _settle(self) -> None:
        """End a transaction that an outage has interrupted, and skip its records if it was committed."""
        producer = self._producer
        if producer.transaction_state is TransactionState.COMMITTING:
            await producer.commit_transaction()
        if producer.transaction_state in (TransactionState.ABORTABLE, TransactionState.ABORTING):
            await producer.abort_transaction()
        await self._membership.resolve_doubt()

    async def _process(self, records: list[RawRecord]) -> None:
        """Process records in as many transactions as necessary.

        After an error, or when a rebalance begins, the remaining records are fetched again.
        """
        try:
            while records and not (self._stopped.is_set() or self._stream.is_paused):
                self._committed_count = 0
                try:
                    await self._transact_first(records)
                finally:
                    records = records[self._committed_count :]
                if not self._committed_count:
                    break
        except _RecordFailed as failed:
            if isinstance(failed.error, UndecodableRecord):
                records = records[1:]
            raise failed.error from None
        except Exception as error:  # noqa: BLE001  # the policy decides
            self._on_abort(error)
        finally:
            self._stream.read_again(
                {key: at for key, at in first_positions(records).items() if self._owns(key)}
            )
            self._stream.release()

    def _owns(self, partition: TopicPartition) -> bool:
        """Return whether the polled records of `partition` are still for this consumer to process."""
        return self._stream.queue.holds(partition) and not self._membership.has_left

    def _on_abort(self, error: Exception) -> None:
        """Set the pause after a failure that no record has caused. Raises `error` if no retry can help."""
        if cluster_of(self._producer).is_closed or self._producer.transaction_state in _UNUSABLE:
            raise error
        if _is_interruption(error):
            self._aborts = wait_for_outage(self._aborts)
        else:
            self._aborts = self._policy.decide(error, self._aborts)
        if self._aborts.action is Action.GIVE_UP:
            raise error
        self._state.report(self, "A transaction", error, self._aborts)

    def _forget_failures(self, committed: Iterable[TopicPartition]) -> None:
        """Forget the aborts, and the failed records that are committed or belong to another consumer now."""
        self._aborts = NOT_FAILED
        self._state.end_outage(self)
        positions = self._stream.queue.handled() if self._failures else {}
        for partition, (offset, _) in list(self._failures.items()):
            if partition in committed or partition not in positions or positions[partition].offset > offset:
                del self._failures[partition]
                self._state.end_outage(partition)

    async def _transact_first(self, records: list[RawRecord]) -> None:
        """Process the first records in one transaction.

        If a record fails, the records before it are committed first. Only a failure of the first record of a
        transaction counts as an attempt.
        """
        while True:
            try:
                return await self._transact(records, self._handle)
            except _RecordFailed as failed:
                error = failed.error
                if not failed.processed:
                    break
                records = records[: failed.processed]
        return await self._on_failure(records[0], error)

    async def _on_failure(self, record: RawRecord, error: Exception) -> None:
        """Postpone a failed record, or write its dead letter. Without a topic for it, raise _RecordFailed."""
        partition = partition_of(record)
        offset, previous = self._failures.get(partition, (None, NOT_FAILED))
        decision = self._policy.decide(
            error,
            previous if offset == record.offset else NOT_FAILED,
            is_permanent=isinstance(error, UndecodableRecord),
        )
        self._failures[partition] = record.offset, decision
        self._state.report(partition, described(record), error, decision)
        if decision.action is not Action.GIVE_UP:
            self._stream.postpone(record, decision.delay_ms)
        elif self._dead_letters is None:
            raise _RecordFailed(0, error)
        else:
            await self._transact_dead_letter(partial(self._transact, [record]), error, decision)

    async def _transact_dead_letter(
        self, transact: Callable[[_Process], Awaitable[None]], error: Exception, decision: Decision
    ) -> None:
        """Write the dead letter of a record in a transaction, without its content if that is too large."""
        letters = self._dead_letters
        assert letters is not None, "only a consumer with a dead-letter topic gives up a record or replays it"
        try:
            return await transact(partial(letters.send, error=error, attempts=decision.attempts))
        except _RecordFailed as refused:
            if not is_too_large(refused.error):
                raise
        return await transact(partial(letters.send_without_content, error=error, attempts=decision.attempts))

    async def _transact(self, records: list[RawRecord], process: _Process) -> None:
        """Process the first records in one transaction, and set `_committed_count`. Raises _RecordFailed.

        Records of partitions that this consumer has lost are left out: their new owners read these records
        again.
        """
        member = self._membership.identity
        next_offsets: dict[TopicPartition, CommittedOffset] = {}
        now_s = asyncio.get_running_loop().time
        began_s = now_s()
        count = 0
        try:
            async with self._producer.transaction():
                while count < len(records) and (not count or now_s() < began_s + _TRANSACTION_S):
                    record = records[count]
                    partition = partition_of(record)
                    if self._owns(partition):
                        await self._attempt(process, record, count)
                        next_offsets[partition] = CommittedOffset(record.offset + 1, record.leader_epoch)
                    count += 1
                if next_offsets:
                    self._membership.offsets_in_doubt = next_offsets
                    await self._producer.send_offsets(member, next_offsets)
        except ApiError as error:
            if self._keeps_timing_out(error, now_s() - began_s):
                raise _RecordFailed(count // 2, KafkaError(_TOO_SLOW)) from None
            if error.code not in _REFUSED_RESULT:
                raise
            # Any of the records may have caused the refused output. Bisect them to find that record.
            raise _RecordFailed(count // 2, error) from error
        finally:
            state = self._producer.transaction_state
            if state is TransactionState.COMMITTED:
                self._committed_count = count
                self._timeouts = 0
                self._forget_failures(next_offsets)
            if state not in _OUTCOME_UNKNOWN:
                self._membership.offsets_in_doubt = {}

    def _keeps_timing_out(self, error: ApiError, duration_s: float) -> bool:
        """Return whether the handler is too slow. An outage explains one timeout, not several in a row."""
        settings = cluster_of(self._producer).settings
        assert isinstance(settings, ProducerSettings), "the cluster belongs to a producer"
        has_timed_out = error.code in _INTERRUPTED and duration_s * 1000 > settings.transaction_timeout_ms
        self._timeouts += has_timed_out
        return has_timed_out and self._timeouts > _EXCUSED_TIMEOUTS

    async def _attempt(self, process: _Process, record: RawRecord, index: int) -> None:
        """Process the record at `index` of a transaction. Raises _RecordFailed for the record's errors."""
        try:
            with self._stream.working():
                await process(record)
        except Exception as error:
            if _is_interruption(error) and not _is_about_handler(error):
                raise
            raise _RecordFailed(index, error) from error

    async def _replay(self, replays: Sequence[Replay]) -> None:
        """Process replayed dead letters. After an abort, those without a committed receipt come again."""
        member = self._membership.identity
        try:
            for replay in replays:
                if not await self._replay_one(replay, member):
                    break
        except _RecordFailed as failed:
            raise failed.error from None
        except Exception as error:  # noqa: BLE001  # the policy decides
            self._on_abort(error)
        finally:
            self._state.end_outage(self._replays)

    async def _replay_one(self, replay: Replay, member: object) -> bool:
        """Returns False after a stop, a pause or a rebalance, in which another member may take the replay."""

        def may_start() -> bool:
            is_owner = self._membership.identity == member and self._replays.owns(replay)
            return is_owner and self._stream.may_start(replay.record)

        transact = partial(self._transact_replay, replay)
        decision = NOT_FAILED
        while True:
            async with self._using_producer:
                if self._stopped.is_set() or not may_start():
                    return False
                await self._settle()
                try:
                    await transact(self._handle)
                except _RecordFailed as failed:
                    error = failed.error
                else:
                    return True
                decision = self._policy.decide(error, decision, is_permanent=True)
                self._state.report(self._replays, described(replay.record), error, decision)
                if decision.action is Action.GIVE_UP:
                    await self._transact_dead_letter(transact, error, decision)
                    return True
            await asyncio.sleep(decision.delay_ms / 1000)

    async def _transact_replay(self, replay: Replay, process: _Process) -> None:
        """Process a replay in one transaction with its receipt. Raises _RecordFailed."""
        member = self._membership.identity
        # These offsets are not new. They let the coordinator refuse a consumer that has lost the partition.
        positions = self._stream.queue.handled()
        try:
            with self._stream.working():
                async with self._producer.transaction():
                    await self._attempt(process, replay.record, 0)
                    await replay.receipt.send(self._producer)
                    if positions:
                        await self._producer.send_offsets(member, positions)
        except ApiError as error:
            if error.code not in _REFUSED_RESULT:
                raise
            raise _RecordFailed(0, error) from error

    async def _handle(self, record: RawRecord) -> None:
        try:
            await self._state.handle(self._handler, record)
        except asyncio.CancelledError:
            if not iscoroutinefunction(self._handler):  # its thread could write into a later transaction
                await self._state.until_thread_is_idle()
            raise


def _is_interruption(error: Exception) -> bool:
    """Return whether an outage or a rebalance has ended a transaction, whatever its records are."""
    codes = {cause.code for cause in causes(error) if isinstance(cause, ApiError)}
    return is_kafka_outage(error) or not codes.isdisjoint(_INTERRUPTED)


def _is_about_handler(error: Exception) -> bool:
    """Return whether a handler lacks a schema, or has itself tried to begin or end a transaction."""
    is_misuse = isinstance(error, ApiError) and error.code is ErrorCode.INVALID_TXN_STATE
    return is_misuse or isinstance(error, RegistryError)
