"""Share one checker between the threads of all clients."""

import threading
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker, Sent


class Seen(NamedTuple):
    """A checker for sent, acknowledged and consumed records, protected by a lock."""

    box: DeliveryChecker
    lock: threading.Lock

    def send(self, name: str, partition: TopicPartition, number: int) -> bytes:
        """Register a record before it is sent, and return its value."""
        value = f"{name} {partition} {number}".encode()
        with self.lock:
            self.box.send(value, Sent(partition, name, number))
        return value

    def acknowledge(self, value: bytes, offset: int | None) -> None:
        with self.lock:
            self.box.acknowledge(value, -1 if offset is None else offset)

    def consume(self, name: str, partition: TopicPartition, offset: int, value: bytes) -> None:
        with self.lock:
            self.box.consume(name, partition, offset, value)
