"""The exception raised when a log rejects records."""

from collections.abc import Sequence

from ottla.protocol.errors import ErrorCode


class AppendRefused(Exception):
    """The log rejected an append. Nothing was written, and `error` is returned to the client.

    `record_errors` holds (record index, message) pairs (KIP-467). As in Kafka, the response only includes
    `message` if there are record errors. However, a rejection for lack of disk space always includes the
    message. Kafka doesn't have that kind of rejection.
    """

    def __init__(self, error: ErrorCode, message: str, record_errors: Sequence[tuple[int, str]] = ()) -> None:
        super().__init__(message)
        self.error = error
        self.message = message
        self.record_errors = record_errors

    @property
    def client_message(self) -> str | None:
        """The error message to send to the client, if any."""
        return self.message if self.record_errors or self.error is ErrorCode.KAFKA_STORAGE_ERROR else None
