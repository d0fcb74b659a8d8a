"""A well-behaved client that measures how long its requests wait, in terms of the node's CPU time.

CPU time hardly depends on other processes. Only time in which the response has certainly not arrived counts,
so a busy machine can make a wait look shorter, but not longer. The bystander sends only requests that one
node can answer alone.
"""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import cycle
from typing import Any, Final, NamedTuple

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.system.differential.batches import batch
from tests.system.differential.recorder import Connection, ConnectionClosed
from tests.system.fuzz.listeners import BEFORE_LOGIN, BYSTANDER, log_in
from tests.system.fuzz.observed_node import ObservedNode
from tests.system.fuzz.resources import BYSTANDER_TOPIC

_PAUSE_MS: Final = 10
"""CPU time of the node between two requests, so an idle node gets few. It can make a wait look shorter."""
_POLL_S: Final = 0.01
_RESPONSE_S: Final = 120
_READS_PER_WRITE: Final = 10
"""A write costs most, as two nodes replicate it."""


class Experience(NamedTuple):
    """What a bystander has noticed."""

    longest_wait_ms: float = 0
    error: str = ""


class Bystander:
    """Produces to a partition that its node leads, fetches from it, and requests metadata."""

    def __init__(self, node: ObservedNode, partition: int) -> None:
        self._node, self._requests = node, cycle(_requests(partition))
        self._connection: Connection | None = None
        self._experience = Experience()
        self._answered_ms = 0.0
        self._lock = threading.Lock()

    def report(self) -> Experience:
        """Send one more request, and return what has happened since the last report."""
        self._send_next()
        with self._lock:
            experience, self._experience = self._experience, Experience()
        return experience

    def send_if_due(self) -> None:
        with suppress(OSError):  # the node has halted
            if self._node.cpu_ms() - self._answered_ms >= _PAUSE_MS:
                self._send_next()

    def _send_next(self) -> None:
        with self._lock:
            api, version, request = next(self._requests)
            try:
                if code := _error_code(api, self._exchange(api, version, request)):
                    self._experience = self._experience._replace(error=f"error {code} for {api}")
            except (ConnectionClosed, OSError) as error:
                self._experience = self._experience._replace(error=f"{error!r} for {api}")
                self.close()

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _exchange(self, api: str, version: int, request: Message) -> Any:
        if self._connection is None:
            self._connection = Connection(self._node.ports[BEFORE_LOGIN], BYSTANDER)
            log_in(self._connection, BYSTANDER)
        self._connection.send(api, version, request)
        self._measure_wait(self._connection)
        self._answered_ms = self._node.cpu_ms()
        return self._connection.receive(api, version)

    def _measure_wait(self, connection: Connection) -> None:
        """Wait until a response arrives. Raises TimeoutError."""
        sent_ms = self._node.cpu_ms()
        for _ in range(int(_RESPONSE_S / _POLL_S)):
            if connection.is_readable(_POLL_S):
                return
            waited_ms = self._node.cpu_ms() - sent_ms
            if waited_ms > self._experience.longest_wait_ms and not connection.is_readable(0):
                self._experience = self._experience._replace(longest_wait_ms=waited_ms)
        raise TimeoutError


@contextmanager
def standing_by(node: ObservedNode, partition: int) -> Iterator[Bystander]:
    """Run a bystander in a thread."""
    bystander, has_ended = Bystander(node, partition), threading.Event()

    def run() -> None:
        while not has_ended.wait(_POLL_S):
            bystander.send_if_due()

    thread = threading.Thread(target=run)
    with closing(bystander):
        thread.start()
        try:
            yield bystander
        finally:
            has_ended.set()
            thread.join()


def _requests(partition: int) -> list[tuple[str, int, Message]]:
    data = [PartitionProduceData(index=partition, records=batch("a"))]
    produce = ProduceRequest(
        acks=1, timeout_ms=10_000, topic_data=[TopicProduceData(name=BYSTANDER_TOPIC, partition_data=data)]
    )
    wanted = [FetchPartition(partition=partition, partition_max_bytes=100)]
    fetch = FetchRequest(topics=[FetchTopic(topic=BYSTANDER_TOPIC, partitions=wanted)])
    metadata = MetadataRequest(topics=[MetadataRequestTopic(name=BYSTANDER_TOPIC)])
    reads: list[tuple[str, int, Message]] = [("fetch", 12, fetch), ("metadata", 12, metadata)]
    return [("produce", 9, produce), *reads * (_READS_PER_WRITE // len(reads))]


def _error_code(api: str, response: Any) -> int:
    match api:
        case "produce":
            return int(response.responses[0].partition_responses[0].error_code)
        case "fetch":
            return int(response.error_code or response.responses[0].partitions[0].error_code)
    return int(response.topics[0].error_code)
