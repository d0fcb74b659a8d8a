"""Runs a source task, which collects the source's records and commits their offsets."""

import asyncio
from collections.abc import Callable, Hashable, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack, suppress
from pathlib import Path
from typing import Any, Final, Protocol, runtime_checkable

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.dead_letters.replays import ReplayTarget
from ottla.client.dead_letters.requests import OperatorRequests, Replay
from ottla.client.producer import Producer
from ottla.config.config_exception import ConfigException
from ottla.connect.api.connector import MaybeAsync, Source
from ottla.connect.api.errors import ConnectError, Retry, TaskStopped, explain
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.source_calls import SourceCalls
from ottla.connect.config.connector_config import Configured, SourceConfig
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.tasks.base_runner import BaseRunner
from ottla.connect.tasks.clients import check_settings, producer_settings, transactional_id
from ottla.connect.tasks.source.offset_storage import OffsetStorage
from ottla.connect.tasks.source.plain_topics import PlainTopics
from ottla.connect.tasks.source.transactional_writer import TransactionalWriter, TransactionSettings
from ottla.connect.tasks.source.writer import Parts, SourceWriter
from ottla.protocol.ids import TopicPartition

_TRANSACTION_TIMEOUT_MS: Final = 60_000
"""The margin that is added to the commit interval to get the transaction timeout."""
_INTERVAL_MS_MAX: Final = 840_000
"""The longest commit interval that keeps the transaction timeout within the brokers' default
`transaction.max.timeout.ms`."""
_SHARE_OF_LAST_RECORDS: Final = 0.5
"""The fraction of `task.shutdown.graceful.timeout.ms` allowed for pending records. The rest is for storing
offsets."""
_NEVER_GIVE_UP: Final = dict.fromkeys(("delivery_timeout_ms", "max_block_ms", "retries"), 2**40)
"""Producer settings for a source that can't re-read its records.

Read as a timeout in milliseconds, 2**40 is 34 years.
"""
_BACKLOG_CHECK_S: Final = 0.2
_CERTIFICATE_CHECK_S: Final = 5.0
_RECOVERY_S: Final = 1.0
_ATTEMPT_S_MAX: Final = 20.0
"""The cap on the attempt duration that is used to detect recovery.

The cap ensures that recovery is detected within `task.stuck.timeout.ms`.
"""


@runtime_checkable
class _SingleTopicSource(Protocol):
    """A source that sends all of its records to one topic with text keys, before any transformations."""

    @property
    def only_topic(self) -> str: ...


@runtime_checkable
class _TlsServer(Protocol):
    """A source that can listen with TLS."""

    def certificate_expiries(self) -> dict[str, float]: ...


