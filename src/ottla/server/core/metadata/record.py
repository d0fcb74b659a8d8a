"""Versioned metadata records, and the error of an invalid one."""

from typing import NamedTuple

from ottla.protocol.wire.message import Message


class MetadataRecord(NamedTuple):
    """A generated record and the version to encode it with."""

    message: Message
    version: int


class ReplayError(Exception):
    """A committed record cannot be applied to the metadata. The node must stop.

    The message does not contain all fields of the record, because some are secrets.
    """

    def __init__(self, record: Message, rule: str) -> None:
        super().__init__(f"Unable to replay {type(record).__name__}: {rule}")
        self.record = record
        self.rule = rule
