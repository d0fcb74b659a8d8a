"""Runs the task of a sink: gives it records, and commits what it has flushed."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.consuming.assigned_partitions import report_progress
from ottla.client.consuming.rebalance_listener import RebalanceListener
from ottla.client.consuming.restored_offsets import StoredOffset, stored_offsets_of
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.dead_letters.replays import Replay, ReplayTarget
from ottla.client.producer import Producer
from ottla.config.config_exception import ConfigException, invalid
from ottla.connect.api.connector import Sink
from ottla.connect.api.errors import ConnectError, DataError, RefusedByReceiver, RetriableDataError, explain
from ottla.connect.api.records import SinkRecord
from ottla.connect.api.reporting_sink import ReportingSink
from ottla.connect.config.connector_config import Configured, SinkConfig
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.tasks.base_runner import BaseRunner
from ottla.connect.tasks.clients import check_settings, consumer_settings, producer_settings
from ottla.connect.tasks.failed_records import location_in_kafka
from ottla.connect.tasks.pipeline import Encoded, Stage, StageError
from ottla.connect.tasks.postponed_records import PostponedRecords
from ottla.connect.tasks.reporter import Reporter
from ottla.connect.tasks.restore_check import RestoreCheck
from ottla.connect.tasks.sink_offsets import SinkOffsets
from ottla.connect.tasks.steps import Interrupted
from ottla.java.regex import compile_java
from ottla.protocol.errors import ApiError, RecordTooLarge
from ottla.protocol.ids import TopicPartition

_TICK_S: Final = 1.0
_Refused = list[tuple[SinkRecord, StageError]]
_Failures = list[tuple[int, StageError]]
"""Errors, each with the index of its record in the batch."""


class SinkRunner(BaseRunner, RebalanceListener, ReplayTarget):
    """Runs a sink. Also serves as the sink's `SinkTask` and as the consumer's rebalance listener."""

    def __init__(self, spec: TaskSpec, configured: Configured, worker: WorkerConfig) -> None:
        super().__init__(spec, configured, worker)
        assert isinstance(configured.connector, Sink), "the caller has checked it"
        assert isinstance(configured.config, SinkConfig), "the connector is a sink"
        self._sink = configured.connector
        settings = consumer_settings(configured, worker, f"connector-consumer-{spec.id}")
        self._consumer: Consumer[Any, Any] = check_settings(
            "consumer", partial(Consumer, subscription(configured.config)), settings
        )
        self._consumer.rebalance_listener = self
        poll_interval_ms = int(settings["properties"].get("max.poll.interval.ms", 300_000))
        self._tick_s = min(_TICK_S, max(poll_interval_ms, 1) / 3000)
        self._producer: Producer | None = None
        self._producer_settings = producer_settings(configured, worker, f"connector-dlq-producer-{spec.id}")
        self._reporter: Reporter | None = None
        if isinstance(self._sink, ReportingSink):
            self._reporter = Reporter(spec, configured, worker, self._steps)
            self._reporter.check(subscription(configured.config))
        self._restore_check = RestoreCheck(self._consumer)
        self._offsets = SinkOffsets(
            self._consumer, self._steps, self._restore_check, worker.offset_flush_timeout_ms
        )
        self._using_sink = asyncio.Lock()
        self._open_partitions: set[TopicPartition] = set()
        """The assigned partitions for which the sink is ready."""
        self._interrupters = 0
        self._undelivered = 0
        """The number of records in the batch that the sink is writing."""
        self._is_finished = False
        self._may_have_lost_records = False
        """True after a call that has failed or was cancelled: the sink may have dropped its buffer."""
        self._rejected: _Refused | None = None
        """The records that the sink has rejected during the current `write`. None outside of `write`."""
        self._batch: list[RawRecord] = []
        self._indexes: dict[tuple[str, int, int], int] = {}
        """The index of each record of `_batch`, which is being delivered. Built on first use."""
        self._late_rejections: asyncio.Queue[tuple[RawRecord, StageError]] = asyncio.Queue()
        self._may_reject_late = False
        self._postponed = PostponedRecords(self._consumer, configured.config.errors_retry_timeout)
        self._postponements: dict[int, tuple[SinkRecord, str | None]] = {}
        """The arguments of `postpone` during the current `write`, by the index of the record."""

    @property
    def cluster_id(self) -> str:
        return self._consumer.cluster_id

    def reject(self, record: SinkRecord, reason: str) -> None:
        if self._rejected is None:
            raise ConnectError("`reject` works only during the `write` that got the record.")
        self._rejected.append((record, self._refusal(DataError(reason))))

    def postpone(self, record: SinkRecord, reason: str | None) -> None:
        if self._rejected is None:
            raise ConnectError("`postpone` works only during the `write` that got the record.")
        self._postponements[self._index_of(record)] = record, reason

    def partition_count(self, topic: str) -> int:
        return len(cluster_of(self._consumer).view.partitions_of(topic))

    def late_rejection(self, record: SinkRecord) -> Callable[[DataError], None]:
        raw = self._batch[self._index_of(record)]
        self._may_reject_late = True
        return lambda error: self._late_rejections.put_nowait((raw, self._refusal(error)))

    # --- the work --------------------------------------------------------------------------------

    def _start(self) -> None:
        self._consuming = self._spawn(self._consume())

    async def _consume(self) -> None:
        with suppress(Interrupted):
            await self._connect()
            now_s = asyncio.get_running_loop().time
            interval_s = (self._sink.flush_interval_ms or self._worker.offset_flush_interval_ms) / 1000
            due_s = now_s() + interval_s
            while not self._ended.is_set():
                wake_s = min(due_s, self._postponed.due_s) if self._postponed else due_s
                records = await self._consumer.poll(timeout_ms=max(1, int((wake_s - now_s()) * 1000)))
                async with self._using_sink:
                    if records and not self._may_have_lost_records and not self._ended.is_set():
                        await self._deliver_or_rewind(records)
                    await self._retry_postponed()
                    if now_s() >= due_s or self._offsets.is_full or self._sink.commits_each_write:
                        await self._commit()
                        due_s = now_s() + interval_s

    async def _connect(self) -> None:
        self._sink.task = self
        await self._open()
        if self._dead_letters.topic:
            check_settings("producer", Producer, self._producer_settings)
            self._producer = await self._start_producer(self._producer_settings)
            await self._topics.ensure(self._dead_letters.topic)
        if self._reporter is not None:
            await self._reporter.start(self._start_producer)
        self._closers.append(self._consumer.close)
        await self._steps.of_kafka("a connection to Kafka", self._consumer.start)
        self._spawn(self._watch())
        self._spawn(self._report_late_rejections())
        if self._producer is not None:
            self._follow_replays(self._producer, self)
        self.progress.is_started = True

    async def _watch(self) -> None:
        """Keep the consumer in its group while the sink is slow or retries, and show the lag."""
        consumer = self._consumer
        while True:
            await self._tick()
            lags = [consumer.current_lag(partition) for partition in consumer.assignment]
            unwritten = self._undelivered + len(self._postponed)
            self.progress.lag = None if None in lags else unwritten + sum(filter(None, lags))
            if not cluster_of(consumer).is_connected:
                self.progress.lag = None
                with self._steps.step("a connection to Kafka"):
                    self.progress.outage = "a connection to Kafka"
                    while not cluster_of(consumer).is_connected:
                        await self._tick()

    async def _tick(self) -> None:
        await asyncio.sleep(self._tick_s)
        report_progress(self._consumer)

    async def _deliver_or_rewind(self, batch: list[RawRecord]) -> None:
        self._undelivered = len(batch)
        try:
            await self._deliver(batch)
        except Interrupted:
            self._rewind(self._postponed.pop_all() + batch[len(batch) - self._undelivered :])
        finally:
            self._undelivered = 0

    def _rewind(self, undelivered: list[RawRecord]) -> None:
        """Make the consumer fetch these records again."""
        assigned = set(self._consumer.assignment)
        records = sorted(undelivered, key=lambda record: -record.offset)
        first = {TopicPartition(record.topic, record.partition): record.offset for record in records}
        for partition, offset in first.items():
            self._postponed.forget(partition)
            if partition in assigned:
                self._consumer.seek(partition, offset)
        self._postponed.limit_fetching()

    async def _deliver(self, batch: list[RawRecord]) -> None:
        """Write a batch. After an error that is not tolerated, the records before it count as written."""
        self._batch = batch
        self._indexes = {}
        records, failures = await self._decode(batch)
        if unchecked := self._restore_check.unchecked(records):
            await self._check_keys(batch, unchecked)
        fatal = (
            failures.pop() if failures and not self._failed_records.is_tolerated(failures[-1][1]) else None
        )
        if self._sink.commits_each_write:
            parts = await self._call("batches", self._sink.batches, records)
            fatal = await self._write_parts(batch, parts, failures) or fatal
        else:
            await self._report(batch, failures)  # before the sink can store offsets beyond these records
            if records:
                fatal = await self._write(batch, records) or fatal
        self._mark_written(batch if fatal is None else batch[: fatal[0]])
        if fatal is not None:
            await self._report(batch, [fatal])

    async def _check_keys(self, batch: list[RawRecord], records: list[SinkRecord]) -> None:
        """Check the target, and commit the note of that check before the target gets new offsets."""
        ends = await self._call("offsets_in_keys", self._sink.offsets_in_keys, records)
        await self._offsets.commit_before(batch, await self._restore_check.check_keys(records, ends))

    async def _decode(self, batch: list[RawRecord]) -> tuple[list[SinkRecord], _Failures]:
        """Return the records for the sink and the errors, up to the first error that is not tolerated."""
        decode = self._pipeline.decode
        records = []
        failures: _Failures = []
        for index, raw in enumerate(batch):
            try:
                record = decode(raw)
            except StageError as error:
                try:
                    record = await self._steps.retry_stage(
                        error, location_in_kafka(raw), partial(decode, raw)
                    )
                except StageError as final:
                    failures.append((index, final))
                    if not self._failed_records.is_tolerated(final):
                        break
                    continue
            if record is not None:
                records.append(record)
        return records, failures

    async def _write(
        self, batch: list[RawRecord], records: list[SinkRecord]
    ) -> tuple[int, StageError] | None:
        """Give records to the sink. Returns the first error that is not tolerated."""
        if self._postponed and not (records := self._without_waiting(records)):
            return None
        try:
            refused = await self._put_with_retries(records, batch)
        except StageError as error:
            if len(records) > 1:
                return await self._write_parts(batch, [[record] for record in records], [])
            refused = [(records[0], error)]
            if self._reporter is not None and isinstance(error.cause, RefusedByReceiver):
                await self._reporter.report_error(batch[self._index_of(records[0])], error.cause)
        else:
            if self._reporter is not None:
                await self._reporter.report_result([batch[self._index_of(record)] for record in records])
            self.progress.records += len(records) - len(refused) - len(self._postponements)
            refused += self._queue_postponed()
        failures = sorted({self._index_of(record): error for record, error in refused}.items())
        if failures and not self._failed_records.is_tolerated(failures[0][1]):
            return failures[0]
        await self._report(batch, failures)
        return None

    async def _put(self, records: list[SinkRecord]) -> _Refused:
        """Call `write`, and return the rejected records. Raises StageError for a DataError of the sink."""
        try:
            with self._changing_sink():
                return await self._steps.of_connector(
                    "the sink's write", partial(self._attempt_write, records)
                )
        except DataError as error:
            raise self._refusal(error) from error

    async def _put_with_retries(self, records: list[SinkRecord], batch: list[RawRecord]) -> _Refused:
        """Like `_put`. A single record is retried, because it is known to have caused its error."""
        try:
            return await self._put(records)
        except StageError as error:
            if len(records) > 1 or not isinstance(error.cause, RetriableDataError):
                raise
            location = location_in_kafka(batch[self._index_of(records[0])])
            return await self._steps.retry_record(error, location, partial(self._put, records))

    def _refusal(self, cause: DataError) -> StageError:
        return StageError(Stage.TASK_PUT, self._sink.class_name, cause)

    async def _write_parts(
        self, batch: list[RawRecord], parts: Sequence[Sequence[SinkRecord]], undecoded: _Failures
    ) -> tuple[int, StageError] | None:
        """Give each part of a batch to a `write` of its own. A stop or a rebalance waits for only one part.

        Each dead letter is durable before the next write, in which the sink may store its offsets.
        """
        start = 0
        for part in parts:
            if self._steps.interrupt.is_set():
                raise Interrupted
            first = self._index_of(part[0])
            end = self._index_of(part[-1]) + 1
            await self._report(batch, [(index, error) for index, error in undecoded if start <= index < end])
            await self._advance(batch, start, first)
            if fatal := await self._write(batch, list(part)):
                return fatal
            await self._advance(batch, first, end)
            start = end
        await self._report(batch, [(index, error) for index, error in undecoded if index >= start])
        return None

    async def _advance(self, batch: list[RawRecord], start: int, end: int) -> None:
        self._mark_written(batch[start:end])
        self._undelivered = len(batch) - end
        if self._sink.commits_each_write and start < end:
            await self._commit()

    def _index_of(self, record: SinkRecord) -> int:
        self._indexes = self._indexes or _indexes(self._batch)
        index = self._indexes.get((record.original_topic, record.original_partition, record.offset))
        if index is None:
            self._may_have_lost_records = True
            raise ConnectError("`reject` works only during the `write` that got the record.")
        return index

    async def _attempt_write(self, records: list[SinkRecord]) -> _Refused:
        rejected: _Refused = []
        self._rejected = rejected
        self._postponements = {}
        try:
            await self._attempt("write", self._sink.write, list(records))  # the sink may change the list
        finally:
            self._rejected = None
        return rejected

    async def _report(self, batch: list[RawRecord], failures: _Failures) -> None:
        """Write durable dead letters for failed records. Raises ConnectError unless they are tolerated."""
        for index, error in failures:
            self._failed_records.tolerate(location_in_kafka(batch[index]), error)
        if failures and self._producer is not None:
            with self._steps.step("Kafka's acknowledgement of dead letters"):
                writes = [self._write_dead_letter(batch[index], error) for index, error in failures]
                for result in await asyncio.gather(*writes, return_exceptions=True):
                    if result is not None:
                        raise result

    async def _report_late_rejections(self) -> None:
        while True:
            record, error = await self._late_rejections.get()
            try:
                await self._report([record], [(0, error)])
            except ConnectError as fatal:
                self._fail(fatal)
            self._late_rejections.task_done()

    async def _write_dead_letter(self, record: RawRecord, error: StageError) -> None:
        topic = self._dead_letters.topic
        location = location_in_kafka(record)
        try:
            try:
                await self._send(self._dead_letters.of_sink(record, error))
            except RecordTooLarge:
                self._steps.survive(f"{location} is too large for {topic}. Its dead letter has no content.")
                await self._send(self._dead_letters.of_sink(record, error, has_content=False))
        except ApiError as cause:
            raise ConnectError(
                f"{location} is invalid, and {topic} refuses its dead letter: {explain(cause)}"
            ) from cause

    async def _send(self, letter: Encoded) -> None:
        assert self._producer is not None, "the connector has dead letters"
        topic, value, key, headers, _, timestamp_ms = letter
        await self._producer.send(topic, value, key=key, headers=headers, timestamp_ms=timestamp_ms)

    # --- postponed records -----------------------------------------------------------------------

    def _without_waiting(self, records: list[SinkRecord]) -> list[SinkRecord]:
        """Queue the records of waiting partitions, and return the others."""
        ready = []
        for record in records:
            if self._postponed.holds_back(raw := self._batch[self._index_of(record)]):
                self._postponed.withhold(raw)
            else:
                ready.append(record)
        return ready

    def _queue_postponed(self) -> _Refused:
        """Queue the records that the last `write` has postponed. Returns those that have waited too long."""
        expired = []
        warning = None
        for index, (record, reason) in sorted(self._postponements.items()):
            raw = self._batch[index]
            if reason and self._postponed.has_expired(raw):
                expired.append((record, self._refusal(DataError(reason))))
            else:
                self._postponed.add(raw)
                warning = warning or (reason and f"{location_in_kafka(raw)} waits for another one. {reason}")
        if warning and warning != self.progress.last_error:
            self._steps.survive(warning)
        return expired

    async def _retry_postponed(self) -> None:
        now_s = asyncio.get_running_loop().time
        started_s = now_s()
        is_due = self._postponed and started_s >= self._postponed.due_s
        if is_due and not self._may_have_lost_records and not self._ended.is_set():
            batch = self._postponed.pop_all()
            await self._deliver_or_rewind(batch)
            self._offsets.mark_written(self._postponed.pop_committable())
            self._postponed.schedule(batch, started_s=started_s, now_s=now_s())
        self._postponed.limit_fetching()

    def _mark_written(self, records: list[RawRecord]) -> None:
        self._offsets.mark_written(self._postponed.committable(records))

    # --- replays of dead letters -----------------------------------------------------------------

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        return origins & self._open_partitions

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        return None if self._sink.accepts_replays else ReplayObstacle.STORES_OFFSETS

    async def replay(self, replays: Sequence[Replay]) -> None:
        assert self._producer is not None, "the connector has dead letters"
        with suppress(Interrupted):
            for letter, record, receipt, _ in replays:
                async with self._using_sink:
                    if (
                        self._ended.is_set()
                        or self._may_have_lost_records
                        or letter.origin not in self._open_partitions
                    ):
                        return
                    await self._deliver([record])
                    await self._flush()
                    await receipt.send(self._producer)

    # --- commits and rebalances ------------------------------------------------------------------

    async def _commit(self) -> None:
        assert self._using_sink.locked(), "no record is written between a flush and the commit of its offsets"
        if not self._may_have_lost_records and self._offsets.needs_flush:
            with suppress(Interrupted):
                await self._flush()
        await self._offsets.commit()

    async def _flush(self) -> None:
        with self._changing_sink():
            await self._call("flush", self._sink.flush)
        self._offsets.mark_flushed()

    @contextmanager
    def _changing_sink(self) -> Iterator[None]:
        """Guard a call to the sink.

        After errors other than Retry and DataError, the runner assumes that the sink has lost its buffered
        records.
        """
        try:
            yield
        except (Interrupted, DataError):
            raise
        except BaseException:
            self._may_have_lost_records = True
            raise

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        if not partitions or self._ended.is_set():
            return
        async with self._interrupting():
            pass  # a write that retries for other partitions gives up, and is repeated later
        # Only a shutdown interrupts this call: without the stored offsets, the sink could get records twice.
        async with self._using_sink:
            with suppress(Interrupted):
                stored = _checked(await self._call("stored_offsets", self._sink.stored_offsets, partitions))
                await self._restore_check.check_stored(partitions, stored)
                self._offsets.continue_at(partitions, {name: offset for name, (offset, _) in stored.items()})
                self._open_partitions.update(partitions)

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        if self._is_finished:
            return
        self._open_partitions.difference_update(partitions)
        async with self._interrupting():
            try:
                await self._commit()
            finally:
                self._offsets.forget_written(partitions)
                self._rewind(self._postponed.pop(partitions))
            with suppress(Interrupted):
                await self._call("release", self._sink.release, partitions)

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        await self.on_partitions_revoked(partitions)

    @asynccontextmanager
    async def _interrupting(self) -> AsyncIterator[None]:
        """Get exclusive use of the sink after its current call. Retries are interrupted meanwhile."""
        self._interrupters += 1
        self._steps.interrupt.set()
        try:
            async with self._using_sink:
                yield
        finally:
            self._interrupters -= 1
            if not self._interrupters and not self._ended.is_set():
                self._steps.interrupt.clear()

    async def _finish(self) -> None:
        async with self._interrupting():
            self._consuming.cancel()
            await self._commit()
            if self._may_reject_late:
                with suppress(Interrupted):
                    await self._call("release", self._sink.release, sorted(self._open_partitions))
                await self._late_rejections.join()

    async def _close(self) -> None:
        self._ended.set()
        self._is_finished = True
        await super()._close()


def subscription(config: SinkConfig) -> list[str] | re.Pattern[str]:
    """Return the topics of a sink. Raises ConfigException with Kafka's messages."""
    topics = [topic for topic in config.topics if topic]
    expression = config.topics_regex
    dead_letters = config.errors_deadletterqueue_topic_name
    if topics and expression:
        raise ConfigException("topics and topics.regex are mutually exclusive options, but both are set.")
    if not topics and not expression:
        raise ConfigException("Must configure one of topics or topics.regex")
    if dead_letters in topics:
        raise ConfigException(
            f"The DLQ topic '{dead_letters}' may not be included in the list of topics "
            f"('topics=[{', '.join(topics)}]') consumed by the connector"
        )
    if topics:
        return topics
    try:
        pattern = compile_java(expression)
    except ValueError as error:
        raise invalid("topics.regex", expression, f"Invalid regex: {error}") from None
    if dead_letters and pattern.fullmatch(dead_letters):
        raise ConfigException(
            f"The DLQ topic '{dead_letters}' may not be matched by the regex for the topics "
            f"('topics.regex={expression}') consumed by the connector"
        )
    return pattern


def _indexes(batch: list[RawRecord]) -> dict[tuple[str, int, int], int]:
    return {(record.topic, record.partition, record.offset): index for index, record in enumerate(batch)}


def _checked(stored: object) -> dict[TopicPartition, StoredOffset]:
    with suppress(TypeError):
        if isinstance(stored, Mapping):
            offsets = stored_offsets_of(stored)
            if all(offset >= 0 for offset, _ in offsets.values()):
                return offsets
    raise ConnectError(
        "The sink's stored_offsets must map each TopicPartition to an offset from 0 on, or to (offset, "
        "cluster id)."
    )
