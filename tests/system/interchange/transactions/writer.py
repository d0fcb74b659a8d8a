"""A producer that commits and aborts transactions while brokers fail, and checks the committed records."""

from collections import Counter
from collections.abc import Callable
from contextlib import suppress

from confluent_kafka import KafkaException

from ottla.client.connecting.attempt import CallTimedOut
from ottla.protocol.errors import ApiError
from tests.support.repeated import Repeated
from tests.system.interchange.transactions.producers import LibrdkafkaProducer, Transactional

PARTITIONS = 3
_FAILURES = KafkaException, ApiError, CallTimedOut


class Writer(Repeated):
    """Writes its name and the number of the transaction to each partition of `orders`, repeatedly.

    The number is also the offset that its group commits, except with librdkafka, which may wait forever for a
    group coordinator that has died (confluentinc/librdkafka#5511).
    """

    def __init__(self, name: str, client: Callable[[], Transactional]) -> None:
        super().__init__(self._write, pause_s=0.01)
        self.name, self._client = name, client
        self._producer: Transactional | None = None
        self._number = 0
        self.committed: list[int] = []
        self.aborted: set[int] = set()
        """Transactions that are in neither list have failed. They may be committed or not."""

    def _write(self) -> None:
        self._number += 1
        try:
            self._producer = self._producer or self._client()
            self._transact(self._producer, commit=self._number % 3 != 0)
        except _FAILURES:
            self.close()

    def close(self) -> None:
        """Close the producer. The next transaction needs a new one."""
        producer, self._producer = self._producer, None
        if producer is not None:
            with suppress(*_FAILURES):
                producer.close()

    def _transact(self, producer: Transactional, *, commit: bool) -> None:
        producer.begin()
        for partition in range(PARTITIONS):
            producer.write("orders", f"{self.name} {self._number}", partition)
        if not isinstance(producer, LibrdkafkaProducer):
            producer.commit_offset(self.name, "orders", self._number)
        producer.end(commit=commit)
        if commit:
            self.committed.append(self._number)
        else:
            self.aborted.add(self._number)

    def check(self, read: Counter[str], committed_offset: int | None) -> None:
        """Check the number of times that each record was read, and the group's offset if it has one."""
        counts = {number: read[f"{self.name} {number}"] for number in range(1, self._number + 1)}
        assert {counts[number] for number in self.committed} == {PARTITIONS}, "a committed record is missing"
        assert not any(counts[number] for number in self.aborted), "an aborted record is read"
        assert set(counts.values()) <= {0, PARTITIONS}, "a transaction is only partly visible"
        last = max(number for number, count in counts.items() if count)
        assert committed_offset in (last, None), f"the offset is {committed_offset} instead of {last}"
