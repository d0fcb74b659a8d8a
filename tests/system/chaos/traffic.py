"""Producers and a consumer whose records are checked while faults are injected."""

import shutil
import threading
from collections.abc import Callable, Sequence

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message
from confluent_kafka import TopicPartition as At

from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.invariants import Invariant, Violation
from tests.system.chaos.seen import Seen
from tests.system.chaos.writers import write_with_java, write_with_librdkafka

_END_S = 120


class Traffic:
    """Two librdkafka producers, a Java producer if Java is installed, and a consumer, in separate threads."""

    def __init__(self, bootstrap: str, partitions: Sequence[TopicPartition]) -> None:
        self.seen = Seen(DeliveryChecker(), threading.Lock())
        self._bootstrap, self._partitions = bootstrap, partitions
        self._stopping, self._ends = threading.Event(), dict[TopicPartition, int]()
        self._violations: list[Violation] = []
        writers = [write_with_librdkafka, write_with_librdkafka]
        if shutil.which("java"):
            writers.append(write_with_java)
        self._writers = [
            self._thread(write, f"writer-{number}", bootstrap, partitions, self.seen, self._stopping)
            for number, write in enumerate(writers)
        ]
        self._reader = self._thread(self._read, "reader")

    def finish(self) -> None:
        """Stop the producers, consume all records and check them.

        All nodes must be running. Raises Violation.
        """
        self._stopping.set()
        for writer in self._writers:
            writer.join()
        self._ends = self.log_ends()
        self._reader.join(_END_S)
        if self._reader.is_alive():
            raise Violation(Invariant.LIVENESS, f"the consumer does not reach the end offsets {self._ends}")
        for violation in self._violations:
            raise violation
        self.seen.box.check()

    def _thread(self, run: Callable[..., None], name: str, *arguments: object) -> threading.Thread:
        def guarded() -> None:
            try:
                run(name, *arguments)
            except Violation as violation:
                self._violations.append(violation)
            except KafkaException as error:
                self._violations.append(
                    Violation(Invariant.NO_UNEXPECTED_ERRORS, f"{name} can't continue: {error}")
                )

        thread = threading.Thread(target=guarded, name=name, daemon=True)
        thread.start()
        return thread

    def _read(self, name: str) -> None:
        consumer = self._consumer()
        consumer.assign([At(each.topic, each.partition, OFFSET_BEGINNING) for each in self._partitions])
        while not self._has_reached_end(name):
            message = consumer.poll(0.2)
            if message is None:
                continue
            error = message.error()
            if error is None:
                self._consume(name, message)
            elif error.code() == KafkaError._AUTO_OFFSET_RESET:
                raise Violation(Invariant.CONSISTENT_READS, f"the consumer lost its position: {error}")
        consumer.close()

    def _consume(self, name: str, message: Message) -> None:
        topic, partition, offset = message.topic(), message.partition(), message.offset()
        assert topic is not None
        assert partition is not None
        assert offset is not None
        self.seen.consume(name, TopicPartition(topic, partition), offset, message.value() or b"")

    def _has_reached_end(self, name: str) -> bool:
        return bool(self._ends) and all(
            self.seen.box.positions.get((name, partition), 0) >= end for partition, end in self._ends.items()
        )

    def log_ends(self) -> dict[TopicPartition, int]:
        """Return the high watermark of each partition."""
        consumer = self._consumer()
        try:
            return {
                each: consumer.get_watermark_offsets(At(each.topic, each.partition), timeout=_END_S)[1]
                for each in self._partitions
            }
        finally:
            consumer.close()

    def _consumer(self) -> Consumer:
        return Consumer(
            {
                "bootstrap.servers": self._bootstrap,
                "group.id": "chaos",
                "enable.auto.commit": False,
                "auto.offset.reset": "error",
                "reconnect.backoff.max.ms": 200,
                "log_level": 0,
            }
        )
