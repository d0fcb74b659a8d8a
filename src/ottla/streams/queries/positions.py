"""Position bounds: a query can wait until its table has processed a record (KIP-796)."""

from typing import Final

from ottla.client.producing.deliveries import RecordMetadata
from ottla.model.ids import TopicPartition
from ottla.streams.task import Task
from ottla.streams.topology import Topology

CHECK_INTERVAL_S: Final = 0.005
"""How often a waiting query checks the offsets. Polling saves tasks the work of notifying queries."""


def check_bound(topology: Topology, store: str, record: object) -> None:
    """Raise TypeError or ValueError if the offsets of a table can't show that it has processed `record`."""
    if not isinstance(record, RecordMetadata):
        raise TypeError(f"{record!r} is not a RecordMetadata. Pass the result of `await producer.send(…)`.")
    if record.partition < 0 or record.offset < 0:
        raise ValueError(f"{record} has no position to wait for.")
    steps = [node.name for node in topology.nodes.values() if store in node.stores]
    topics = {topology.topic(topic) for step in steps for topic in topology.inputs(step)}
    if record.topic not in topics:
        raise ValueError(
            f"{store} reads {', '.join(sorted(topics))}. A query can't wait for a record of {record.topic}."
        )


def has_processed(task: Task, record: RecordMetadata) -> bool:
    return task.offsets.get(TopicPartition(record.topic, record.partition), 0) > record.offset
