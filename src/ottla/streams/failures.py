"""Records that fail, and the handlers that decide whether the application continues (KIP-1033)."""

from collections.abc import Callable
from typing import Literal, NamedTuple

from ottla.client.topic import UndecodableRecord
from ottla.link.consumer.record import RawRecord


class WrongResult(TypeError):
    """A result can't be written: it does not have the type of its topic, or violates the topic's limits."""


class BufferFull(Exception):
    """`suppress` holds back more than `max_records` or `max_bytes`. No handler can skip this."""


class Failure(NamedTuple):
    """An input record, with key and value as bytes, and the error that it has caused.

    If a timer or a held-back result has failed, the record has the offset -1, and its topic is the name of
    the step. Key and value are those of the held-back result, or None for a timer.
    """

    record: RawRecord
    error: Exception

    @property
    def kind(self) -> Literal["deserialization", "processing", "production"]:
        """What has failed: decoding the record, a step, or writing a result."""
        if isinstance(self.error, UndecodableRecord):
            return "deserialization"
        return "production" if isinstance(self.error, WrongResult) else "processing"


ErrorHandler = Callable[[Failure], Literal["continue", "fail"]]
"""Decides whether the application skips the record, or ends with the error."""


def log_and_continue(failure: Failure) -> Literal["continue"]:
    """Skip each record that fails. The application logs it, or writes it to the dead-letter topic."""
    return "continue"
