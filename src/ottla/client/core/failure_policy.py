"""Decides what happens to a failed record. Consumers, Streams and Connect all share this policy."""

from collections.abc import Callable, Sequence
from enum import Enum, auto
from typing import Final, NamedTuple

from ottla.client.core.outages import causes, has_outage_status, is_connection_error, is_kafka_outage
from ottla.net.backoff import Backoff
from ottla.protocol.errors import KafkaError

OutageErrors = Sequence[type[Exception]] | Callable[[Exception], bool]
"""Error classes to treat as outages in addition to connection errors, or a function that replaces the default
check."""
ErrorClasses = Sequence[type[Exception]]
RETRY_DELAYS_MS: Final = (100, 1_000, 10_000)
OUTAGE_BACKOFF: Final = Backoff(initial_ms=100, max_ms=5_000)


class HandlerTimedOut(KafkaError):
    """A call to application code exceeded its timeout. This counts as a failed attempt."""


class SkippedByOperator(KafkaError):
    """The error recorded in a dead letter when an operator skips the record."""

    def __init__(self, message: str = "An operator skipped the record.") -> None:
        super().__init__(message)


class LastDelivery(KafkaError):
    """The error recorded in a dead letter when the share group wouldn't deliver the record again."""


class Action(Enum):
    """What to do with a failed record."""

    WAIT = auto()
    """Another system is unavailable. Retry after the delay, without counting this as an attempt."""
    RETRY = auto()
    """The record might succeed later. Retry after the delay."""
    GIVE_UP = auto()
    """Write a dead letter, or stop with the error if there is no dead-letter topic."""


class Decision(NamedTuple):
    """The next step for a failed record, along with its failure history."""

    action: Action
    delay_ms: int
    attempts: int
    """How many times the record has failed, not counting outages."""
    outages: int = 0
    """How many consecutive failures were outages."""


NOT_FAILED: Final = Decision(Action.RETRY, delay_ms=0, attempts=0)
"""The history of a record that hasn't been attempted yet."""


class FailurePolicy:
    """Waits out outages, retries other errors after the given delays, and then gives up.

    A broker or schema registry outage always counts as an outage, regardless of `outage_errors`.
    """

    def __init__(
        self,
        retry_delays_ms: Sequence[int] = RETRY_DELAYS_MS,
        outage_errors: OutageErrors = (),
        permanent_errors: ErrorClasses = (),
    ) -> None:
        """Errors in `permanent_errors` aren't retried. Raises TypeError for invalid error classes."""
        self._permanent: tuple[type[Exception], ...] = (SkippedByOperator, *permanent_errors)
        if not _are_error_classes(self._permanent):
            raise TypeError("permanent_errors must be exception classes, such as [ValueError].")

        self._retry_delays_ms = tuple(retry_delays_ms)
        self._is_outage: Callable[[Exception], bool] = is_connection_error
        self._classes: tuple[type[Exception], ...] = ()
        if isinstance(outage_errors, type):  # check this first, because a class is callable too
            self._classes = (outage_errors,)
        elif callable(outage_errors):
            self._is_outage = outage_errors
        else:
            self._classes = tuple(outage_errors)
        if not _are_error_classes(self._classes):
            raise TypeError("outage_errors must be exception classes, or a function that takes an error.")

    def is_outage(self, error: Exception) -> bool:
        """Return whether `error` means that another system is unavailable, not that the record is bad."""
        if is_kafka_outage(error):
            return True
        if self._is_permanent(error):
            return False

        try:
            return any(isinstance(cause, self._classes) for cause in causes(error)) or self._is_outage(error)
        except Exception as mistake:  # noqa: BLE001  # a bug in the callback must not stop the reader
            error.add_note(
                f"The outage_errors function raised {type(mistake).__name__} while checking this error."
            )
            return False

    def decide(
        self, error: Exception, previous: Decision = NOT_FAILED, *, is_permanent: bool = False
    ) -> Decision:
        """Return the next step for a record. `previous` is the decision after the record's last failure.

        `is_permanent` skips the retries, for example for a record that can't be decoded.
        """
        if self.is_outage(error):
            return outage_decision(previous)

        is_permanent = is_permanent or self._is_permanent(error)
        if is_permanent or previous.attempts >= len(self._retry_delays_ms):
            return Decision(Action.GIVE_UP, 0, previous.attempts + 1)
        return Decision(Action.RETRY, self._retry_delays_ms[previous.attempts], previous.attempts + 1)

    def _is_permanent(self, error: Exception) -> bool:
        # HTTP clients raise the same exception class for every status. Users list that class to give up on a
        # 404, not to discard every record while the server is down.
        return isinstance(error, self._permanent) and not has_outage_status(error)


def resolve_retry_delays(delays_ms: Sequence[int] | None, *, can_skip_records: bool) -> Sequence[int]:
    """Return the retry delays for Streams or transactions, where a retry blocks the whole partition.

    No default is safe if failed records are skipped. With retries, one faulty device delays every other key.
    Without retries, a brief HTTP 500 skips a whole backlog. Only the application's author knows which risk
    applies.

    Raises:
        ValueError: Records can be skipped, but `delays_ms` is None.
    """
    if delays_ms is not None:
        return delays_ms
    if can_skip_records:
        raise ValueError(
            "retry_delays_ms is required with a dead-letter topic or an error handler, because retrying "
            "a record blocks its whole partition.\n"
            "- For pure computation, pass retry_delays_ms=[] to skip a failed record immediately.\n"
            "- If your code calls other systems, pass retry_delays_ms=[100, 1000, 10000], and list the "
            "errors that a retry can't fix in permanent_errors."
        )
    return RETRY_DELAYS_MS


def _are_error_classes(classes: Sequence[object]) -> bool:
    return all(isinstance(class_, type) and issubclass(class_, Exception) for class_ in classes)


def is_panic(error: BaseException) -> bool:
    """Return whether a Rust extension panicked.

    Each extension defines its own panic class, which isn't a subclass of `Exception`.
    """
    return type(error).__name__ == "PanicException" and not isinstance(error, Exception)


def outage_decision(previous: Decision = NOT_FAILED) -> Decision:
    """Return the decision for a failure that is known to be an outage."""
    outages = previous.outages + 1
    return previous._replace(
        action=Action.WAIT, delay_ms=OUTAGE_BACKOFF.without_jitter_ms(outages), outages=outages
    )
