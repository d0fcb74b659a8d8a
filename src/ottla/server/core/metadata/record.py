"""Versioned metadata records, and the error raised when one can't be replayed."""

from typing import NamedTuple

from ottla.protocol.wire.message import Message


class MetadataRecord(NamedTuple):
    """A record message, paired with the version to encode it with."""

    message: Message
    version: int


class ReplayError(Exception):
    """Raised when a committed record can't be applied to the metadata. The node must stop.

    The message deliberately doesn't include the whole record, because some fields are secret.
    """

    def __init__(self, record: Message, rule: str) -> None:
        super().__init__(f"Unable to replay {type(record).__name__}: {rule}")
        self.record = record
        self.rule = rule
