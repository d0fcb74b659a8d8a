"""Single-record latency, both to the acknowledgement and end to end from producer to consumer."""

import subprocess
import sys
import time
import warnings

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_SHARE, P50, P99, P999, Figures, Unrepresentative
from bench.harness.nodes import ROOT

_SECONDS = 4
_RECORDS_PER_SECOND = 1_000
_ONE_BY_ONE = 10_000
_BACKLOG_MS = 100
"""A median latency above this means that a backlog is building up."""


@case("librdkafka produces one after the other")
def one_by_one(contender: Contender) -> Figures:
    """Send each record after the previous one is acknowledged."""
    nodes = contender.shared()
    latencies: list[float] = []
    with nodes.topic() as topic:
        producer = Producer({"bootstrap.servers": nodes.bootstrap, "linger.ms": 0, "log_level": 0})
        producer.list_topics(topic)

        for _ in range(int(_ONE_BY_ONE * contender.scale)):
            began = time.perf_counter()
            producer.produce(topic, bytes(100))
            producer.flush()
            latencies.append((time.perf_counter() - began) * 1e3)
    return percentiles(latencies)


@case("end to end at 1,000 records/s")
def end_to_end(contender: Contender) -> Figures:
    """Measure latency at a fixed rate.

    The consumer runs in its own process, with its own GIL.
    """
    nodes = contender.shared()
    count = int(_RECORDS_PER_SECOND * _SECONDS * contender.scale)
    with nodes.topic() as topic:
        nodes.append(topic, 100)
        command = [sys.executable, "-m", "bench.cases.latency", nodes.bootstrap, topic, str(count)]
        reader = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
        assert reader.stdout is not None, "stdout is a pipe"
        assert reader.stdout.readline() == "ready\n", "the consumer is ready"

        before = nodes.cpu_s
        began = time.monotonic()
        _send(nodes.bootstrap, topic, count)
        p50, p99, p999 = map(float, reader.stdout.readline().split())
        cpu_percent = (nodes.cpu_s - before) / (time.monotonic() - began) * 100
        reader.wait()

    if p50 > _BACKLOG_MS:
        warnings.warn("it fell behind the producer", Unrepresentative, stacklevel=1)
    return {P50: p50, P99: p99, P999: p999, CPU_SHARE: cpu_percent}


def _send(bootstrap: str, topic: str, count: int) -> None:
    """Send records at a fixed rate, regardless of the node's speed.

    Each record's value is the time of its `produce` call.
    """
    producer = Producer({"bootstrap.servers": bootstrap, "linger.ms": 0, "log_level": 0})
    producer.list_topics(topic)

    began = time.monotonic()
    for number in range(count):
        time.sleep(max(0.0, began + number / _RECORDS_PER_SECOND - time.monotonic()))
        producer.produce(topic, repr(time.monotonic()).encode())
        producer.poll(0)
    assert producer.flush(60) == 0, "every record is acknowledged"


def _receive(bootstrap: str, topic: str, count: int) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "log_level": 0})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    consumer.poll(60)  # skip the existing record
    print("ready", flush=True)

    latencies: list[float] = []
    while len(latencies) < count:
        message = consumer.poll(60)
        assert message is not None, "every record arrives within a minute"
        latencies.append((time.monotonic() - float(message.value() or b"")) * 1e3)

    print(*percentiles(latencies).values(), flush=True)
    consumer.close()


def percentiles(latencies: list[float]) -> Figures:
    ordered = sorted(latencies)
    quantiles = {P50: 0.5, P99: 0.99, P999: 0.999}
    return {figure: ordered[int(len(ordered) * quantile)] for figure, quantile in quantiles.items()}


CASES = [one_by_one, end_to_end]

if __name__ == "__main__":
    _receive(sys.argv[1], sys.argv[2], int(sys.argv[3]))
