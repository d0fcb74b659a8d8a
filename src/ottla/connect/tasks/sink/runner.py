"""Runs a sink task, which fetches records, passes them to the sink, and commits periodically."""

import asyncio
import re
from contextlib import suppress
from functools import partial
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.consuming.assigned_partitions import name_reset_setting, report_progress
from ottla.client.dead_letters.requests import OperatorRequests
from ottla.client.producer import Producer
from ottla.config.config_exception import ConfigException, invalid
from ottla.connect.api.connector import Sink, has_state
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.reporting_sink import ReportingSink
from ottla.connect.config.connector_config import Configured, SinkConfig
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.sink_backlog import BacklogSettings, SinkBacklog
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.tasks.base_runner import BaseRunner
from ottla.connect.tasks.clients import check_settings, consumer_settings, producer_settings
from ottla.connect.tasks.pipeline import Stage, StageError
from ottla.connect.tasks.sink.calls import SinkCalls
from ottla.connect.tasks.sink.failures import SinkFailures
from ottla.connect.tasks.sink.partitions import SinkPartitions
from ottla.connect.tasks.sink.replays import SinkReplays
from ottla.connect.tasks.sink.reporter import Reporter
from ottla.connect.tasks.sink.writer import SinkParts, SinkWriter
from ottla.connect.tasks.steps import Interrupted
from ottla.java.regex import compile_java

_TICK_S: Final = 1.0
_START_S: Final = 5
"""How long to wait for the consumer before reporting the task as started anyway.

The report then includes what the consumer is waiting for.
"""
_START_CHECK_S: Final = 0.05


