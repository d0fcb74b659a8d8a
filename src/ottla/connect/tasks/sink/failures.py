"""Decides what happens to a sink's failed records, and writes their dead letters."""

import asyncio
from collections.abc import Sequence
from functools import partial
from typing import Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consuming.processing.earlier_letters import EarlierLetters
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import (
    Action,
    Decision,
    FailurePolicy,
    SkippedByOperator,
    outage_decision,
)
from ottla.client.producer import Producer
from ottla.config.config_exception import ConfigException
from ottla.connect.api.errors import (
    ConnectError,
    DataError,
    PartlyRejected,
    RetriableDataError,
    Retry,
    RetryAfterRefusal,
    WriteRefused,
    explain,
)
from ottla.connect.config.connector_config import ConnectorConfig
from ottla.connect.core.sink_backlog import FailedAttempt
from ottla.connect.tasks.dead_letters import DeadLetters
from ottla.connect.tasks.failed_records import FailedRecords, location_in_kafka
from ottla.connect.tasks.pipeline import Encoded, Stage, StageError
from ottla.connect.tasks.steps import FIRST_DELAY_MS, PendingOperations
from ottla.net.backoff import Backoff
from ottla.protocol.errors import ApiError, RecordTooLarge

_POLICY: Final = FailurePolicy(outage_errors=[Retry], permanent_errors=[DataError, WriteRefused])
_FATAL_ERRORS: Final = (ConfigException, ImportError)
_PARTLY_REJECTED_ADVICE: Final = (
    "Skip the record, which needs errors.deadletterqueue.topic.name, or restart the task to send it again."
)


class SinkFailures:
    """Applies a sink task's failure policy.

    If the task gives up on a record and `errors.tolerance` doesn't allow the record to be skipped, the task
    fails. With a dead-letter topic, however, the record waits instead, so that an operator can skip it.
    """

    def __init__(
        self,
        config: ConnectorConfig,
        failed_records: FailedRecords,
        dead_letters: DeadLetters,
        steps: PendingOperations,
    ) -> None:
        self._timeout_ms = config.errors_retry_timeout
        self._backoff = Backoff(FIRST_DELAY_MS, max(config.errors_retry_delay_max_ms, 1))
        self._failed_records = failed_records
        self._dead_letters = dead_letters
        self._steps = steps
        self.earlier_letters = EarlierLetters()
        self.producer: Producer | None = None
        """The producer for dead letters, or None if there is no dead-letter topic."""

    def is_fatal(self, cause: Exception) -> bool:
        """Return whether a `write` or `flush` error is fatal, regardless of which record caused it."""
        if isinstance(cause, Retry | DataError):
            return False
        if isinstance(cause, _FATAL_ERRORS):
            return True
        return self.producer is None and (isinstance(cause, ConnectError) or not _POLICY.is_outage(cause))

    def decide(self, record: RawRecord, error: StageError, previous: Decision) -> Decision:
        """Decide what to do with a record that failed on its own."""
        cause = error.cause
        if error.is_outage or not isinstance(cause, Exception):
            return outage_decision(previous) if error.is_outage else Decision(Action.GIVE_UP, 0, 1)

        attempts = previous.attempts + 1
        retry = Decision(Action.RETRY, self._backoff.without_jitter_ms(attempts), attempts)
        if isinstance(cause, RetriableDataError):
            if self._timeout_ms < 0:
                return retry
            if (remaining_ms := self._timeout_ms - self._waited_ms(attempts)) > 0:
                return retry._replace(delay_ms=min(retry.delay_ms, remaining_ms))

        decision = _POLICY.decide(cause, previous, is_permanent=error.stage is not Stage.TASK_PUT)
        is_record_error = error.is_invalid_record or (
            error.stage is Stage.TASK_PUT and isinstance(cause, ConnectError)
        )
        can_wait = self.producer is not None or isinstance(cause, PartlyRejected)
        may_wait = can_wait and is_record_error and not self.is_tolerated(record, error)
        return retry if decision.action is Action.GIVE_UP and may_wait else decision

    def report_wait(self, record: RawRecord, error: StageError, previous: FailedAttempt | None) -> None:
        """Report that a record will be retried. For repeated rejections, log only the first response."""
        location = location_in_kafka(record)
        text = f"{location} will be retried after {error}"
        if isinstance(error.cause, PartlyRejected):
            text = f"{location} is waiting after {error} {_PARTLY_REJECTED_ADVICE}"
        self._steps.report_nonfatal_error(text, error.cause)
        was_refused = previous is not None and isinstance(previous.error, RetryAfterRefusal)
        if isinstance(error.cause, RetryAfterRefusal) and not was_refused:
            self._failed_records.log_response(location, error.cause.refusal)

    async def give_up(self, failures: Sequence[tuple[RawRecord, StageError]]) -> None:
        """Count failed records and durably write their dead letters. Raises ConnectError if not tolerated."""
        for record, error in failures:
            is_tolerated = self.is_tolerated(record, error)
            self._failed_records.tolerate(location_in_kafka(record), error, is_requested=is_tolerated)

        if failures and self.producer is not None:
            with self._steps.step("Kafka's acknowledgement of dead letters"):
                writes = [self._write_dead_letter(record, error) for record, error in failures]
                for result in await asyncio.gather(*writes, return_exceptions=True):
                    if result is not None:
                        raise result

    def is_tolerated(self, record: RawRecord, error: StageError) -> bool:
        """Return whether the task continues after giving up on a record.

        An invalid replayed record is always tolerated, because its dead letter only replaces an earlier one.
        """
        is_failed_replay = record.is_replay and error.is_invalid_record
        is_skipped = isinstance(error.cause, SkippedByOperator)
        return is_skipped or is_failed_replay or self._failed_records.is_tolerated(error)

    async def has_dead_letter(self, record: RawRecord) -> bool:
        """Return whether an earlier task already wrote a dead letter for this record.

        Call this only for records past the sink's stored offset, which dead letters don't advance.
        """
        if self.producer is None or record.is_replay:
            return False

        letters = self._dead_letters
        cover = partial(
            self.earlier_letters.cover, record, cluster_of(self.producer), letters.topic, letters.reader
        )
        return await self._steps.call_kafka("the earlier dead letters", cover)

    def _waited_ms(self, attempts: int) -> int:
        return sum(map(self._backoff.without_jitter_ms, range(1, attempts)))

    async def _write_dead_letter(self, record: RawRecord, error: StageError) -> None:
        topic = self._dead_letters.topic
        location = location_in_kafka(record)
        try:
            try:
                await self._send(self._dead_letters.for_sink_record(record, error))
            except RecordTooLarge:
                self._steps.report_nonfatal_error(
                    f"{location} is too large for {topic}. Its dead letter omits the content."
                )
                await self._send(self._dead_letters.for_sink_record(record, error, has_content=False))
        except ApiError as cause:
            raise ConnectError(
                f"{location} is invalid, and {topic} rejected its dead letter: {explain(cause)}"
            ) from cause

    async def _send(self, letter: Encoded) -> None:
        assert self.producer is not None, "a dead-letter topic must be configured"
        topic, key, value, headers, _, timestamp_ms = letter
        await self.producer.send(topic, value, key=key, headers=headers, timestamp_ms=timestamp_ms)
