"""Application throughput with librdkafka and with Kafka's Java clients."""

import re
import subprocess
from collections.abc import Callable
from functools import partial

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from tests.support.oracle.apache_kafka import KAFKA_LIB

from bench.cases.case import Case
from bench.harness.contenders import Contender
from bench.harness.durability import at_both_durabilities
from bench.harness.figures import CPU_PER_MB, MACHINE_CPU_PER_MB, P50, P99, P999, RECORDS, THROUGHPUT, Figures
from bench.harness.nodes import Nodes

BYTES = 400_000_000
"""The total size of the record values in each measurement."""
_AT_ONCE = 10_000
_TOOL_FLAGS = ("-Xmx512M", "-XX:+UseG1GC")
_RATE = re.compile(r"([\d.]+) records/sec")
_LATENCIES = re.compile(r"(\d+) ms 50th, \d+ ms 95th, (\d+) ms 99th, (\d+) ms 99.9th")


def produce(bootstrap: str, topic: str, count: int, value: bytes, **config: object) -> None:
    """Send `count` records and wait for all acknowledgements."""
    settings = {
        "bootstrap.servers": bootstrap,
        **{key.replace("_", "."): setting for key, setting in config.items()},
    }
    producer = Producer(settings)
    messages = [{"value": value} for _ in range(_AT_ONCE)]

    left = count
    while left:
        left -= producer.produce_batch(topic, messages[:left])
        producer.poll(0.001)
    assert producer.flush(120) == 0, "every record is acknowledged"


def consume(bootstrap: str, topic: str, count: int) -> None:
    """Read `count` records from the beginning of partition 0."""
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": topic,
            "enable.auto.commit": False,
            "log_level": 0,
            # With the default, librdkafka pauses for a second whenever its queue is full.
            "fetch.queue.backoff.ms": 5,
        }
    )

    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    while count > 0:
        count -= len(consumer.consume(_AT_ONCE, 10))
    consumer.close()


def text(size: int) -> bytes:
    """Return a value of `size` bytes that compresses like JSON events."""
    return (b'{"patient": 7, "ward": "B2", "event": "admitted", "at": "2026-01-01T00:00:00Z"} ' * 30)[:size]


def timed(nodes: Nodes, size: int, count: int, work: Callable[[], None]) -> Figures:
    """Measure `work`, which transfers `count` records of `size` bytes."""
    usage = nodes.usage(work)
    megabytes = count * size / 1e6
    return {
        CPU_PER_MB: usage.nodes_s / megabytes * 1e3,
        RECORDS: count / usage.took_s,
        MACHINE_CPU_PER_MB: usage.machine_s / megabytes * 1e3,
        THROUGHPUT: megabytes / usage.took_s,
    }


def _produce(contender: Contender, size: int) -> Figures:
    nodes = contender.shared()
    count = int(BYTES / size * contender.scale)
    with nodes.topic() as topic:
        return timed(nodes, size, count, lambda: produce(nodes.bootstrap, topic, count, text(size)))


def _consume(contender: Contender, size: int) -> Figures:
    nodes = contender.shared()
    count = int(BYTES / size * contender.scale)
    with nodes.topic() as topic:
        produce(nodes.bootstrap, topic, count, text(size))
        return timed(nodes, size, count, lambda: consume(nodes.bootstrap, topic, count))


def _java_produce(contender: Contender, size: int) -> Figures:
    """Run kafka-producer-perf-test with default settings. The reported rate excludes JVM startup."""
    nodes = contender.shared()
    count = int(BYTES / size * contender.scale)
    with nodes.topic() as topic:
        before = nodes.cpu_s
        arguments = (
            f"--topic {topic} --num-records {count} --record-size {size} --throughput -1 --producer-props"
        )
        output = _java("ProducerPerformance", *arguments.split(), f"bootstrap.servers={nodes.bootstrap}")
        cpu_s = nodes.cpu_s - before

    rate = float(_RATE.findall(output)[-1])
    p50, p99, p999 = map(float, _LATENCIES.findall(output)[-1])
    megabyte = size / 1e6
    return {
        CPU_PER_MB: cpu_s / (count * megabyte) * 1e3,
        RECORDS: rate,
        THROUGHPUT: rate * megabyte,
        P50: p50,
        P99: p99,
        P999: p999,
    }


def _java_consume(contender: Contender, size: int) -> Figures:
    nodes = contender.shared()
    count = int(BYTES / size * contender.scale)
    with nodes.topic() as topic:
        produce(nodes.bootstrap, topic, count, text(size))
        before = nodes.cpu_s
        arguments = (
            f"--bootstrap-server {nodes.bootstrap} --topic {topic} --num-records {count} --hide-header"
        )
        output = _java("ConsumerPerformance", *arguments.split())
        cpu_s = nodes.cpu_s - before

    fetched_per_s = float(output.strip().splitlines()[-1].split(",")[-1])
    return {CPU_PER_MB: cpu_s / (count * size / 1e6) * 1e3, RECORDS: fetched_per_s}


def _java(tool: str, *arguments: str) -> str:
    command = ["java", *_TOOL_FLAGS, "-cp", f"{KAFKA_LIB}/*", f"org.apache.kafka.tools.{tool}", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=300, check=True).stdout


CASES = [
    *at_both_durabilities(Case("librdkafka produces 100 B", partial(_produce, size=100))),
    *at_both_durabilities(Case("librdkafka produces 1 kB", partial(_produce, size=1_000))),
    Case("librdkafka consumes 100 B", partial(_consume, size=100)),
    Case("librdkafka consumes 1 kB", partial(_consume, size=1_000)),
    *at_both_durabilities(Case("Java produces 1 kB", partial(_java_produce, size=1_000))),
    Case("Java consumes 1 kB", partial(_java_consume, size=1_000)),
]
