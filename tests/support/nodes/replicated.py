"""Access a partition of a replicated topic with librdkafka."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property

from confluent_kafka import Consumer, KafkaError, Message, Producer
from confluent_kafka.admin import AdminClient, NewTopic, PartitionMetadata

from tests.support.nodes.ottla_node import OttlaNode

TIMEOUT_S = 60
_LARGE = 500_000


@dataclass(frozen=True)
class Replicated:
    """One partition of a topic, as clients see it."""

    bootstrap: str
    topic: str = "orders"
    index: int = 0

    def create(self, replicas: int | list[int] = 3, **config: str) -> None:
        """Create the topic with this number of replicas or on these brokers.

        `retention_ms` sets `retention.ms`.
        """
        configs = {name.replace("_", "."): value for name, value in config.items()}
        if isinstance(replicas, int):
            topic = NewTopic(self.topic, self.index + 1, replicas, config=configs)
        else:
            topic = NewTopic(
                self.topic, self.index + 1, replica_assignment=[replicas] * (self.index + 1), config=configs
            )
        self._admin.create_topics([topic])[self.topic].result(TIMEOUT_S)

    def produce(self, values: Iterable[int], **config: object) -> list[bytes]:
        """Produce values one by one with acks=all. Returns the acknowledged values."""
        producer = Producer({"bootstrap.servers": self.bootstrap, "linger.ms": 0, "acks": "all", **config})
        sent: list[bytes] = []

        def note(error: KafkaError | None, message: Message) -> None:
            assert error is None, error
            sent.append(message.value() or b"")

        for value in values:
            producer.produce(self.topic, str(value).encode(), partition=self.index, on_delivery=note)
            producer.flush(TIMEOUT_S)
        return sent

    def fill(self, size: int) -> None:
        """Produce at least `size` bytes in large records."""
        producer = Producer({"bootstrap.servers": self.bootstrap, "acks": "all"})
        for _ in range(0, size, _LARGE):
            producer.produce(self.topic, bytes(_LARGE), partition=self.index)
        assert producer.flush(TIMEOUT_S) == 0

    def consume(self, count: int, group: str = "readers") -> list[bytes]:
        """Consume the next `count` records as a member of a group and commit their offsets."""
        consumer = Consumer(
            {
                "bootstrap.servers": self.bootstrap,
                "group.id": group,
                "auto.offset.reset": "earliest",
                "enable.auto.commit": False,
            }
        )
        consumer.subscribe([self.topic])
        found = consumer.consume(count, TIMEOUT_S)
        assert not any(message.error() for message in found), [str(message.error()) for message in found]
        consumer.commit(asynchronous=False)
        consumer.close()
        return [message.value() or b"" for message in found]

    def log_of(self, node: OttlaNode) -> bytes:
        """Return the bytes of all segments on a node."""
        folder = node.directory / "data" / f"{self.topic}-{self.index}"
        return b"".join(segment.read_bytes() for segment in sorted(folder.glob("*.log")))

    @property
    def leader(self) -> int:
        return self._partition().leader

    @property
    def replicas(self) -> list[int]:
        """Broker ids of all replicas, preferred leader first."""
        return list(self._partition().replicas)

    @property
    def isr(self) -> list[int]:
        return sorted(self._partition().isrs)

    def _partition(self) -> PartitionMetadata:
        # A client that knows all brokers could select a paused one. A new client connects to the first one.
        admin = AdminClient({"bootstrap.servers": self.bootstrap})
        return admin.list_topics(self.topic, timeout=TIMEOUT_S).topics[self.topic].partitions[self.index]

    @cached_property
    def _admin(self) -> AdminClient:
        return AdminClient({"bootstrap.servers": self.bootstrap})
