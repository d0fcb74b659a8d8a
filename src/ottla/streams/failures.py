"""Records that fail, and the handlers that decide whether the application continues (KIP-1033)."""

from collections.abc import Callable
from typing import Literal, NamedTuple

from ottla.client.topic import UndecodableRecord
from ottla.link.consumer.record import RawRecord


class WrongResult(TypeError):
    """The result of a step can't be written: it is too large, or does not have the type of its topic."""


class BufferFull(Exception):
    """`suppress` holds back more than `max_records`. This ends the application, also with a handler."""


class Failure(NamedTuple):
    """An input record, with key and value as bytes, and the error that it has caused."""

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
