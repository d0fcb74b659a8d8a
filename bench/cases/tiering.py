"""Tiered storage in a local directory, compared with Apache Kafka using Aiven's plug-in."""

import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

from confluent_kafka import Producer
from tests.support.waiting import wait_until
from tests.system.tiering.aiven import plugin_settings

from bench.cases.case import Case, case
from bench.cases.clients import consume, produce, text
from bench.cases.latency import percentiles
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_TIME, P99, P99_RISE, TIME, Figures
from bench.harness.nodes import ROOT, TIMEOUT_S, Nodes
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic

_TOPIC = "history"
_SIZE = 1_000
_TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": str(64 * 2**20)}
_SETTINGS = {
    "remote.log.manager.task.interval.ms": "500",
    "log.retention.check.interval.ms": "500",
    "log.initial.task.delay.ms": "0",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
}
CHUNK_CACHE = {
    "rsm.config.chunk.size": str(4 * 2**20),
    "rsm.config.fetch.chunk.cache.class": "io.aiven.kafka.tieredstorage.fetch.cache.MemoryChunkCache",
    "rsm.config.fetch.chunk.cache.size": str(128 * 2**20),
    "rsm.config.fetch.chunk.cache.prefetch.max.size": str(4 * 2**20),
}
"""A cache as large as Ottla's. Without it, the plug-in downloads a chunk for each fetch."""


@contextmanager
def _with_history(contender: Contender, brokers: int, megabytes: int) -> Iterator[tuple[Nodes, int]]:
    """Yield nodes with a tiered partition on the first node, and the partition's record count."""
    count = int(megabytes * 1e6 / _SIZE * contender.scale)
    with tempfile.TemporaryDirectory(prefix="tier-") as store:
        settings = plugin_settings(Path(store)) | _SETTINGS | (CHUNK_CACHE if contender.apache else {})
        with contender.new(brokers, settings) as nodes:
            nodes.start()
            nodes.create([_TOPIC], configs=_TIERED, replicas=1)

            produce(nodes.bootstrap, _TOPIC, count, text(_SIZE))
            log = nodes.each[0].directory / f"data/{_TOPIC}-0"
            wait_until(lambda: len(list(log.glob("*.log"))), equals=1, timeout_s=5 * TIMEOUT_S)
            yield nodes, count


@case("read 2 GB of history", once=True)
def read_history(contender: Contender) -> Figures:
    """Read the history three times: to warm up, to measure CPU time, and alongside a producer."""
    with _with_history(contender, 1, 2_000) as (nodes, count):
        nodes.create(["live"])
        producer = Producer({"bootstrap.servers": nodes.bootstrap, "linger.ms": 0, "log_level": 0})

        read = partial(consume, nodes.bootstrap, _TOPIC, count)
        read()
        reading = nodes.timed(read)

        for _ in range(3_000):  # warms up a JVM
            _acknowledge(producer)
        alone = percentiles([_acknowledge(producer) for _ in range(2_000)])[P99]

        command = [sys.executable, "-m", "bench.cases.tiering", nodes.bootstrap, str(count)]
        latencies = []
        with subprocess.Popen(command, cwd=ROOT) as reader:
            while reader.poll() is None:
                latencies.append(_acknowledge(producer))
        beside = percentiles(latencies)[P99]

    return {CPU_TIME: reading[CPU_TIME], TIME: reading[TIME], P99: beside, P99_RISE: beside / alone}


def _acknowledge(producer: Producer) -> float:
    """Produce one record, and return its acknowledgement latency in milliseconds."""
    time.sleep(0.001)
    began = time.perf_counter()
    producer.produce("live", bytes(100))
    producer.flush()
    return (time.perf_counter() - began) * 1e3


def _join(contender: Contender, megabytes: int) -> Figures:
    with _with_history(contender, 2, megabytes) as (nodes, _), closing(nodes.client()) as client:
        metadata = MetadataRequest(topics=[MetadataRequestTopic(name=_TOPIC)])
        began = time.perf_counter()
        client.ask(alter_reassignments({TopicPartition(_TOPIC, 0): [1, 2]}).request)
        wait_until(
            lambda: len(client.ask(metadata).topics[0].partitions[0].isr_nodes), equals=2, timeout_s=TIMEOUT_S
        )
        return {TIME: time.perf_counter() - began}


CASES = [
    read_history,
    Case("a replica joins with 1 GB of history", partial(_join, megabytes=1_000), once=True),
    Case("a replica joins with 10 GB of history", partial(_join, megabytes=10_000), once=True),
]

if __name__ == "__main__":
    consume(sys.argv[1], _TOPIC, int(sys.argv[2]))
