"""Random application and admin requests to one broker. The same seed produces the same requests."""

import time
from collections.abc import Callable
from random import Random
from uuid import UUID

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from tests.support.waiting import wait_until
from tests.system.interchange.random_directories.broker import (
    BROKER,
    CLIENT_METRICS,
    EARLIEST,
    GROUP,
    LATEST,
    TOPIC,
    Broker,
)
from tests.system.interchange.random_directories.groups import join

_TOPICS_MAX = 14
_ACTIONS = 150
_TIMEOUT_S = 30
_KEYS = [f"key-{index}" for index in range(12)]
_HOUR_MS = 3_600_000
_BATCH_BYTES = 2000
"""No batch is larger than a segment."""
_TOPIC_CONFIGS = {
    "cleanup.policy": ("delete", "compact", "compact", "compact,delete"),
    "internal.segment.bytes": ("4000", "10000", "50000"),
    "segment.ms": ("100", "60000", "604800000"),
    "segment.index.bytes": ("20000", "100000"),
    "index.interval.bytes": ("0", "100", "4096"),
    "min.cleanable.dirty.ratio": ("0.0", "0.0", "0.5"),
    "delete.retention.ms": ("0", "0", "300", "86400000"),
    "max.compaction.lag.ms": ("100", "9223372036854775807"),
    "retention.ms": ("300", "7200000", "604800000", "-1"),
    "retention.bytes": ("5000", "-1", "-1"),
    "file.delete.delay.ms": ("0", "100", "60000"),
    "message.timestamp.type": ("CreateTime", "CreateTime", "CreateTime", "LogAppendTime"),
    "compression.type": ("producer", "producer", "gzip", "snappy", "lz4", "zstd", "uncompressed"),
}
_OTHER_CONFIGS = (
    (TOPIC, "__consumer_offsets", "internal.segment.bytes", ("2000", "10000")),
    (TOPIC, "__consumer_offsets", "min.cleanable.dirty.ratio", ("0.0", None)),
    (TOPIC, "__consumer_offsets", "delete.retention.ms", ("0", None)),
    (TOPIC, "__transaction_state", "internal.segment.bytes", ("2000", "10000")),
    (TOPIC, "__transaction_state", "min.cleanable.dirty.ratio", ("0.0", None)),
    (BROKER, "", "log.retention.ms", ("7200000", "604800000", None)),
    (BROKER, "1", "max.connections", ("2000", "3000", None)),
    (GROUP, "share-1", "share.auto.offset.reset", ("earliest", "latest", None)),
    (GROUP, "consumer-1", "consumer.session.timeout.ms", ("50000", None)),
    (CLIENT_METRICS, "subscription", "interval.ms", ("60000", None)),
)
_CODECS = ("none", "none", "gzip", "snappy", "lz4", "zstd")
_AGES_MS = (0, 0, 0, 500, _HOUR_MS, 24 * _HOUR_MS, 30 * 24 * _HOUR_MS)