class SourceRunner(BaseRunner, ReplayTarget):
    """Runs a source, and serves as its `SourceTask`."""

    def __init__(
        self, spec: TaskSpec, configured: Configured, worker: WorkerConfig, storage: OffsetStorage
    ) -> None:
        super().__init__(spec, configured, worker)
        assert isinstance(configured.connector, Source), "only a Source has a SourceRunner"
        self.connector, self.id = spec.id
        self.count = spec.count_of_tasks
        self._source = configured.connector
        self._source_calls = SourceCalls(self._source, self._calls.caller)
        self._storage = storage

        self._is_pushed = type(self._source).run is not Source.run
        if self._is_pushed == (type(self._source).poll is not Source.poll):
            raise ConfigException(f"{self._source.class_name} must override either `poll` or `run`.")

        self._needs_drain = type(self._source).drain is not Source.drain
        self._transactions = _transaction_settings(configured, worker)
        if self._needs_drain and not self._source.can_resume_exactly:
            self._transactions = None  # an outage would abort the transaction and lose records

        defaults = {"linger.ms": "0"}  # `send` shouldn't wait; batches still fill during requests
        own: dict[str, Any] = dict(_NEVER_GIVE_UP) if self._needs_drain else {}
        if self._transactions is not None and isinstance(worker, DistributedConfig):
            timeout_ms = int(self._transactions.interval_s * 1000) + _TRANSACTION_TIMEOUT_MS
            defaults["transaction.timeout.ms"] = str(timeout_ms)
            own["transactional_id"] = transactional_id(worker.group_id, spec.id)
        self._settings = (
            producer_settings(configured, worker, f"connector-producer-{spec.id}", defaults) | own
        )
        check_settings("producer", Producer, self._settings)
        if self._settings["properties"].get("enable.tracing", "").strip().lower() == "true":
            raise ConfigException(
                "Sources do not support producer.enable.tracing. Remove the setting, or set "
                "producer.override.enable.tracing=false. A source can set the header traceparent itself."
            )

        self._writer: SourceWriter
        self._writing: asyncio.Task[None] | None = None
        self.requests = OperatorRequests()
        self._replay_topic: str | None = None
        """The only topic that replays may write to, if known. This matters because a forged dead letter could
        name any topic."""
        if isinstance(self._source, _SingleTopicSource) and not configured.config.transforms:
            self._replay_topic = self._source.only_topic
        self._replaying = asyncio.Lock()
        self._unstored: dict[Hashable, SourceOffset] = {}

    # --- for the source --------------------------------------------------------------------------

    def allows(self, path: Path) -> bool:
        return self._worker.allows(path)

    def offset(self, partition: Position) -> Position | None:
        return self._writer.submitted.offset(partition)

    def stored_offset(self, partition: Position) -> Position | None:
        return self._writer.submitted.stored_offset(partition)

    @property
    def is_exactly_once(self) -> bool:
        return self._transactions is not None

    def offsets(self) -> list[tuple[Position, Position]]:
        return self._writer.submitted.offsets()

    async def enqueue(self, record: SourceRecord, on_durable: Callable[[], object] | None = None) -> None:
        self._check_running()
        await self._writer.enqueue(record, on_durable)

    async def offer(self, record: SourceRecord) -> bool:
        return await self._send(record, is_offered=True)

    async def send(self, record: SourceRecord) -> None:
        await self._send(record, is_offered=False)

    def count_duplicate(self) -> None:
        self.progress.duplicates += 1

    def warn(self, text: str | None) -> None:
        self.progress.connector_warning = text

    def report(self, activity: str | None) -> None:
        self.progress.activity = activity

    async def _send(self, record: SourceRecord, *, is_offered: bool) -> bool:
        self._check_running()
        if self._writer.is_in_block:
            raise ConnectError("`send` would wait forever inside `transaction`. Use `enqueue` there.")
        return await self._writer.send(record, is_offered=is_offered)

    async def advance(self, partition: Position, offset: Position | None) -> None:
        self._check_running()
        await self._writer.advance(partition, offset)

    def transaction(self) -> AbstractAsyncContextManager[None]:
        return self._writer.transaction()

    def _check_running(self) -> None:
        if self._ended.is_set() and not self._needs_drain:
            raise TaskStopped

    # --- reading and writing ---------------------------------------------------------------------

    def _start(self) -> None:
        self._spawn(self._read())

    async def _read(self) -> None:
        await self._start_writer()
        self._source.task = self
        with suppress(TaskStopped):
            await self._open()
            self.progress.is_started = True
            if self._needs_drain:
                self._spawn(self._report_backlog())
            if isinstance(self._source, _TlsServer):
                self._spawn(self._report_certificates(self._source))
            await (self._run() if self._is_pushed else self._poll())

    async def _start_writer(self) -> None:
        producer = await self._start_producer(self._settings)
        with self._steps.step("the stored offsets"):
            stored = await self._storage.load()
        # Nobody may have granted access to a default topic. That needn't stop a source before its first dead
        # letter, unless the source would lose what it has received.
        if self._dead_letters.topic and (self._needs_drain or not self._dead_letters.is_default):
            await self._topics.ensure_topic(self._dead_letters.topic)

        plain_topics = PlainTopics(self._pipeline.forms, self._storage, cluster_of(producer), self._steps)
        if self._needs_drain and isinstance(self._source, _SingleTopicSource):
            await plain_topics.check_text_keys(self._source.only_topic)  # a later stop would lose a record

        is_strict = self._configured.config.errors_tolerance != "all"
        parts = Parts(
            producer=producer,
            pipeline=self._pipeline,
            steps=self._steps,
            failed_records=self._failed_records,
            dead_letters=self._dead_letters,
            topics=self._topics,
            plain_topics=plain_topics,
            # With transactions, halting is unnecessary, because the transaction aborts instead. With a source
            # that drains, halting would lose the later records.
            halts_at_refusal=is_strict and not self.is_exactly_once and not self._needs_drain,
        )
        if self._transactions is None:
            self._writer = SourceWriter(parts, stored)
        else:
            self._writer = TransactionalWriter(parts, stored, self._transactions)

        self._writing = self._spawn(self._writer.write())
        self._confirming = self._spawn(self._writer.confirm())
        self._spawn(self._writer.watch())
        self._storing = self._spawn(self._store_regularly())
        # Replays don't involve the source, so the first task handles all of them.
        if self.id == 0 and self._dead_letters.has_replays:
            self._follow_replays(producer, self)

    async def _poll(self) -> None:
        while not self._ended.is_set():
            records = await self._steps.call_connector("the source's poll", self._poll_once)
            self._check_running()
            if records:
                self._writer.accept(records)
                del records  # let the writer free each record once it is encoded
                await self._writer.wait_for_capacity()
            else:
                await asyncio.sleep(self._source.poll_interval_ms / 1000)

    async def _poll_once(self) -> list[SourceRecord]:
        if self._source_calls.needs_reopening:
            await self._reopen()
        poll: Callable[[], MaybeAsync[list[SourceRecord]]] = self._source_calls.poll
        return await self._calls.attempt("poll", poll)

    async def _reopen(self) -> None:
        """Reopen the source once all pending `on_durable` callbacks have run.

        If the callbacks ran on the new connection, they could acknowledge the wrong messages.
        """
        await self._writer.finish()
        self._check_running()
        await self._calls.reopen(self._source)
        self._source_calls.needs_reopening = False

    async def _run(self) -> None:
        """Call the source's `run`, and call it again after Retry.

        If `run` returns normally, it is not called again, because a one-off import would repeat its records.
        """
        run: Callable[[], MaybeAsync[None]] = self._source_calls.run
        loop = asyncio.get_running_loop()
        failures = 0
        failed_after_s = 0.0
        with ExitStack() as outage:  # one step spans all attempts, so a long outage counts as a stall
            while True:
                written = self.progress.records
                began_s = loop.time()
                # A healthy `run` may not produce any records, so it also counts as recovered once it has
                # clearly outlasted the previous attempt.
                recovery = loop.call_later(2 * failed_after_s + _RECOVERY_S, outage.close)
                try:
                    await self._calls.attempt("run", run)
                except Retry as error:
                    recovery.cancel()
                    failed_after_s = min(loop.time() - began_s, _ATTEMPT_S_MAX)
                    failures = 1 if self.progress.records > written else failures + 1
                    if failures == 1 or loop.time() >= recovery.when():
                        outage.close()
                        outage.enter_context(self._steps.step("the source's run"))
                    await self._steps.back_off("the source's run", error, failures)
                    if self._source_calls.needs_reopening:
                        await self._steps.call_connector("the source's open", self._reopen)
                else:
                    self.progress.has_run_returned = not self._ended.is_set()
                    return

    async def _report_backlog(self) -> None:
        self.progress.needs_drain = True
        while True:
            self.progress.has_backlog = self._source.has_backlog
            await asyncio.sleep(_BACKLOG_CHECK_S)

    async def _report_certificates(self, server: _TlsServer) -> None:
        """Keep the expiry times current, because a certificate can be renewed without a restart."""
        has_warned = False
        while True:
            try:
                self.progress.certificate_expiries = server.certificate_expiries()
            except Exception as error:  # noqa: BLE001  # a metric must not stop the data flow
                # OpenSSL serves some certificates that the stricter parser in `cryptography` rejects.
                if not has_warned:
                    self._steps.report_nonfatal_error(
                        f"The certificate's expiry time is not exported: {explain(error)}"
                    )
                has_warned = True
            await asyncio.sleep(_CERTIFICATE_CHECK_S)

    async def _store_regularly(self) -> None:
        while True:
            await asyncio.sleep(self._worker.offset_flush_interval_ms / 1000)
            await self._store()

    async def _store(self) -> None:
        self._unstored |= self._writer.take_offsets()
        if not self._unstored:
            return

        timeout_ms = self._worker.offset_flush_timeout_ms
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                await self._storage.store(list(self._unstored.values()))
        except TimeoutError:
            self._steps.report_nonfatal_error(
                f"The offsets were not stored within offset.flush.timeout.ms={timeout_ms}."
            )
        except ConnectError as error:
            self._steps.report_nonfatal_error(f"The offsets were not stored: {explain(error)}")
        else:
            if not self.is_exactly_once:  # with exactly-once delivery, these offsets are only copies
                self._writer.submitted.mark_stored(self._unstored)
            self._unstored.clear()

    # --- replays of dead letters -----------------------------------------------------------------

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        return origins

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        try:
            self._dead_letters.restore(letter)
        except (ConnectError, ValueError):
            return ReplayObstacle.NO_CONTENT
        return None if self._replay_topic in (None, letter.origin.topic) else ReplayObstacle.OTHER_TOPIC

    async def replay(self, replays: Sequence[Replay]) -> None:
        self._check_running()
        async with self._replaying:
            await self._writer.replay(replays)

    # --- shutdown --------------------------------------------------------------------------------

    async def _finish(self) -> None:
        """Write the accepted records while the source is still open and can acknowledge them."""
        if self._writing is None:
            return

        self._storing.cancel()
        timeout_s = min(self._worker.offset_flush_timeout_ms / 1000, self._grace_s * _SHARE_OF_LAST_RECORDS)
        try:
            async with asyncio.timeout(timeout_s):
                await self._wait_for_records(self._writing)
        except TimeoutError:
            self._steps.report_nonfatal_error(
                "Kafka did not acknowledge the last records. The source must read them again."
            )
        await self._store()

    async def _wait_for_records(self, writing: "asyncio.Task[None]") -> None:
        finishing = self._spawn(self._finish_writing())
        await asyncio.wait([finishing, writing, self._confirming], return_when=asyncio.FIRST_COMPLETED)
        if writing.done():
            await self._writer.salvage()

    async def _finish_writing(self) -> None:
        if self._needs_drain and self._calls.is_open:
            drain: Callable[[], MaybeAsync[None]] = self._source.drain
            await self._calls.attempt("drain", drain)
        self._needs_drain = False
        async with self._replaying:  # wait for receipts, or replays would repeat
            await self._writer.finish()

    async def _close(self) -> None:
        self._ended.set()
        self._needs_drain = False
        if self._writing is not None:
            self._source.blocking.stop()
            self._writer.close()
        await super()._close()


def _transaction_settings(configured: Configured, worker: WorkerConfig) -> TransactionSettings | None:
    config = configured.config
    assert isinstance(config, SourceConfig), "the connector is a source"
    if not worker.is_exactly_once or not isinstance(worker, DistributedConfig):
        if config.exactly_once_support == "required":
            raise ConfigException("This worker does not have exactly-once source support enabled.")
        return None

    interval_ms = 0
    if config.transaction_boundary == "interval":
        given_ms = config.transaction_boundary_interval_ms
        interval_ms = min(worker.offset_flush_interval_ms if given_ms is None else given_ms, _INTERVAL_MS_MAX)
    topic = config.offsets_storage_topic or worker.offset_storage_topic
    return TransactionSettings(topic, topic != worker.offset_storage_topic, interval_ms / 1000)
