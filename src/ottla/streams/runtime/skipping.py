"""Decides which failed records to skip, and logs them or turns them into dead letters (KIP-1034)."""

import logging
from collections.abc import Iterable
from functools import partial

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.dead_letter import (
    STREAMS,
    ReplayObstacle,
    letter_headers,
    origin_of,
    reader_name,
)
from ottla.client.core.failure_policy import FailurePolicy, SkippedByOperator
from ottla.client.core.health import NO_OFFSET
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.runtime.error_details import log_failure
from ottla.client.serdes.invalid_data import format_safe_traceback, raw_error_message
from ottla.client.serdes.serde import RegistryError
from ottla.streams.runtime.retries import Retries
from ottla.streams.runtime.topic_limits import Limits
from ottla.streams.settings import StreamsSettings
from ottla.streams.topology.failures import (
    Failure,
    InvalidResult,
    is_fatal,
    log_and_continue,
    loggable_traceback,
)
from ottla.streams.topology.graph import Topology, TopologyError
from ottla.streams.topology.results import ChangelogEntry, Output
from ottla.streams.topology.work import HeldResult, StepWork, Work, describe_work

_log = logging.getLogger("ottla.streams")


class Skipper:
    """Applies the error handler and writes dead letters. Shared by all of a process's tasks."""

    def __init__(self, topology: Topology, settings: StreamsSettings, retries: Retries | None = None) -> None:
        """Read the error policy. Raises TopologyError if the application reads its dead-letter topic."""
        without_retries = FailurePolicy((), settings.outage_errors, settings.permanent_errors)
        self._retries = retries or Retries(without_retries, can_skip=False)
        self.given_up = self._retries.given_up
        self._handler = settings.error_handler or log_and_continue
        self.topic = settings.dead_letter_topic
        self._reader = reader_name("streams", topology.application_id)

        if any(self.topic in subtopology.sources for subtopology in topology.subtopologies()):
            raise TopologyError(
                f"The application reads its own dead-letter topic {self.topic}, so a record could fail in "
                "an endless loop. Choose another dead_letter_topic."
            )

        self.max_request_size = settings.max_request_size
        self._default_limits = Limits(settings.max_request_size)
        self.limits: dict[str, Limits] = {}
        """The limits by topic. The runner fetches them after a broker rejects a result."""
        self._fatal_error: Exception | None = None
        """The last error that wasn't skipped. Outer steps catch it too, and must not consult the handler
        again."""

    def check_results(
        self, outputs: Iterable[EncodedRecord], changes: Iterable[ChangelogEntry], now_ms: int
    ) -> None:
        """Raise InvalidResult if a topic would reject any of these records."""
        for topic, _, key, value, timestamp, headers in outputs:
            if violation := self._limits_of(topic).violation(key, value, timestamp, headers, now_ms):
                raise InvalidResult(f"A result for the topic {topic} {violation}")
        for (topic, _), key, value, timestamp in changes:
            if violation := self._limits_of(topic).violation(key, value, timestamp, (), now_ms):
                raise InvalidResult(f"A value for {topic} {violation}")

    def give_up(self, failure: Failure) -> bool:
        """Return whether a record caused its own error and has run out of attempts."""
        if isinstance(failure.error, RegistryError) or is_fatal(failure.error):
            return False
        return self._retries.give_up(failure)

    def should_skip(self, failure: Failure) -> bool:
        """Return whether to skip a record.

        Propagates any error from the handler, and raises TypeError if its response is invalid.
        """
        if failure.error is self._fatal_error or not self.give_up(failure):
            return False
        if isinstance(failure.error, SkippedByOperator):
            return True

        try:
            response = self._handler(failure)
            if response not in ("continue", "fail"):
                raise TypeError(f"error_handler returned {response!r}, but must return 'continue' or 'fail'.")
        except Exception as error:
            self._fatal_error = error
            raise

        self._fatal_error = failure.error if response == "fail" else None
        return response == "continue"

    def report(
        self, failure: Failure, now_ms: int, *, is_global: bool, obstacle: ReplayObstacle | None
    ) -> list[Output]:
        """Log a skipped record, and return its dead letter, if any.

        Global tables don't produce dead letters, because every process would write the same one (KIP-1270).
        """
        work, error = failure
        record = _as_record(work, now_ms)
        if self.topic is None or is_global:
            log_failure(_log, error, "Skipped %s: %s", describe_work(work), loggable_traceback(error))
            return []

        log_failure(
            _log,
            error,
            "Skipped %s, because of %s. See the topic %s.%s",
            describe_work(work),
            type(error).__name__,
            self.topic,
            f"\n{format_safe_traceback(error)}".rstrip(),
        )
        headers_after = partial(
            letter_headers,
            prefix=STREAMS,
            context=_context(record, error),
            reader=self._reader,
            attempts=record.attempt - 1 + self._retries.decide(failure).attempts,
            now_ms=now_ms,
            timestamp_ms=record.timestamp,
            obstacle=obstacle,
        )

        limits = self._limits_of(self.topic)
        no_key = describe_work(work).encode() if limits.needs_key else None
        key = no_key if record.key is None else record.key
        headers = headers_after(record.headers, is_key_added=key != record.key)
        if limits.violation(key, record.value, now_ms, headers, now_ms):
            return [Output(self.topic, None, no_key, None, now_ms, headers_after(None))]
        return [Output(self.topic, None, key, record.value, now_ms, headers)]

    def _limits_of(self, topic: str) -> Limits:
        return self.limits.get(topic, self._default_limits)


def _as_record(work: Work, now_ms: int) -> RawRecord:
    """Return the record for a dead letter.

    If the work has no input record, the step's name is used as the record's topic.
    """
    if isinstance(work, HeldResult):
        return ConsumerRecord(
            work.step, work.partition, NO_OFFSET, now_ms, work.key, work.value, work.headers
        )
    if isinstance(work, StepWork):
        return ConsumerRecord(work.step, work.partition, NO_OFFSET, now_ms, None, None)
    return work


def _context(record: RawRecord, error: Exception) -> dict[str, object]:
    return {
        "exception": type(error).__qualname__,
        "message": raw_error_message(error),
        "stacktrace": format_safe_traceback(error),
        **origin_of(record),
    }
