"""What a task returns to its caller: records to write, changes of stores, and asynchronous calls."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header


class Output(NamedTuple):
    """A record to write. It is an `EncodedRecord` with named fields."""

    topic: str
    partition_hash: int | None
    """Replaces the hash of the key: the partition is this number modulo the number of partitions."""
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: Sequence[Header] = ()


Change = tuple[TopicPartition, bytes, bytes | None, int]
"""A change of a store: its changelog, and key, value and timestamp of the record to write there."""


class Call(NamedTuple):
    """A call of an asynchronous step."""

    key: Any
    function: Callable[[], Awaitable[Any]]
    finish: Callable[[Any], None]
    """Continues with the result."""
    record: RawRecord
    """The record that caused the call."""
