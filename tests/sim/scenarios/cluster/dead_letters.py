"""The simulated share group's dead-letter queue."""

from typing import Any, Final

from ottla.client.consumer import Consumer
from ottla.protocol.ids import TopicPartition
from tests.sim.scenarios.cluster.polling import end_offset, next_record

DEAD_LETTERS: Final = tuple(TopicPartition("dlq.orders", index) for index in range(2))
GROUP_CONFIGS: Final = {
    "errors.deadletterqueue.topic.name": DEAD_LETTERS[0].topic,
    "errors.deadletterqueue.copy.record.enable": "true",
}
"""The configuration of the group."""

Place = tuple[TopicPartition, int]
"""Partition and offset of a record."""


async def read_dead_letters(settings: dict[str, Any]) -> dict[Place, bytes | None]:
    """Return the values of all copied records, by the partition and offset of the original record."""
    consumer = Consumer((), allow_auto_create_topics=False, **settings)
    found: dict[Place, bytes | None] = {}
    async with consumer:
        consumer.assign(DEAD_LETTERS)
        ends = {
            topic_partition: await end_offset(consumer, topic_partition) for topic_partition in DEAD_LETTERS
        }
        while any((consumer.position(topic_partition) or 0) < end for topic_partition, end in ends.items()):
            record = await next_record(consumer)
            if record is not None:
                topic, partition, offset = [(value or b"").decode() for _, value in record.headers[:3]]
                found[TopicPartition(topic, int(partition)), int(offset)] = record.value
    return found
