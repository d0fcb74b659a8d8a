"""Positions, which record how far a table has processed its input (KIP-796).

A query can wait until the table has reached a given position.
"""

from collections.abc import Iterable, Sequence

from ottla.client.producing.deliveries import RecordMetadata
from ottla.streams.topology.graph import Topology

Position = list[RecordMetadata]
"""The last record that a table has processed in each partition.

Partitions in which no record has been processed are omitted.
"""
Bound = RecordMetadata | Sequence[RecordMetadata] | None
"""The records that a table must have processed before it answers a query."""


def input_topics(topology: Topology, store: str) -> set[str]:
    """Return the topics whose records reach a store without being repartitioned."""
    steps = [node.name for node in topology.nodes.values() if store in node.stores]
    return {topology.topic(topic) for step in steps for topic in topology.inputs(step)}


def bound_records(topology: Topology, store: str, bound: Bound) -> Position:
    """Normalize a position bound to a list of records.

    Raises TypeError or ValueError if the bound includes a record that the table can't wait for.
    """
    if bound is None:
        return []

    is_single = isinstance(bound, RecordMetadata | str) or not isinstance(bound, Sequence)
    records: Iterable[object] = [bound] if is_single else bound
    return [_check_record(record, store, input_topics(topology, store)) for record in records]


def _check_record(record: object, store: str, topics: set[str]) -> RecordMetadata:
    if not isinstance(record, RecordMetadata):
        raise TypeError(f"{record!r} is not a RecordMetadata. Pass the result of `await producer.send(…)`.")
    if record.partition < 0 or record.offset < 0:
        raise ValueError(f"{record} has no position to wait for.")
    if record.topic not in topics:
        raise ValueError(
            f"{store} reads {', '.join(sorted(topics))}. A query can't wait for a record from {record.topic}."
        )
    return record


def format_position(position: Iterable[RecordMetadata]) -> str:
    """Format a position as a string, such as `beats:0:17,beats:1:4`."""
    return ",".join(f"{topic}:{partition}:{offset}" for topic, partition, offset in position)


def parse_position(text: str) -> Position:
    """Parse a string produced by `format_position`. Raises ValueError if it is malformed."""
    records = [entry.split(":") for entry in text.split(",") if entry]
    try:
        return [RecordMetadata(topic, int(partition), int(offset)) for topic, partition, offset in records]
    except ValueError:
        raise ValueError(f"after={text} is not in the format topic:partition:offset.") from None
