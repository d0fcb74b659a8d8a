"""Skips records that fail, and logs them or writes them to a dead-letter topic (KIP-1034)."""

import logging
from collections.abc import Callable
from functools import partial
from traceback import format_exception
from typing import Final

from ottla.client.serde import RegistryError
from ottla.link.consumer.record import RawRecord
from ottla.streams.failures import BufferFull, Failure, log_and_continue
from ottla.streams.record_sizes import is_too_large
from ottla.streams.settings import StreamsSettings
from ottla.streams.state.journal import Journal, Reloadable
from ottla.streams.task import Output, Task

_DETAIL_CHARACTERS_MAX: Final = 20_000
"""Per header of a dead letter. The message of an error can contain a whole value."""
_DEAD_LETTER: Final = "Skipped %s-%d, offset %d, because of %s. See the topic %s."
_log = logging.getLogger("ottla.streams")


def record_processor(task: Task, settings: StreamsSettings) -> Callable[[RawRecord], None]:
    """Return the function that processes records, and skips those that fail if the settings allow it."""
    if not settings.can_skip_records:
        return task.process
    return partial(_process_global if task.is_global else _process, task, settings)


def run_or_skip(
    task: Task, settings: StreamsSettings, step: Callable[[RawRecord], None], record: RawRecord
) -> bool:
    """Call `step`, and return whether it has succeeded.

    If it fails, the handler decides: undo its changes and report the record, or raise the error.
    """
    assert isinstance(task.state, Journal), "tasks that can skip records have one"
    task.state.begin()
    times = [(time, time.ms) for time in task.saved_times.values()]
    try:
        step(record)
    except Exception as error:
        failure = Failure(record, error)
        if isinstance(error, BufferFull) or not _continues(settings, failure):
            raise
        task.dropped_records += 1
        task.state.undo()
        for time, before_ms in times:
            time.ms = before_ms
        for store in task.stores.values():
            if isinstance(store, Reloadable):
                store.reload()
        topic = settings.errors_dead_letter_queue_topic_name
        if topic is None:
            _warn(failure)
        else:
            task.write(_dead_letter(failure, topic))
            _log.warning(
                _DEAD_LETTER, record.topic, record.partition, record.offset, type(error).__name__, topic
            )
        return False
    return True


def _process(task: Task, settings: StreamsSettings, record: RawRecord) -> None:
    if not run_or_skip(task, settings, task.process, record):
        task.keep_in_table(record)


def _process_global(task: Task, settings: StreamsSettings, record: RawRecord) -> None:
    """Process a record of a global table (KIP-1270).

    There is no dead letter, because each process would write one.
    """
    try:
        task.process(record)
    except Exception as error:
        if not _continues(settings, Failure(record, error)):
            raise
        _warn(Failure(record, error))


def _continues(settings: StreamsSettings, failure: Failure) -> bool:
    if isinstance(failure.error, RegistryError):  # not a fault of the record
        return False
    response = (settings.error_handler or log_and_continue)(failure)
    if response not in ("continue", "fail"):
        raise TypeError(f"error_handler has returned {response!r}, but must return 'continue' or 'fail'.")
    return response == "continue"


def _warn(failure: Failure) -> None:
    record, error = failure
    _log.warning("Skipped %s-%d, offset %d", record.topic, record.partition, record.offset, exc_info=error)


def _dead_letter(failure: Failure, topic: str) -> Output:
    """Return the record with headers that describe the error, or only these headers if it is too large."""
    record, error = failure
    details = {
        "exception": type(error).__qualname__,
        "message": str(error),
        "stacktrace": "".join(format_exception(error)),
        "topic": record.topic,
        "partition": str(record.partition),
        "offset": str(record.offset),
    }
    added = [
        (f"__streams.errors.{name}", text[:_DETAIL_CHARACTERS_MAX].encode(errors="replace"))
        for name, text in details.items()
    ]
    headers = (*record.headers, *added)
    if is_too_large(record.key, record.value, headers):
        return Output(topic, None, None, None, record.timestamp, added)
    return Output(topic, None, record.key, record.value, record.timestamp, headers)
