"""Attempts to write a backlog's next batch: decodes it, writes it, and resolves each record."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import NOT_FAILED, Action, Decision, HandlerTimedOut, SkippedByOperator
from ottla.client.dead_letters.requests import OperatorRequests, place_of
from ottla.connect.api.connector import Sink, has_state
from ottla.connect.api.errors import (
    ConnectError,
    DataError,
    PartlyRejected,
    RejectedByReceiver,
    Retry,
    RetryAfterRefusal,
    RetryInOrder,
    WriteRefused,
    explain,
)
from ottla.connect.core.sink_backlog import SinkBacklog, partition_of
from ottla.connect.tasks.connector_calls import CallFailed, ConnectorCalls
from ottla.connect.tasks.failed_records import location_in_kafka
from ottla.connect.tasks.pipeline import Pipeline, Stage, StageError
from ottla.connect.tasks.sink.calls import SinkCalls, Write
from ottla.connect.tasks.sink.failures import SinkFailures
from ottla.connect.tasks.sink.partitions import SinkPartitions
from ottla.connect.tasks.sink.reporter import Reporter
from ottla.connect.tasks.steps import Interrupted

_STEP: Final = "the sink's write"
_DELIBERATE_ERRORS: Final = (Retry, DataError, WriteRefused)
"""The errors that a sink raises deliberately. Any other error leaves the sink in an unknown state."""


class Postponed(DataError):
    """A record can't be written until another record has been written."""

    # Dead letters store this name in `exception.class.name`, so it stays the same when the file moves.
    __module__ = "ottla.connect.tasks.sink_writer"


class SinkParts(NamedTuple):
    """The task components that a sink's writers depend on."""

    sink: Sink
    calls: ConnectorCalls
    task: SinkCalls
    pipeline: Pipeline
    partitions: SinkPartitions
    failures: SinkFailures
    reporter: Reporter | None
    requests: OperatorRequests


