"""A continuous producer that checks its records at the end."""

from collections.abc import Mapping
from types import TracebackType

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

from tests.support.nodes.replicated import TIMEOUT_S, Replicated
from tests.support.repeated import Repeated

_PAUSE_S = 0.001


class Traffic(Repeated):
    """Produces numbers with an idempotent producer while the `with` block runs."""

    def __init__(self, to: Replicated, config: Mapping[str, int] | None = None) -> None:
        super().__init__(self._produce, _PAUSE_S)
        self._to = to
        self._producer = Producer(
            {
                "bootstrap.servers": to.bootstrap,
                "enable.idempotence": True,
                "linger.ms": 1,
                "message.timeout.ms": 300_000,
                **(config or {}),
            }
        )
        self.sent = 0
        self.acknowledged: set[int] = set()
        self.failed: dict[int, str] = {}

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        super().__exit__(kind, error, trace)
        self._producer.flush(TIMEOUT_S)

    def check(self) -> None:
        """Check that no acknowledged record is lost, none is duplicated, and all are in order."""
        found = self._read()
        assert found == sorted(set(found)), "duplicated or out of order"
        assert self.acknowledged <= set(found), f"lost: {sorted(self.acknowledged - set(found))[:10]}"
        assert not self.failed, self.failed

    def _produce(self) -> None:
        self._producer.produce(
            self._to.topic, str(self.sent).encode(), partition=self._to.index, on_delivery=self._note
        )
        self.sent += 1
        self._producer.poll(0)

    def _note(self, error: KafkaError | None, message: Message) -> None:
        number = int(message.value() or b"")
        if error is None:
            self.acknowledged.add(number)
        else:
            self.failed[number] = str(error)

    def _read(self) -> list[int]:
        consumer = Consumer({"bootstrap.servers": self._to.bootstrap, "group.id": "nobody"})
        partition = TopicPartition(self._to.topic, self._to.index, 0)
        _, end = consumer.get_watermark_offsets(partition, TIMEOUT_S)
        consumer.assign([partition])
        found: list[int] = []
        while consumer.position([partition])[0].offset < end:
            for message in consumer.consume(10_000, 1):
                assert message.error() is None, message.error()
                found.append(int(message.value() or b""))
        consumer.close()
        return found