class SinkRunner(BaseRunner):
    """Wires up a sink task's components, and runs its main loop."""

    def __init__(self, spec: TaskSpec, configured: Configured, worker: WorkerConfig) -> None:
        super().__init__(spec, configured, worker)
        sink, config, _ = configured
        assert isinstance(sink, Sink), "only a Sink has a SinkRunner"
        assert isinstance(config, SinkConfig), "the connector is a sink"
        self._sink = sink

        settings = consumer_settings(configured, worker, f"connector-consumer-{spec.id}")
        self._consumer: Consumer[Any, Any] = check_settings(
            "consumer", partial(Consumer, subscription(config)), settings
        )
        name_reset_setting(self._consumer, "consumer.override.auto.offset.reset=earliest")
        poll_interval_ms = max(int(settings["properties"].get("max.poll.interval.ms", 300_000)), 1)
        poll_records_max = int(settings["properties"].get("max.poll.records", 500))
        self._tick_s = min(_TICK_S, poll_interval_ms / 3000, max(worker.task_stuck_timeout_ms, 10) / 1000)

        self._producer_settings = producer_settings(configured, worker, f"connector-dlq-producer-{spec.id}")
        self._reporter: Reporter | None = None
        if isinstance(sink, ReportingSink):
            self._reporter = Reporter(spec, configured, worker, self._steps)
            self._reporter.check(subscription(config))

        limits = BacklogSettings(
            keeps_partition_order=sink.keeps_partition_order or has_state(sink),
            # After a failure, start with small batches to isolate any record that ended the previous task.
            first_batch_size=1 if spec.follows_failure else poll_records_max,
            batch_size_max=poll_records_max,
            delay_ms_max=max(config.errors_retry_delay_max_ms, 1),
            stall_timeout_ms=worker.task_stuck_timeout_ms,
        )
        self._backlog = SinkBacklog(limits)
        self._failures = SinkFailures(config, self._failed_records, self._dead_letters, self._steps)

        self._task = SinkCalls(
            sink,
            self._calls,
            spec=spec,
            worker=worker,
            consumer=self._consumer,
            timeout_ms=config.handler_timeout_ms or poll_interval_ms,
        )
        self._partitions = SinkPartitions(
            sink,
            self._calls,
            consumer=self._consumer,
            backlog=self._backlog,
            task=self._task,
            failures=self._failures,
            ended=self._ended,
            commit_timeout_ms=worker.offset_flush_timeout_ms,
        )
        self._consumer.rebalance_listener = self._partitions

        parts = SinkParts(
            sink=sink,
            calls=self._calls,
            task=self._task,
            pipeline=self._pipeline,
            partitions=self._partitions,
            failures=self._failures,
            reporter=self._reporter,
            requests=OperatorRequests(),
        )

        self._writer = SinkWriter(parts, self._backlog)
        self.replays = SinkReplays(parts, self._backlog, limits)

    def _start(self) -> None:
        self._consuming = self._spawn(self._consume())

    async def _consume(self) -> None:
        with suppress(Interrupted):
            await self._connect()

            now_s = asyncio.get_running_loop().time
            interval_s = (self._sink.flush_interval_ms or self._worker.offset_flush_interval_ms) / 1000
            due_s = now_s() + interval_s

            while not self._ended.is_set():
                async with self._partitions.lock:
                    has_written = await self._writer.write_next()
                    if now_s() >= due_s or self._partitions.offsets.is_full or self._sink.commits_each_write:
                        await self._partitions.commit()
                        due_s = now_s() + interval_s
                    if self._partitions.may_have_lost_records and not self._ended.is_set():
                        await self._partitions.reopen()  # recover from a failed flush
                if not has_written:
                    await self._fetch(min(due_s, self._backlog.next_due_s) - now_s())

    async def _fetch(self, timeout_s: float) -> None:
        if self._backlog or self._partitions.offsets.needs_flush:
            timeout_s = min(timeout_s, self._tick_s)  # wake up to notice skips and failed flushes
        self._partitions.limit_fetching()
        self._backlog.add(await self._consumer.poll(timeout_ms=max(1, int(timeout_s * 1000))))

    async def _connect(self) -> None:
        self._sink.task = self._task
        await self._open()

        if self._dead_letters.topic:
            check_settings("producer", Producer, self._producer_settings)
            self._failures.producer = await self._start_producer(self._producer_settings)
            await self._topics.ensure_topic(self._dead_letters.topic)
        if self._reporter is not None:
            await self._reporter.start(self._start_producer)

        self._closers.append(self._consumer.close)
        await self._steps.call_kafka("a connection to Kafka", self._consumer.start)
        self._spawn(self._watch())
        self._spawn(self._report_late_rejections())

        if self._failures.producer is not None:
            self._follow_replays(self._failures.producer, self.replays)
            await self.replays.requests.first_reads[self._dead_letters.topic].wait()

    async def _watch(self) -> None:
        """Keep the consumer in its group while the sink is slow, and report lag and waiting records."""
        consumer = self._consumer
        with suppress(TimeoutError):
            async with asyncio.timeout(_START_S):
                while not consumer.health:  # noqa: ASYNC110  # there is no event to wait on
                    await asyncio.sleep(_START_CHECK_S)

        self.progress.is_started = True
        while True:
            if blocker := self._consumer_blocker():
                self.progress.lag = None
                with self._steps.step(blocker):
                    self._steps.report_outage(blocker)
                    while self._consumer_blocker() == blocker:
                        await self._tick()
                continue
            await self._tick()
            lags = [consumer.current_lag(partition) for partition in consumer.assignment]
            self.progress.lag = None if None in lags else len(self._backlog) + sum(filter(None, lags))

    def _consumer_blocker(self) -> str:
        """Return what the consumer is waiting for, or an empty string if it isn't waiting."""
        health = self._consumer.health
        if health.status != "waiting":
            return ""
        has_brokers = cluster_of(self._consumer).health(is_started=True)
        return f"its consumer ({health.reason.removesuffix('.')})" if has_brokers else "a connection to Kafka"

    async def _tick(self) -> None:
        await asyncio.sleep(self._tick_s)
        report_progress(self._consumer)
        self.progress.set_waiting_records(self.replays.waiting_records())
        self.progress.waiting_reason = self.replays.waiting_reason(self.progress.waiting_records)

    async def _report_late_rejections(self) -> None:
        while True:
            record, cause = await self._task.late_rejections.get()
            try:
                await self._failures.give_up(
                    [(record, StageError(Stage.TASK_PUT, self._sink.class_name, cause))]
                )
            except ConnectError as fatal:
                self._fail(fatal)
            self._task.late_rejections.task_done()

    async def _finish(self) -> None:
        async with self._partitions.interrupt_and_lock():
            self._consuming.cancel()
            await self._partitions.commit()
            if self._task.may_reject_late:
                with suppress(Interrupted):
                    await self._task.release(sorted(self._partitions.open))
                await self._task.late_rejections.join()

    async def _close(self) -> None:
        self._ended.set()
        self._partitions.is_closed = True
        self._calls.is_open &= not self._task.is_hung  # don't close a hung sink; process exit cleans up
        await super()._close()


def subscription(config: SinkConfig) -> list[str] | re.Pattern[str]:
    """Return a sink's topic list or pattern. Raises ConfigException with the same messages as Kafka."""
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
