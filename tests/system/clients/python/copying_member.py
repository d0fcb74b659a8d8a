"""Copy records to another topic with librdkafka, exactly once, as a group member until it is killed."""

import faulthandler
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

_TIMEOUT_S = 15


def copy(bootstrap: str, source: str, target: str, transactional_id: str) -> None:
    """Copy records in transactions. Raises KafkaException if the member must be restarted."""
    client = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500}
    consumer = Consumer(
        {
            **client,
            "group.id": target,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "session.timeout.ms": 6_000,
            "heartbeat.interval.ms": 500,
        }
    )
    producer = Producer(
        {**client, "transactional.id": transactional_id, "transaction.timeout.ms": 10_000, "linger.ms": 5}
    )
    producer.init_transactions(_TIMEOUT_S)
    revoked: list[TopicPartition] = []
    consumer.subscribe([source], on_revoke=lambda _, partitions: revoked.extend(partitions))
    while True:
        # librdkafka may wait forever for a group coordinator that has died (confluentinc/librdkafka#5511).
        faulthandler.dump_traceback_later(_TIMEOUT_S, exit=True)
        messages = consumer.consume(1000, 0.2)
        if revoked:  # some of these records may now belong to another member
            revoked.clear()
            for partition in consumer.committed(consumer.assignment(), _TIMEOUT_S):
                consumer.seek(TopicPartition(source, partition.partition, max(0, partition.offset)))
        elif records := [message for message in messages if not _is_error(message)]:
            _copy(records, consumer, producer, target)


def _copy(records: list[Message], consumer: Consumer, producer: Producer, target: str) -> None:
    """Copy records and commit their offsets in one transaction, or neither."""
    producer.begin_transaction()
    ends: dict[tuple[str, int], int] = {}
    for record in records:
        producer.produce(target, record.value(), record.key())
        ends[str(record.topic()), int(record.partition() or 0)] = int(record.offset() or 0) + 1
    offsets = [TopicPartition(topic, partition, end) for (topic, partition), end in ends.items()]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), _TIMEOUT_S)
    producer.commit_transaction(_TIMEOUT_S)


def _is_error(message: Message) -> bool:
    """Return whether this is an error. Raises KafkaException if the member can't continue."""
    error: KafkaError | None = message.error()
    if error is not None and error.fatal():
        raise KafkaException(error)
    return error is not None


if __name__ == "__main__":
    copy(*sys.argv[1:5])