class SinkWriter:
    """Writes the records in one backlog, which holds either fetched records or replays."""

    def __init__(self, parts: SinkParts, backlog: SinkBacklog) -> None:
        self._sink, self._calls, self._task, self._pipeline, self._partitions, self._failures, *_ = parts
        self._requests = parts.requests
        self._reporter = parts.reporter
        self._steps = parts.calls.steps
        self._backlog = backlog

    async def write_next(self) -> bool:
        """Write the next batch.

        Returns True if a batch was due and none of its records has to wait. Raises ConnectError.
        """
        assert self._partitions.lock.locked(), "a rebalance must not change the backlog during an attempt"
        if not self._partitions.can_write or not (batch := self._backlog.take(_now_s())):
            return False

        with suppress(Interrupted):
            batch = await self._without_earlier(batch)
            if batch and (self._backlog.is_skipped(batch[0]) or self._requests.is_skipped(batch[0])):
                await self._skip(batch[0])
            elif self._requests.skips:
                await self._write_batch(
                    list(takewhile(lambda record: not self._requests.is_skipped(record), batch))
                )
            else:
                await self._write_batch(batch)

        if self._backlog.is_backing_off:
            self._steps.report_outage(_STEP, self._backlog.outage_error)
        elif self._steps.progress.outage == _STEP:
            self._steps.progress.outage = None
        return not self._backlog.has_failed

    async def _without_earlier(self, batch: list[RawRecord]) -> list[RawRecord]:
        """Finish the records that an earlier task or attempt already handled, and return the rest.

        The target doesn't store an offset for a dead letter, so handled records can appear after its stored
        offset.
        """
        earlier = self._backlog.filter_already_finished(batch)
        if unsure := self._partitions.at_stored_offset:
            after_stored = [record for record in batch if partition_of(record) in unsure]
            earlier += [record for record in after_stored if await self._failures.has_dead_letter(record)]
        if not batch[0].is_replay:
            earlier += self._partitions.offsets.given_up(batch)

        if not (places := {place_of(record) for record in earlier}):
            return batch
        self._finish([record for record in batch if place_of(record) in places])
        return [record for record in batch if place_of(record) not in places]

    async def _write_batch(self, batch: list[RawRecord]) -> None:
        whole, dropped, invalid = self._decode(batch)
        self._finish(dropped)
        await self._settle(invalid)  # do this before the sink stores any later offsets

        if not whole.records:
            return
        if not self._sink.commits_each_write:
            await self._write(whole)
            return

        parts = list(map(whole.part, await self._calls.call("batches", self._sink.batches, whole.records)))
        wanted = {place_of(record) for part in parts for record in part.originals}
        self._finish([record for record in whole.originals if place_of(record) not in wanted])

        for part in parts:
            if not self._partitions.can_write or self._steps.interrupt.is_set():
                return
            if not await self._write(part) or self._backlog.has_failed:
                return
            await self._partitions.commit()

    def _decode(
        self, batch: list[RawRecord]
    ) -> tuple[Write, list[RawRecord], list[tuple[RawRecord, StageError]]]:
        """Decode a batch into records to write, records that a transformation dropped, and failures.

        Decoding stops at the first failed record that can't be skipped yet, and the next batch starts with
        that record.
        """
        decode = self._pipeline.decode
        keeps_order = self._sink.commits_each_write
        whole = Write([], [])
        dropped = []
        invalid = []
        for original in batch:
            try:
                record = decode(original)
            except StageError as error:
                is_given_up = self._decide(original, error).action is Action.GIVE_UP
                is_passed = is_given_up and self._failures.is_tolerated(original, error)
                if whole.records and (keeps_order or not is_passed):
                    break
                invalid.append((original, error))
                if not is_passed:
                    break
            else:
                if record is None:
                    dropped.append(original)
                else:
                    whole.records.append(record)
                    whole.originals.append(original)
        return whole, dropped, invalid

    async def _write(self, write: Write) -> bool:
        """Call the sink's `write`, and return whether it succeeded."""
        failure = self._backlog.failure_of(write.originals[0])
        has_own_flush = self._partitions.needs_own_flush(write.originals)
        if has_own_flush or (failure is not None and not isinstance(failure.error, _DELIBERATE_ERRORS)):
            await self._partitions.commit()  # so another failure won't repeat earlier records
            if self._partitions.may_have_lost_records:
                return False

        self._backlog.begin(write.originals, _now_s())
        is_buffered = False
        try:
            with self._steps.step(_STEP):
                await self._task.write(write)
                if is_buffered := has_own_flush:
                    await self._task.flush(write)
        except (Retry, CallFailed, HandlerTimedOut, SkippedByOperator) as error:
            await self._recover(write, error, is_buffered=is_buffered)
            return False
        except BaseException:
            self._partitions.may_have_lost_records = True
            raise

        await self._complete(write)
        if has_own_flush:
            self._partitions.offsets.mark_flushed()
        return True

    async def _complete(self, write: Write) -> None:
        originals = write.originals
        if self._reporter is not None:
            await self._reporter.report_result(originals)
        if originals[0].is_replay and write.postponed:  # a replay has no later records to wait for
            write.rejected[0] = Postponed(
                write.postponed.pop(0) or "The record depends on another record being written first."
            )

        unwritten = write.rejected.keys() | write.postponed.keys()
        written = [record for index, record in enumerate(originals) if index not in unwritten]
        self._steps.progress.records += len(written)
        if self._partitions.at_stored_offset and not originals[0].is_replay:
            self._partitions.at_stored_offset.difference_update(map(partition_of, written))
        if not originals[0].is_replay:
            self._partitions.note_stored(written)
        self._finish(written)

        rejected = sorted(write.rejected.items())
        await self._settle([(originals[index], self._write_error(error)) for index, error in rejected])

        if waiting := sorted(write.postponed.keys() - write.rejected.keys()):
            self._backlog.postpone([originals[index] for index in waiting], Postponed(), _now_s())
        if (first := next(filter(write.postponed.get, waiting), None)) is not None:
            text = (
                f"{location_in_kafka(originals[first])} is waiting for another record. "
                f"{write.postponed[first]}"
            )
            if text != self._steps.progress.last_error:
                self._steps.report_nonfatal_error(text)

    async def _recover(self, write: Write, raised: Exception, *, is_buffered: bool) -> None:
        """Apply the failure policy after a `write` or its accompanying `flush` fails or is cancelled."""
        cause = raised.cause if isinstance(raised, CallFailed) else raised
        error = self._write_error(cause)
        loses_state = self._task.needs_reopening and has_state(self._sink)
        is_declared = isinstance(cause, _DELIBERATE_ERRORS) and not is_buffered and not loses_state
        self._partitions.may_have_lost_records = not is_declared
        if isinstance(raised, CallFailed) and self._failures.is_fatal(cause):
            raise raised

        was_flushed = not self._partitions.offsets.needs_flush
        skipped = list(filter(self._backlog.is_skipped, write.originals))
        if len(write.originals) > 1:
            self._backlog.split(write.originals, cause, _now_s(), is_outage=error.is_outage)
            if not isinstance(cause, DataError):
                self._steps.report_nonfatal_error(
                    f"The records in a write will be retried one by one after {error}", cause
                )
        elif not skipped:
            await self._settle([(write.originals[0], error)])

        if skipped and self._task.is_hung:  # otherwise the next batch handles the skip
            await self._skip(skipped[0])
        if was_flushed and not is_declared:  # dead letters don't need a flush, and must not be repeated
            self._partitions.offsets.mark_flushed()

        if self._task.is_hung:
            raise ConnectError(
                f"{location_in_kafka(write.originals[0])} is in a write that is hanging and can't be "
                "cancelled. Set a timeout on the sink's calls, or skip the record."
            )
        if not is_declared:
            await self._partitions.reopen()

    async def _skip(self, record: RawRecord) -> None:
        failure = self._backlog.failure_of(record)
        last_error = "" if failure is None else f" Its last error was: {explain(failure.error)}"
        error = self._write_error(SkippedByOperator(f"An operator skipped the record.{last_error}"))
        if failure is not None and isinstance(failure.error, RetryAfterRefusal):
            error.refusal = failure.error.refusal
        elif failure is not None and isinstance(failure.error, RejectedByReceiver):
            error.refusal = failure.error
        error.attempts = 1 if failure is None else max(failure.decision.attempts, 1)

        await self._give_up([(record, error)])
        await self._partitions.commit()

    async def _settle(self, failed: Sequence[tuple[RawRecord, StageError]]) -> None:
        """Give up on each record or schedule its retry. Raises ConnectError if a failure isn't tolerated."""
        given_up = []
        for record, error in failed:
            decision = self._decide(record, error)
            if self._reporter and isinstance(error.cause, RejectedByReceiver) and decision.attempts == 1:
                await self._reporter.report_error(record, error.cause)
            if decision.action is Action.GIVE_UP:
                error.attempts += decision.attempts - 1
                given_up.append((record, error))
            else:
                assert isinstance(error.cause, Exception), "other errors end the task"
                self._failures.report_wait(record, error, self._backlog.failure_of(record))
                self._backlog.delay(
                    record,
                    error.cause,
                    decision,
                    _now_s(),
                    is_in_order=isinstance(error.cause, RetryInOrder),
                    is_repeatable=not isinstance(error.cause, PartlyRejected),
                )
        await self._give_up(given_up)

    async def _give_up(self, failed: Sequence[tuple[RawRecord, StageError]]) -> None:
        await self._failures.give_up(failed)
        records = [record for record, _ in failed]
        if records and not records[0].is_replay and has_state(self._sink):
            self._partitions.offsets.mark_dead_lettered(records)
        self._finish(records)

    def _decide(self, record: RawRecord, error: StageError) -> Decision:
        failure = self._backlog.failure_of(record)
        return self._failures.decide(record, error, NOT_FAILED if failure is None else failure.decision)

    def _finish(self, records: list[RawRecord]) -> None:
        positions = self._backlog.finish(records, _now_s())
        if records and not records[0].is_replay:  # a replay's old offset would rewind the position
            self._partitions.offsets.mark_written(records, positions)

    def _write_error(self, cause: Exception) -> StageError:
        return StageError(Stage.TASK_PUT, self._sink.class_name, cause)


def _now_s() -> float:
    return asyncio.get_running_loop().time()