class Script:
    """Random actions of several clients of one broker."""

    def __init__(self, port: int, seed: int) -> None:
        self._client: dict[str, str | int | float | bool] = {
            "bootstrap.servers": f"127.0.0.1:{port}",
            "log_level": 2,
        }
        self._random = Random(seed)
        self._broker = Broker(port)
        self._admin = AdminClient(self._client)
        self._partitions: dict[str, int] = {}
        self._policies: dict[str, str] = {}
        self._producers: dict[tuple[str, bool], Producer] = {}
        self._transactions: dict[str, Producer] = {}
        self._actions: dict[Callable[[], None], int] = {
            self._write: 50,
            self._create_topic: 4,
            self._delete_topic: 1,
            self._add_partitions: 1,
            self._alter_topic: 12,
            self._alter_another: 5,
            self._erase_keys: 10,
            self._join_classic_group: 2,
            self._join_group: 6,
            self._delete_records: 5,
            self._commit_offsets: 5,
            self._delete_group: 1,
            self._pause: 10,
            self._transact: 15,
        }

    def run(self) -> None:
        """Run all actions. The last writes are still in progress when this returns."""
        for _ in range(5):
            self._create_topic()
        self._commit_offsets()
        for action in self._random.choices([*self._actions], [*self._actions.values()], k=_ACTIONS):
            action()
        if self._transactions:
            # Otherwise each recovery would write its own markers, with different timestamps.
            wait_until(
                self._broker.has_ended_transactions, "the end of all transactions", timeout_s=_TIMEOUT_S
            )
        for _ in range(10):
            self._write()

    def end(self) -> None:
        """Finish all writes and close all clients. Open transactions stay open."""
        self._finish_writes()
        self._producers.clear()
        self._transactions.clear()
        self._broker.close()

    def _finish_writes(self) -> None:
        for producer in self._producers.values():
            assert producer.flush(_TIMEOUT_S) == 0, "records are not acknowledged"

    def _create_topic(self) -> None:
        name = self._random.choice([f"topic-{index}" for index in range(_TOPICS_MAX)])
        if name in self._partitions:
            return
        # A deleted name gets all configurations: Apache Kafka may take missing ones from the old topic.
        config = {key: self._random.choice(values) for key, values in _TOPIC_CONFIGS.items()}
        if name not in self._policies:
            kept = self._random.sample([*config], self._random.randint(3, len(config)))
            config = {key: config[key] for key in kept}
        self._partitions[name] = self._random.randint(1, 3)
        self._policies[name] = config.get("cleanup.policy", "delete")
        topic = NewTopic(name, self._partitions[name], 1, config=config)
        self._admin.create_topics([topic])[name].result(_TIMEOUT_S)
        self._update_producers(name)

    def _delete_topic(self) -> None:
        if len(self._partitions) > 3:
            name = self._topic()
            self._finish_writes()
            del self._partitions[name]
            self._admin.delete_topics([name])[name].result(_TIMEOUT_S)

    def _add_partitions(self) -> None:
        name = self._topic()
        self._partitions[name] += 1
        self._admin.create_partitions([NewPartitions(name, self._partitions[name])])[name].result(_TIMEOUT_S)
        self._update_producers(name)

    def _alter_topic(self) -> None:
        name, key = self._topic(), self._random.choice(["cleanup.policy", *_TOPIC_CONFIGS])
        value = self._random.choice([*_TOPIC_CONFIGS[key], None])
        if key == "cleanup.policy":
            self._finish_writes()
            self._policies[name] = value or "delete"
        self._broker.alter(TOPIC, name, key, value)

    def _alter_another(self) -> None:
        """Alter a configuration of a broker, a group, client metrics or one of Kafka's own topics."""
        type_, name, key, values = self._random.choice(_OTHER_CONFIGS)
        if not name.startswith("__") or name in self._admin.list_topics(timeout=_TIMEOUT_S).topics:
            self._broker.alter(type_, name, key, self._random.choice(values))

    def _delete_records(self) -> None:
        name, partition = self._partition()
        if "delete" not in self._policies[name]:
            return
        self._finish_writes()
        (_, start, *_), (_, end, *_) = (
            self._broker.offsets({(name, partition): at})[name, partition] for at in (EARLIEST, LATEST)
        )
        before = start + int((end - start) * self._random.random())
        wait_until(
            lambda: self._broker.delete_records(name, partition, before),
            "the deletion of records",
            equals=0,
            timeout_s=_TIMEOUT_S,
        )

    def _write(self) -> None:
        """Write some records to one partition."""
        self._produce(self._producer())

    def _erase_keys(self) -> None:
        """Write a tombstone for each key, so that compaction can remove all earlier records."""
        producer, (name, partition) = self._producer(), self._partition()
        for key in _KEYS:
            producer.produce(name, partition=partition, key=key, value=None)

    def _producer(self) -> Producer:
        codec, idempotent = self._random.choice(_CODECS), self._random.random() < 0.5
        if (codec, idempotent) not in self._producers:
            self._producers[codec, idempotent] = Producer(
                {
                    **self._client,
                    "batch.size": _BATCH_BYTES,
                    "compression.type": codec,
                    "enable.idempotence": idempotent,
                    "linger.ms": self._random.choice((0, 1, 20)),
                    "batch.num.messages": self._random.choice((1, 10, 1000)),
                }
            )
        return self._producers[codec, idempotent]

    def _produce(self, producer: Producer) -> None:
        """Write some records with few different keys to one partition."""
        name, partition = self._partition()
        size = self._random.choice((0, 10, 100, 1000))
        at_ms = int(time.time() * 1000) - self._random.choice(_AGES_MS)
        disorder_ms = self._random.choice((0, 0, 1000, _HOUR_MS))
        for number in range(self._random.choice((1, 1, 5, 20, 100))):
            has_key = "compact" in self._policies[name] or self._random.random() < 0.9
            producer.produce(
                name,
                partition=partition,
                key=self._random.choice(_KEYS) if has_key else None,
                value=None if self._random.random() < 0.3 else self._random.randbytes(size // 2).hex(),
                headers=[("number", str(number)), ("none", None)] if self._random.random() < 0.1 else None,
                timestamp=at_ms + number - int(disorder_ms * self._random.random()),
            )
        producer.poll(0)

    def _transact(self) -> None:
        """Commit or abort a transaction, or leave it open: the next producer of the same id aborts it."""
        name = f"transactional-{self._random.randrange(4)}"
        producer = self._transactions.get(name)
        if producer is None or self._random.random() < 0.1:
            self._transactions[name] = producer = Producer(
                {
                    **self._client,
                    "batch.size": _BATCH_BYTES,
                    "transactional.id": name,
                    "transaction.timeout.ms": 900_000,
                }
            )
            producer.init_transactions(_TIMEOUT_S)
        producer.begin_transaction()
        for _ in range(self._random.randint(1, 4)):
            self._produce(producer)
        if self._random.random() < 0.3:
            group = f"group-{self._random.randrange(8)}"
            consumer = Consumer({**self._client, "group.id": group})
            offsets = [TopicPartition(*self._partition(), self._random.randrange(100))]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), _TIMEOUT_S)
            consumer.close()
        producer.flush(_TIMEOUT_S)
        fate = self._random.random()
        if fate < 0.5:
            producer.commit_transaction(_TIMEOUT_S)
        elif fate < 0.9:
            producer.abort_transaction(_TIMEOUT_S)
        else:
            del self._transactions[name]

    def _commit_offsets(self) -> None:
        consumer = Consumer({**self._client, "group.id": f"group-{self._random.randrange(8)}"})
        note = self._random.choice(("", "a note"))
        partitions = {self._partition() for _ in range(self._random.randint(1, 5))}
        offsets = [
            TopicPartition(*each, self._random.randrange(100), metadata=note) for each in sorted(partitions)
        ]
        consumer.commit(offsets=offsets, asynchronous=False)
        consumer.close()

    def _join_classic_group(self) -> None:
        """Join as a static member, commit, and stop. The group keeps the member."""
        number, topic = self._random.randrange(3), self._topic()
        member = {
            "group.id": f"classic-{number}",
            "group.instance.id": "member",
            "session.timeout.ms": 300_000,
            "max.poll.interval.ms": 300_000,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
        consumer = Consumer({**self._client, **member})
        consumer.subscribe([topic])
        wait_until(lambda: consumer.poll(0.1) or consumer.assignment(), "an assignment", timeout_s=_TIMEOUT_S)
        consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
        consumer.close()

    def _join_group(self) -> None:
        kind, number = self._random.choice(("consumer", "share", "streams")), self._random.randrange(3)
        member = str(UUID(int=self._random.getrandbits(128), version=4))
        # All members of a streams group read the same topics, even topics that do not exist.
        topic = "topic-0" if kind == "streams" else self._topic()
        leaves = self._random.random() < 0.5
        join(kind, self._broker, f"{kind}-{number}", member, topic, leaves=leaves)

    def _delete_group(self) -> None:
        listed = self._admin.list_consumer_groups().result(_TIMEOUT_S).valid
        if listed:
            name = self._random.choice(sorted(each.group_id for each in listed))
            self._admin.delete_consumer_groups([name])[name].exception(
                _TIMEOUT_S
            )  # fails if the group has members

    def _pause(self) -> None:
        """Give retention and compaction time."""
        time.sleep(self._random.choice((0.02, 0.1, 0.2)))

    def _update_producers(self, topic: str) -> None:
        """Wait until all producers know the new partitions. They refuse unknown ones."""
        for producer in (*self._producers.values(), *self._transactions.values()):
            while len(producer.list_topics(topic).topics[topic].partitions) < self._partitions[topic]:
                time.sleep(0.01)

    def _topic(self) -> str:
        return self._random.choice(sorted(self._partitions))

    def _partition(self) -> tuple[str, int]:
        name = self._topic()
        return name, self._random.randrange(self._partitions[name])
