"""The results that a task returns to its caller: output records and store changes."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header


class Output(NamedTuple):
    """An output record. This is an `EncodedRecord` with named fields."""

    topic: str
    partition_hash: int | None
    """If set, this number replaces the key's hash: the partition is the number modulo the partition count."""
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: Sequence[Header] = ()


ChangelogEntry = tuple[TopicPartition, bytes, bytes | None, int]
"""A store change, as a tuple of (changelog partition, key, value, timestamp)."""
