"""Record failures, and the handlers that decide whether the application continues (KIP-1033)."""

from collections.abc import Callable, Iterable
from traceback import format_tb
from typing import Literal, NamedTuple, Protocol

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import ReplayObstacle
from ottla.client.core.failure_policy import is_panic
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.serdes.invalid_data import describe_error, raw_error_message
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.protocol.errors import KafkaError
from ottla.streams.state.backends.task_state import StateFailed
from ottla.streams.topology.graph import TopologyError
from ottla.streams.topology.results import ChangelogEntry, Output
from ottla.streams.topology.stored_types import ExpiredState, UnreadableState
from ottla.streams.topology.work import StepWork, Work

IN_EVENT_LOOP = (
    "Steps run in an event loop. Call Django's ORM in `map_values_async`, with methods such as `aget`, "
    "or as `map_values_async(sync_to_async(function))`."
)


class InvalidResult(TypeError):
    """A result can't be written: it doesn't match its topic's type or violates the topic's limits."""


class BufferFull(Exception):
    """`suppress` exceeded `max_records` or `max_bytes`. Error handlers can't skip this error."""


class LateRecord(Exception):
    """The error recorded in the dead letter when a record arrives too late for a step."""


class Failure(NamedTuple):
    """An error, and the work that caused it.

    `work` is an input record (with its key and value as bytes), a `TimerCall` or a `HeldResult`.

    Java: `ErrorHandlerContext` (KIP-1033).

    Example:
        ```
        def skip_undecodable(failure: Failure) -> Literal["continue", "fail"]:
            return "continue" if failure.kind == "deserialization" else "fail"


        app = App("ward", error_handler=skip_undecodable, retry_delays_ms=[])
        ```
    """

    work: Work
    error: Exception

    @property
    def record(self) -> RawRecord | None:
        """The input record, or None if a timer or a held-back result failed."""
        return None if isinstance(self.work, StepWork) else self.work

    @property
    def kind(self) -> Literal["deserialization", "processing", "production"]:
        """What failed: decoding the record, a step, or writing a result."""
        if isinstance(self.error, UndecodableRecord):
            return "deserialization"
        return "production" if isinstance(self.error, InvalidResult) else "processing"


ErrorHandler = Callable[[Failure], Literal["continue", "fail"]]
"""Decides whether the application skips the record, or fails with the error."""


def log_and_continue(failure: Failure) -> Literal["continue"]:
    """Skip every failed record. The application logs the record, or writes it to the dead-letter topic.

    Java: `LogAndContinueProcessingExceptionHandler`.
    """
    return "continue"


class SkipPolicy(Protocol):
    """The part of `skipping.Skipper` that tasks use.

    Tasks don't do I/O, so they must not import `Skipper`, which writes to the log.
    """

    def check_results(
        self, outputs: Iterable[EncodedRecord], changes: Iterable[ChangelogEntry], now_ms: int
    ) -> None: ...

    def given_up(self, work: Work) -> Exception | None: ...

    def give_up(self, failure: Failure) -> bool: ...

    def should_skip(self, failure: Failure) -> bool: ...

    def report(
        self, failure: Failure, now_ms: int, *, is_global: bool, obstacle: ReplayObstacle | None
    ) -> list[Output]: ...


def is_django_async_error(error: BaseException) -> bool:
    """Return whether Django rejected a database call in a plain step.

    Django would reject the same call for every record.
    """
    return type(error).__name__ == "SynchronousOnlyOperation"


def is_fatal(error: Exception) -> bool:
    """Return whether an error must stop the application, as neither skipping nor retrying can help."""
    is_state_error = isinstance(error, BufferFull | UnreadableState | ExpiredState | StateFailed)
    return is_state_error or isinstance(error, TopologyError) or is_django_async_error(error)


def run_steps(work: Callable[[], object]) -> None:
    """Call plain steps, converting their cancellations and panics to RuntimeError.

    Plain steps never await, so a `CancelledError` from one can't mean that the application is being
    cancelled.
    """
    try:
        work()
    except BaseException as error:
        name = type(error).__name__
        if isinstance(error, Exception) or not (name == "CancelledError" or is_panic(error)):
            raise
        raise RuntimeError(f"A step function raised {name}.") from error


def loggable_traceback(error: BaseException) -> str:
    """Format an error with its traceback, omitting any message that could quote a record."""
    is_ours = isinstance(
        error, KafkaError | RegistryError | TopologyError | InvalidResult | BufferFull | StateFailed
    )
    text = f"{type(error).__name__}: {raw_error_message(error)}" if is_ours else describe_error(error)
    if is_django_async_error(error):
        text += f". {IN_EVENT_LOOP}"
    return "".join([f"{text}\n", *format_tb(error.__traceback__)]).rstrip()
