"""Producers that spread numbered records over all partitions."""

import subprocess
import threading
from collections.abc import Sequence
from functools import partial
from typing import IO

from confluent_kafka import KafkaError, Message, Producer

from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT
from tests.system.chaos.seen import Seen

_INTERVAL_S = 0.002
_END_S = 120
_JAVA = ROOT / "tests/support/java/NumberedWriter.java"


def write_with_librdkafka(
    name: str, bootstrap: str, partitions: Sequence[TopicPartition], seen: Seen, stopping: threading.Event
) -> None:
    """Produce records until `stopping` is set. Raises Violation if the last ones are not acknowledged."""
    producer = Producer(
        {
            "bootstrap.servers": bootstrap,
            "enable.idempotence": True,
            # With a higher value, librdkafka may duplicate a record after a failure.
            "max.in.flight": 1,
            "linger.ms": 1,
            "message.timeout.ms": _END_S * 1000,
            "reconnect.backoff.max.ms": 200,
            "topic.metadata.refresh.interval.ms": 1000,
            "log_level": 0,
        }
    )
    number = 0
    while not stopping.wait(_INTERVAL_S):
        partition = partitions[number % len(partitions)]
        value = seen.send(name, partition, number)
        producer.produce(
            partition.topic, value, partition=partition.partition, on_delivery=partial(_on_delivery, seen)
        )
        producer.poll(0)
        number += 1
    if producer.flush(_END_S):
        raise Violation(Invariant.LIVENESS, "records are not acknowledged although all nodes are running")


def _on_delivery(seen: Seen, error: KafkaError | None, message: Message) -> None:
    """Register an acknowledgement. A record with an error may have been appended or not."""
    if error is None:
        seen.acknowledge(message.value() or b"", message.offset())


def write_with_java(
    name: str, bootstrap: str, partitions: Sequence[TopicPartition], seen: Seen, stopping: threading.Event
) -> None:
    """Produce records until `stopping` is set, with the Java client and its default configuration."""
    command = java(str(_JAVA), bootstrap, partitions[0].topic, str(len(partitions)), name, flags=())
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        threading.Thread(target=_close_after, args=(process.stdin, stopping)).start()
        for line in process.stdout:
            event, index, number, *offset = line.split()
            partition = partitions[int(index)]
            if event == "sent":
                seen.send(name, partition, int(number))
            else:
                seen.acknowledge(f"{name} {partition} {number}".encode(), int(offset[0]))


def _close_after(stream: IO[str], stopping: threading.Event) -> None:
    stopping.wait()
    stream.close()
