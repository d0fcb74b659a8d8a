"""What a task returns to its caller: records to write, and changes of stores."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header


class Output(NamedTuple):
    """A record to write. It is an `EncodedRecord` with named fields."""

    topic: str
    partition_hash: int | None
    """If set, this number replaces the key's hash: the partition is the number modulo the partition count."""
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: Sequence[Header] = ()


ChangelogEntry = tuple[TopicPartition, bytes, bytes | None, int]
"""A change of a store: its changelog, and key, value and timestamp of the record to write there."""
