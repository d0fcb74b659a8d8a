"""A cluster and its applications, which run an earlier release until they are upgraded."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from ottla.client import ConsumerRecord, TopicPartition
from ottla.client.blocking import Admin, Consumer, Producer
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import START_S, OurCluster
from tests.support.oracle.apache_kafka import CLUSTER_ID
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT, sources
from tests.support.released import Release
from tests.support.waiting import wait_for_output

_PROGRAMS = Path(__file__).with_name("programs")
_TIMEOUT_S = 120


class Program:
    """A running program from `programs/`."""

    def __init__(self, command: Sequence[str], output: Path) -> None:
        self._output = output
        with output.open("wb") as file:
            self.process = subprocess.Popen(command, stdout=file, stderr=file, env=_environment())

    @property
    def output(self) -> str:
        """Everything that the program has printed or logged."""
        return self._output.read_text()

    def wait_for(self, text: str) -> None:
        wait_for_output(self.process, self._output, text, timeout_s=_TIMEOUT_S)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(_TIMEOUT_S) == 0, self.output


class Site:
    """Runs nodes, commands and programs: first with `release`, and after an upgrade with this code.

    The helpers that start workers, registries and other nodes switch releases at the same time. Clients in
    the test's own process, such as `admin`, always run the current code.
    """

    def __init__(self, directory: Path, release: Release, nodes: int, patch: pytest.MonkeyPatch) -> None:
        self.release = release
        self.directory = directory
        self.tier = directory / "tier"
        self.cluster = OurCluster(directory, combined=nodes, properties=_properties(nodes, self.tier))
        self.bootstrap = self.cluster.bootstrap
        self.sasl_bootstrap = ",".join(map(_add_sasl_listener, self.cluster.nodes.values()))
        self._patch = patch
        self._applications: list[subprocess.Popen[Any]] = []

    def start_release(self) -> None:
        self._patch.setenv("OTTLA_SOURCES", str(self.release.sources()))
        assert f"(Ottla {self.release.version})" in self.ottla("--version")

        for node in self.cluster.nodes.values():
            self.ottla("storage", "format", "--cluster-id", CLUSTER_ID, "--config", node.properties)
        self.cluster.start_stopped()

    def install_current_code(self) -> None:
        """Use the current code for every process that starts from now on."""
        self._patch.setenv("OTTLA_SOURCES", str(ROOT / "src"))

    def restart_one_by_one(self) -> None:
        for node_id, node in self.cluster.nodes.items():
            self.ottla("may-stop", node_id, self.bootstrap, "--wait")
            node.stop()
            node.start(START_S)

    def stop_applications(self, stop_signal: signal.Signals) -> None:
        for process in self._applications:
            process.send_signal(stop_signal)
        for process in self._applications:
            process.wait(_TIMEOUT_S)

    def adopt(self, process: "subprocess.Popen[Any]") -> None:
        """Stop or kill this process when the site is upgraded, or at the end of the test."""
        self._applications.append(process)

    def ottla(self, *arguments: object, exit_code: int = 0, stdin: str = "") -> str:
        """Run an `ottla` command, and return its output."""
        return _output_of([sys.executable, "-m", "ottla", *map(str, arguments)], exit_code, stdin)

    def run(self, program: str, *arguments: object) -> str:
        """Run `programs/PROGRAM.py` to its end, and return its output."""
        return _output_of(self._command(program, arguments))

    def launch(self, program: str, *arguments: object) -> Program:
        """Start `programs/PROGRAM.py`, and adopt its process."""
        output = self.directory / f"{program}-{len(self._applications)}.out"
        launched = Program(self._command(program, arguments), output)
        self.adopt(launched.process)
        return launched

    def admin(self) -> Admin:
        return Admin(bootstrap_servers=self.bootstrap)

    def produce(self, topic: str, *values: str, key: str | None = None) -> None:
        """Write one batch for each value to a topic's first partition."""
        with Producer(bootstrap_servers=self.bootstrap) as producer:
            for value in values:
                producer.send(topic, value, key=key, partition=0)

    def records(self, topic: str, **settings: Any) -> list[ConsumerRecord[Any, Any]]:
        """Return the committed records in a topic's first partition. `settings` are for the consumer."""
        partition = TopicPartition(topic, 0)
        records: list[ConsumerRecord[Any, Any]] = []
        settings = {"bootstrap_servers": self.bootstrap, "fetch_max_wait_ms": 10, **settings}
        with Consumer([], **settings) as consumer:
            consumer.assign([partition])
            end = consumer.end_offsets([partition])[partition]
            while (consumer.position(partition) or 0) < end:
                records += consumer.poll(timeout_ms=50)
        return records

    def values(self, topic: str, **settings: Any) -> list[str]:
        """Return the values of `records` as strings."""
        return [record.value.decode() for record in self.records(topic, **settings)]

    def _command(self, program: str, arguments: Sequence[object]) -> list[str]:
        script = _PROGRAMS / f"{program}.py"
        return [sys.executable, "-u", "-P", str(script), self.bootstrap, *map(str, arguments)]


@contextmanager
def released_site(directory: Path, release: Release, nodes: int) -> Iterator[Site]:
    """Start a cluster with an earlier release. Kills all of the site's processes at the end."""
    with pytest.MonkeyPatch.context() as patch:
        site = Site(directory, release, nodes, patch)
        try:
            site.start_release()
            yield site
        finally:
            site.stop_applications(signal.SIGKILL)
            site.cluster.kill()


def _properties(nodes: int, tier: Path) -> dict[str, str]:
    replicated = ("default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
    return {f"{prefix}.replication.factor": str(nodes) for prefix in replicated} | {
        "transaction.state.log.min.isr": "1",
        "share.coordinator.state.topic.min.isr": "1",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "ottla.remote.log.storage.url": str(tier),
        # The rest only shortens the tests.
        "transaction.state.log.num.partitions": "2",
        "share.coordinator.state.topic.num.partitions": "2",
        "rlmm.config.remote.log.metadata.topic.num.partitions": "2",
        "remote.log.manager.task.interval.ms": "200",
        "log.retention.check.interval.ms": "200",
        "log.initial.task.delay.ms": "0",
        "group.consumer.session.timeout.ms": "10000",
        "group.consumer.min.session.timeout.ms": "10000",
        "group.consumer.heartbeat.interval.ms": "500",
        "group.consumer.min.heartbeat.interval.ms": "500",
        "group.share.heartbeat.interval.ms": "500",
        "group.share.min.heartbeat.interval.ms": "500",
        "group.streams.heartbeat.interval.ms": "500",
        "group.streams.min.heartbeat.interval.ms": "500",
        "group.streams.initial.rebalance.delay.ms": "0",
    }


def _add_sasl_listener(node: OttlaNode) -> str:
    """Add a listener for SCRAM users, and return its address. The other listener is for super users."""
    assert node.properties is not None, "every node of a cluster has a properties file"
    address = f"127.0.0.1:{free_ports(1)[0]}"
    text = node.properties.read_text()
    text = text.replace("\nlisteners=", f"\nlisteners=USERS://{address},")
    text = text.replace("protocol.map=", "protocol.map=USERS:SASL_PLAINTEXT,")
    node.properties.write_text(text + "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n")
    return address


def _environment() -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": sources()}


def _output_of(command: Sequence[str], exit_code: int = 0, stdin: str = "") -> str:
    completed = subprocess.run(
        command, input=stdin, env=_environment(), capture_output=True, text=True, timeout=_TIMEOUT_S
    )
    assert completed.returncode == exit_code, completed.stdout + completed.stderr
    return completed.stdout
