"""Applies `errors.tolerance` and `errors.log.*` to failed records."""

import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final

from ottla.client.core.consumer.record import RawRecord
from ottla.client.runtime.error_details import log_failure
from ottla.connect.api.errors import ConnectError, RejectedByReceiver, SchemaRefused
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.reporting_sink import ReportingSink
from ottla.connect.api.snapshot_source import SnapshotSource, describe_capture_stop
from ottla.connect.config.connector_config import Configured
from ottla.connect.core.task_spec import TaskId, TaskProgress
from ottla.connect.tasks.dead_letters import as_json
from ottla.connect.tasks.pipeline import Stage, StageError
from ottla.connect.tasks.steps import sentence
from ottla.protocol.errors import RecordTooLarge

_FIXES: Final[Mapping[Any, str]] = {
    Stage.KEY_CONVERTER: "Check that key.converter matches the format of the keys.",
    Stage.VALUE_CONVERTER: "Check that value.converter matches the format of the values.",
    Stage.HEADER_CONVERTER: "Check that header.converter matches the format of the headers.",
    Stage.TRANSFORMATION: "Correct the transformation, or limit it with a predicate.",
    RecordTooLarge: "Increase producer.override.max.request.size and the topic's max.message.bytes.",
}
_TO_GO_ON: Final = (
    "To continue after such records, set errors.tolerance=all, and errors.deadletterqueue.topic.name to keep "
    "them."
)
_LOGGED_BYTES_MAX: Final = 4096
_log = logging.getLogger("ottla.connect")


class FailedRecords:
    """Decides whether a task tolerates a failed record, and logs the failure."""

    def __init__(self, task: TaskId, configured: Configured, progress: TaskProgress) -> None:
        self._task = task
        self._config = configured.config
        connector = configured.connector
        self._on_refusal = connector.behavior_on_error if isinstance(connector, ReportingSink) else None
        self._capture = connector if isinstance(connector, SnapshotSource) else None
        self._progress = progress

    def is_tolerated(self, error: StageError) -> bool:
        if behavior := self._behavior(error):
            return behavior != "fail"
        is_of_table = self._capture is not None and isinstance(error.cause, SchemaRefused)
        return (error.is_invalid_record or is_of_table) and self._config.errors_tolerance == "all"

    def log_response(self, location: str, refusal: RejectedByReceiver) -> None:
        """Log the response to a waiting record, if the user has enabled logging of record content."""
        if self._config.errors_log_enable and self._config.errors_log_include_messages:
            response = refusal.response[:_LOGGED_BYTES_MAX]
            _log.error("Task %s: %s is waiting after this response: %r", self._task, location, response)

    def tolerate(
        self,
        location: str,
        error: StageError,
        record: SourceRecord | None = None,
        *,
        is_requested: bool = False,
    ) -> None:
        """Count and log a failed record.

        Raises ConnectError unless the failure is tolerated or `is_requested` is true.
        """
        config = self._config
        text = f"{location} failed in {sentence(str(error))}"
        if error.is_invalid_record and (fix := _FIXES.get(type(error.cause)) or _FIXES.get(error.stage)):
            text += f" {fix}"

        is_logged = config.errors_log_enable or self._behavior(error) == "log"
        if is_logged and config.errors_log_include_messages and record is not None:
            message = "Task %s: %s Key: %r. Value: %r"
            log_failure(
                _log, error.cause, message, self._task, text, record.key, record.value, level=logging.ERROR
            )
        elif is_logged:
            log_failure(_log, error.cause, "Task %s: %s", self._task, text, level=logging.ERROR)

        if not (is_requested or self.is_tolerated(error)):
            advice = "To continue, set behavior.on.error=log." if self._behavior(error) else _TO_GO_ON
            raise ConnectError(f"{text} {advice}" if error.is_invalid_record else text) from error

        if not self._progress.failed_records and not is_logged:
            message = "Task %s: %s To log all failed records, set errors.log.enable."
            log_failure(_log, error.cause, message, self._task, text)
        self._progress.failed_records += 1
        self._progress.last_error = text

    @contextmanager
    def table_error_context(self, source_topic: str, topic: str | None = None) -> Iterator[None]:
        """Wrap a call to `tolerate` so that the resulting error or warning names the captured table.

        Args:
            source_topic: The record's topic before any transformations.
            topic: The topic that the record could not be written to.
        """
        if self._capture is None or (table := self._capture.table_of(source_topic)) is None:
            yield
            return

        try:
            yield
        except ConnectError as error:
            reason = f"The change is for the topic {topic}. {error}" if topic else str(error)
            raise ConnectError(describe_capture_stop(table, reason)) from error.__cause__
        self._capture.on_left_out(table)

    def _behavior(self, error: StageError) -> str | None:
        """Return the sink's `behavior.on.error` setting, if it is set and applies to this error."""
        return self._on_refusal if isinstance(error.cause, RejectedByReceiver) else None


def location_in_kafka(record: RawRecord) -> str:
    return f"The record at offset {record.offset} of topic {record.topic}, partition {record.partition},"


def location_in_source(partition: Position | None, offset: Position | None) -> str:
    if partition is None and offset is None:
        return "A record without a source offset"
    offset = offset and {name: value for name, value in offset.items() if not str(name).startswith("_")}
    return (
        f"The record at offset {as_json(offset).decode()} of source partition {as_json(partition).decode()}"
    )
