"""Manages a sink task's partitions: their start offsets, their commits, and their revocation."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer, group_id_of
from ottla.client.consuming.assigned_partitions import rewind
from ottla.client.consuming.group_offsets import start_positions
from ottla.client.consuming.rebalance_listener import RebalanceListener
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import HandlerTimedOut
from ottla.client.core.handled_ranges import HandledRanges
from ottla.client.core.offset_gaps import past_gap, with_gap
from ottla.client.core.stored_offset import StoredOffset, check_cluster, stored_offsets_of
from ottla.connect.api.connector import Sink, has_state
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.core.sink_backlog import SinkBacklog, partition_of
from ottla.connect.tasks.connector_calls import CallFailed, ConnectorCalls
from ottla.connect.tasks.sink.calls import SinkCalls
from ottla.connect.tasks.sink.failures import SinkFailures
from ottla.connect.tasks.sink.offsets import SinkOffsets
from ottla.connect.tasks.steps import Interrupted
from ottla.protocol.ids import TopicPartition

_ADVICE: Final = "After a restore, `ottla connect confirm-offsets` lets JDBC and S3 sinks continue."


class SinkPartitions(RebalanceListener):
    """The consumer's rebalance listener. Hold `lock` for every call to the sink."""

    def __init__(
        self,
        sink: Sink,
        calls: ConnectorCalls,
        *,
        consumer: Consumer[Any, Any],
        backlog: SinkBacklog,
        task: SinkCalls,
        failures: SinkFailures,
        ended: asyncio.Event,
        commit_timeout_ms: int,
    ) -> None:
        self._sink = sink
        self._calls = calls
        self._consumer = consumer
        self._backlog = backlog
        self._task = task
        self._failures = failures
        self._ended = ended
        self.offsets = SinkOffsets(consumer, calls.steps, self._with_metadata, commit_timeout_ms)
        self.lock = asyncio.Lock()
        self.open: set[TopicPartition] = set()
        """The assigned partitions that the sink is ready to write."""
        self.at_stored_offset: set[TopicPartition] = set()
        """The partitions for which the sink has returned a stored offset and hasn't written a record
        since."""
        self.may_have_lost_records = False
        """Set after a call fails or is cancelled, since the sink may have dropped its buffer."""
        self.is_closed = False
        self._has_buffer = type(sink).flush is not Sink.flush
        self._commits_ranges = not has_state(sink)
        """Whether commits include the ranges of records that finished out of order."""
        self._stores_offsets = type(sink).stored_offsets is not Sink.stored_offsets
        self._stored_ends: dict[TopicPartition, int] = {}
        """The offset that the target stores, at the latest once the sink has been flushed."""
        self._suspect_ends: dict[TopicPartition, int] = {}
        """For each partition, the offset just past the records that were part of a failed `flush`."""
        self._failed_flush: tuple[Exception, float] | None = None
        """The error and start time of a failed flush, kept until the sink is reopened."""
        self._paused: set[TopicPartition] = set()
        self._interrupters = 0

    @property
    def can_write(self) -> bool:
        return not (self.may_have_lost_records or self._ended.is_set())

    def limit_fetching(self) -> None:
        """Pause the partitions whose backlog is full, and resume the others."""
        if (full := self._backlog.full_partitions()) != self._paused:
            assigned = set(self._consumer.assignment)
            self._consumer.pause(full & assigned)
            self._consumer.resume((self._paused - full) & assigned)
            self._paused = full

    async def commit(self) -> None:
        assert self.lock.locked(), "no record may be written between a flush and its offset commit"
        if not self._has_buffer:
            self.offsets.mark_flushed()
        elif self.offsets.needs_flush and not self.may_have_lost_records:
            await self._flush()
        if not self.may_have_lost_records:
            self.offsets.follow_consumer(busy=self._backlog.first_offsets())
        await self.offsets.commit()

    def note_stored(self, written: Sequence[RawRecord]) -> None:
        """Note records that the sink has written, so that their offsets reach the target."""
        if self._stores_offsets:
            for place, last in {record[:2]: record for record in written}.items():
                partition = TopicPartition(*place)
                self._stored_ends[partition] = max(last.offset + 1, self._stored_ends.get(partition, 0))

    def needs_own_flush(self, records: Sequence[RawRecord]) -> bool:
        """Return whether the write of these records must include a `flush`.

        An error from that `flush` is attributed to these records.
        """
        if not self._has_buffer:
            return False
        ends = self._suspect_ends
        return records[0].is_replay or bool(
            ends and any(record.offset < ends.get(partition_of(record), 0) for record in records)
        )

    async def _flush(self) -> None:
        """Flush all written records. If this fails and the task continues, call `reopen` next."""
        began_s = asyncio.get_running_loop().time()
        self.may_have_lost_records = True
        try:
            await self._task.flush()
        except Interrupted:
            self.may_have_lost_records = False
        except (Retry, CallFailed, HandlerTimedOut) as error:
            if self._task.is_hung:
                raise ConnectError(
                    "The sink's flush is hanging and can't be cancelled. Set a timeout on its calls."
                ) from None
            if isinstance(error, CallFailed) and self._failures.is_fatal(error.cause):
                raise

            unflushed = self.offsets.unflushed()
            for partition, offsets in unflushed.items():
                self._suspect_ends[partition] = max(offsets.stop, self._suspect_ends.get(partition, 0))
            cause = error.cause if isinstance(error, CallFailed) else error
            self._failed_flush = cause, began_s
            self._backlog.fail_flush(
                {name: offsets.start for name, offsets in unflushed.items()}, cause, began_s
            )
            self._calls.steps.report_nonfatal_error(
                f"The records since the last flush will be written again. {error}"
            )
        else:
            self.may_have_lost_records = False
            self.offsets.mark_flushed()

    async def reopen(self) -> None:
        """Return the sink to a known state after a `write` or `flush` that stopped at an unknown point.

        The sink's buffer may be missing earlier records or contain part of the last batch, and its target may
        have stored new offsets. To recover, the sink releases its partitions, and then receives every record
        since the last flush again.
        """
        if not has_state(self._sink):
            self.may_have_lost_records = False
            return

        if not self._has_buffer:
            self.offsets.mark_flushed()
        await self.offsets.commit()  # commit first, as `_open` forgets flushed offsets

        partitions = sorted(self.open)
        starts = self._backlog.first_offsets() | self.offsets.forget_written(partitions)
        try:
            await self._task.release(partitions)
            self._seek(starts)
            starts |= await self._open(partitions)
        except Interrupted:
            raise ConnectError("The sink did not recover from a failed write before a rebalance.") from None

        for partition, offset in starts.items():
            self._backlog.rewind(partition, offset)
            if self._failed_flush and offset < self._suspect_ends.get(partition, 0):
                self._backlog.fail_flush(
                    {partition: offset}, *self._failed_flush
                )  # the flush may have partly succeeded

        self._failed_flush = None
        self.may_have_lost_records = False

    # --- rebalances ------------------------------------------------------------------------------

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        if not partitions or self._ended.is_set():
            return
        async with self.interrupt_and_lock():
            pass  # interrupt any flush that is retrying; the flush will run again later
        # Only a shutdown may interrupt this call, because without its stored offsets the sink could receive
        # records twice.
        async with self.lock:
            with suppress(Interrupted):
                await self._open(partitions)

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        if self.is_closed:
            return
        async with self.interrupt_and_lock():
            self.open.difference_update(partitions)
            try:
                await self.commit()
            finally:
                first_offsets = self._backlog.first_offsets() | self.offsets.forget_written(partitions)
                self._seek({name: first_offsets[name] for name in partitions if name in first_offsets})
                for partition in partitions:
                    self._backlog.forget(partition)
                    self.offsets.stop_following(partition)
                self.limit_fetching()
            with suppress(Interrupted):
                await self._task.release(partitions)

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        await self.on_partitions_revoked(partitions)

    @asynccontextmanager
    async def interrupt_and_lock(self) -> AsyncIterator[None]:
        """Take exclusive use of the sink once its current call returns, interrupting any retries."""
        self._interrupters += 1
        self._calls.steps.interrupt.set()
        try:
            async with self.lock:
                yield
        finally:
            self._interrupters -= 1
            if not self._interrupters and not self._ended.is_set():
                self._calls.steps.interrupt.clear()

    async def _open(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """Resume from the offsets stored in the target, and return them."""
        stored = _check_stored_offsets(await self._task.stored_offsets(partitions))
        stored = {partition: stored[partition] for partition in partitions if partition in stored}
        check_cluster(stored, self._consumer.cluster_id, _ADVICE)
        for partition in partitions:
            self._stored_ends.pop(partition, None)
        self._stored_ends |= {partition: offset for partition, (offset, _) in stored.items()}

        wanted = partitions if self._commits_ranges else list(stored)
        commits, _ = await start_positions(cluster_of(self._consumer), group_id_of(self._consumer), wanted)
        offsets = {name: past_gap(offset, commits.get(name)).offset for name, (offset, _) in stored.items()}

        self.offsets.seek_past_stored(sorted({*partitions} & {*self._consumer.assignment}), offsets)
        if self._commits_ranges:
            for partition, commit in commits.items():
                self._backlog.resume(partition, HandledRanges.of(commit))

        self._failures.earlier_letters.set_start_offsets(offsets)
        self.at_stored_offset.update(offsets)
        self.open.update(partitions)
        return offsets

    def _with_metadata(self, partition: TopicPartition, offset: int) -> CommittedOffset:
        if self._commits_ranges:
            return self._backlog.finished_ranges(partition, offset).attach_to(CommittedOffset(offset))
        return with_gap(self._stored_ends.get(partition, offset), CommittedOffset(offset))

    def _seek(self, offsets: Mapping[TopicPartition, int]) -> None:
        for partition in sorted(offsets.keys() & set(self._consumer.assignment)):
            rewind(self._consumer, partition, offsets[partition])


def _check_stored_offsets(stored: object) -> dict[TopicPartition, StoredOffset]:
    with suppress(TypeError):
        if isinstance(stored, Mapping):
            offsets = stored_offsets_of(stored)
            if all(offset >= 0 for offset, _ in offsets.values()):
                return offsets
    raise ConnectError(
        "The sink's stored_offsets must map each TopicPartition to a non-negative offset, or to (offset, "
        "cluster id)."
    )
