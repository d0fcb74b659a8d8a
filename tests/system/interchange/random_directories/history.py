"""Write a random directory, recover it with Apache Kafka and with Ottla, and compare what they serve."""

import os
import shutil
import signal
import subprocess
import time
from contextlib import AbstractContextManager, redirect_stdout
from io import StringIO
from pathlib import Path
from random import Random
from typing import Any

from ottla.cli.kafka.storage import main as storage
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka
from tests.support.oracle.kafka_nodes import KafkaNodes
from tests.system.interchange.random_directories.script import Script
from tests.system.interchange.random_directories.served import differences, served

_BUSY = {
    "auto.create.topics.enable": "false",
    "log.cleaner.backoff.ms": "30",
    "log.cleaner.dedupe.buffer.size": "2100000",
    "log.cleaner.io.buffer.size": "100000",
    "log.retention.check.interval.ms": "50",
    "log.initial.task.delay.ms": "0",
    "log.index.size.max.bytes": "20000",
    "log.flush.start.offset.checkpoint.interval.ms": "200",
}
"""Retention and compaction run many times within seconds."""
"""Both systems serve groups of every kind."""
_NEVER_MS = "1000000000"
_AT_REST = {
    "log.cleaner.enable": "false",
    "log.retention.check.interval.ms": _NEVER_MS,
    "log.initial.task.delay.ms": _NEVER_MS,
    "offsets.retention.check.interval.ms": _NEVER_MS,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": _NEVER_MS,
    "transaction.remove.expired.transaction.cleanup.interval.ms": _NEVER_MS,
}
"""Nothing changes while the directory is read."""


def apache_kafka_writes(seed: int, kafka: KafkaNodes, directory: Path) -> list[str]:
    """Let Apache Kafka write the directory. Return the differences between what the two recover."""
    node = _node(seed, directory)
    kafka.format(node)
    with kafka.running(node):
        _write(node, seed, kafka.process)
    return _compare(node, kafka)


def ottla_writes(seed: int, kafka: KafkaNodes, directory: Path) -> list[str]:
    """Let Ottla write the directory. Return the differences between what the two recover."""
    node = _node(seed, directory)
    with redirect_stdout(StringIO()):
        arguments = ["--standalone", "-t", CLUSTER_ID, "-c", str(node.configure())]
        assert storage.run(["format", *arguments]) == 0
    with _ottla(node) as ours:
        assert ours.process is not None, "it was started"
        _write(node, seed, ours.process)
        ours.stop()
    return _compare(node, kafka)


def _node(seed: int, directory: Path) -> ApacheKafka:
    """Return a node that mostly writes no recovery points, so that the whole of each log is recovered."""
    interval_ms = Random(seed).choice(("200", _NEVER_MS, _NEVER_MS))
    overrides = {**_BUSY, "log.flush.offset.checkpoint.interval.ms": interval_ms}
    return ApacheKafka(directory, overrides=overrides)


def _write(node: ApacheKafka, seed: int, process: "subprocess.Popen[Any]") -> None:
    """Run the script. For most seeds, `killed` becomes a copy of the directory as a kill would leave it."""
    random = Random(seed)
    script = Script(node.port, seed)
    script.run()
    if random.random() < 0.7:
        time.sleep(random.random() * 0.02)
        process.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(process.pid, os.WUNTRACED)  # until all threads have stopped, they can rename files
            shutil.copytree(node.data, node.directory / "killed")
        finally:
            process.send_signal(signal.SIGCONT)
        _tear(node.directory / "killed", random)
    script.end()


def _tear(directory: Path, random: Random) -> None:
    """Truncate some logs within their last batches, as a power cut does."""
    for partition in sorted(directory.glob("topic-*")):
        for active in sorted(partition.glob("*.log"))[-1:]:
            size = active.stat().st_size
            if size and random.random() < 0.2:
                os.truncate(active, size - random.randint(1, 60))


def _compare(node: ApacheKafka, kafka: KafkaNodes) -> list[str]:
    """Recover the directory with both, then open with Apache Kafka what Ottla left. Return differences."""
    written = node.directory / "killed"
    if not written.exists():
        written = node.data.rename(node.directory / "stopped")
    node.overrides = {**_BUSY, **_AT_REST}
    _copy(written, node.data)
    with kafka.running(node):
        expected = served(node.port)
    _copy(written, node.data)
    with _ottla(node) as ours:
        recovered = served(ours.port)
        ours.stop()
    with kafka.running(node):
        back = served(node.port)
    return differences(expected, recovered, "Ottla") or differences(
        expected, back, "Apache Kafka after Ottla"
    )


def _copy(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target)


def _ottla(node: ApacheKafka) -> AbstractContextManager[OttlaNode]:
    return ottla_node(node.directory / "ottla", properties=node.configure(), port=node.port)
