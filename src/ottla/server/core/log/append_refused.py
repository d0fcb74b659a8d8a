"""The error for records that a log refuses."""

from collections.abc import Sequence

from ottla.protocol.errors import ErrorCode


class AppendRefused(Exception):
    """The log refuses to append. Nothing was written, and the client gets `error`.

    `record_errors` are pairs of record index and message (KIP-467). As in Kafka, the response contains
    `message` only if there are record errors. It also explains a refusal for lack of disk space, which Kafka
    does not have.
    """

    def __init__(self, error: ErrorCode, message: str, record_errors: Sequence[tuple[int, str]] = ()) -> None:
        super().__init__(message)
        self.error = error
        self.message = message
        self.record_errors = record_errors

    @property
    def client_message(self) -> str | None:
        """The message for the response, or None."""
        return self.message if self.record_errors or self.error is ErrorCode.KAFKA_STORAGE_ERROR else None
