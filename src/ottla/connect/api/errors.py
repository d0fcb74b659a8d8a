"""Exceptions for plugins to raise. The exception's class determines how the task recovers."""

from collections.abc import Iterator
from contextlib import contextmanager

from ottla.client.serdes.invalid_data import describe_error
from ottla.config.config_exception import ConfigException
from ottla.net.tls.settings import TlsError
from ottla.protocol.errors import KafkaError


class ConnectError(Exception):
    """An error that fails the task. The worker restarts the task after a back-off.

    If a sink with a dead-letter topic raises this error in `write` or `flush`, the record is retried instead.

    The message appears in the log and in the task's status. It should state the problem and the remedy, and
    must not contain record content. For other exceptions, only the class and the source line are shown.

    Java: `ConnectException`.

    Example:
        ```python
        raise ConnectError("The table results does not exist. Create it.")
        ```
    """


class DataError(ConnectError):
    """A record is invalid. With `errors.tolerance=all`, it is skipped or becomes a dead letter.

    Java: `DataException`.

    Example:
        ```python
        if "bpm" not in record.value:
            raise DataError("The field bpm is missing.")
        ```
    """


class RetriableDataError(DataError):
    """A record failed, but may succeed later. After `errors.retry.timeout`, it is treated as invalid.

    Example:
        ```python
        if response.status == 409:
            raise RetriableDataError("The patient is not admitted yet.")
        ```
    """


class RejectedByReceiver(DataError):
    """The receiver rejected a record.

    The receiver's response is kept in the dead letter, but is never shown in a status.

    Example:
        ```python
        if response.status == 422:
            raise RejectedByReceiver("The lab system returned 422.", code="422", response=response.body)
        ```
    """

    def __init__(self, message: str, *, code: str, response: bytes, attempts: int = 1) -> None:
        """Create the error. If the sink retried, `attempts` is how often the record was rejected."""
        super().__init__(message)
        self.code = code
        self.response = response
        self.attempts = attempts


class PartlyRejected(RejectedByReceiver):
    """The receiver applied only a part of a record, and another attempt would duplicate that part.

    Unless the error is tolerated, the record waits without being retried. The task doesn't fail, because each
    restart would send the record again.
    """


class WriteRefused(ConnectError):
    """The target denied a write, as with HTTP 403. Either the settings or the record may be at fault.

    The record is never skipped automatically. If there is a dead-letter topic, the record waits. Otherwise,
    the task fails.
    """


class SchemaRefused(ConnectError):
    """The registry rejected a record's schema as incompatible with an earlier version."""


class Retry(ConnectError):
    """The external system is unavailable or busy. The call is retried, and no dead letter is written.

    Java: `RetriableException`.

    Example:
        ```python
        if response.status == 503:
            raise Retry("The lab system is unavailable.")
        ```
    """


class RetryAfterRefusal(Retry):
    """The receiver temporarily rejected a record.

    If the record is later skipped, its dead letter includes the receiver's response.
    """

    def __init__(self, message: str, refusal: RejectedByReceiver) -> None:
        super().__init__(message)
        self.refusal = refusal


class RetryInOrder(Retry):
    """An outage during which the failed record blocks its whole partition, rather than just its key."""


class TaskStopped(ConnectError):
    """The task is stopping and accepts no more records. Do not acknowledge the record to its sender.

    Example:
        ```python
        with suppress(TaskStopped):
            await self.task.send(record)
            await message.acknowledge()
        ```
    """

    def __init__(self) -> None:
        super().__init__("The task is stopping.")


@contextmanager
def as_connect_error() -> Iterator[None]:
    """Convert unexpected errors to ConnectError, so that they fail the connector but not the worker."""
    try:
        yield
    except (ConnectError, KafkaError, AssertionError):
        raise
    except Exception as error:
        raise ConnectError(explain(error)) from error


def explain(error: BaseException) -> str:
    """Return an error message that is safe for logs and statuses."""
    if isinstance(error, ConnectError | ConfigException | KafkaError | TlsError):
        return str(error)
    if isinstance(error, OSError) and error.strerror:
        return error.strerror if error.filename is None else f"{error.strerror}: {error.filename}"
    if isinstance(error, ModuleNotFoundError):
        return f"The Python package {error.name} is missing. Install it where the worker runs."
    return describe_error(error)
