"""The servers to compare: Ottla and Apache Kafka. Each can start new nodes or share warm ones."""

import shutil
import subprocess
from collections.abc import Mapping
from contextlib import AbstractContextManager, ExitStack
from itertools import cycle
from pathlib import Path
from types import MappingProxyType
from typing import Any, TypeVar

from tests.support.frames import fetch_frame, produce_frame
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import OurCluster
from tests.support.oracle.apache_kafka import KAFKA_LIB

from bench.harness.nodes import ROOT, Nodes
from bench.loads.load import load
from ottla.server.config.defaults import WITHOUT_FSYNC

BUILT = ROOT / "build/bench"
SETTINGS = {
    "group.consumer.assignment.interval.ms": "0",
    "group.initial.rebalance.delay.ms": "1000",
    "log.segment.delete.delay.ms": "100",
    **WITHOUT_FSYNC,
}
"""Shorter delays for rebalances and file deletion, and no fsync unless a case turns it on."""
SERVER_FLAGS = (
    "-Xms1G -Xmx1G -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 "
    "-XX:+ExplicitGCInvokesConcurrent -Djava.awt.headless=true"
)
"""The JVM flags from kafka-server-start.sh, without the redundant `-server`."""
_OVERRIDE_TEST_FLAGS = (
    "-XX:TieredStopAtLevel=4 -XX:-UseSerialGC -XX:+BytecodeVerificationRemote -Dauthorizer.log.level=INFO"
)
"""Undoes the JVM flags that the tests use to speed up Apache Kafka's startup, and logs each authorized
request."""
_SOCKET_BUFFERS = (
    "socket.send.buffer.bytes",
    "socket.receive.buffer.bytes",
    "replica.socket.receive.buffer.bytes",
)
"""Setting these to -1 lets the kernel choose the buffer sizes, as it does for Ottla."""
_DEFAULTS: Mapping[str, str] = MappingProxyType({})
_ALL_NODE_IDS = range(1_000)
_Value = TypeVar("_Value")


class Contender:
    """The Ottla contender, which is also the base class for the others."""

    title = "Ottla"
    apache = False
    checkout = ROOT
    """The source tree from which measurements run Ottla's nodes, clients and tools."""
    is_wide = True
    """Whether Ottla's nodes use the wide build, as they do in the container image."""
    warm_up_cpu_s = 0.3
    environment: Mapping[str, str] = MappingProxyType({})
    best_settings: Mapping[str, str] = MappingProxyType({})

    def __init__(self, directory: Path, scale: float) -> None:
        """`scale` multiplies the load of each measurement; 1 is the default load."""
        self._directory = directory
        self.scale = scale
        self._shared: dict[tuple[int, str], Nodes] = {}
        self.used: set[Nodes] = set()
        """The shared nodes that the current case has asked for."""
        self._entered: dict[str, Any] = {}
        self._exits = ExitStack()
        self._made = 0

    @classmethod
    def prepare(cls) -> str | None:
        """Build what the contender needs. Return the reason if it can't run on this machine."""
        return None

    def new(self, count: int = 1, settings: Mapping[str, str] = _DEFAULTS, *, controllers: int = 0) -> Nodes:
        """Return `count` formatted, unstarted brokers. Without `controllers`, they are combined nodes."""
        replicas = {
            "offsets.topic.replication.factor": str(min(count, 3)),
            "transaction.state.log.replication.factor": str(min(count, 3)),
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": str(min(count, 3)),
            "share.coordinator.state.topic.min.isr": "1",
        }
        cluster = OurCluster(
            self._next_directory(),
            controllers=controllers,
            brokers=count if controllers else 0,
            combined=0 if controllers else count,
            apache=_ALL_NODE_IDS if self.apache else (),
            properties={**SETTINGS, **self.best_settings, **replicas, **settings},
        )

        for node in cluster.nodes.values():
            cluster.format(node)
            node.environment |= self.environment
        return Nodes(cluster.nodes_with("broker"), cluster.nodes_with("controller") if controllers else ())

    def unformatted(self) -> Nodes:
        """Return a node that formats its empty data directory on first startup."""
        return Nodes([OttlaNode(self._next_directory())])

    def shared(self, count: int = 1, settings: Mapping[str, str] = _DEFAULTS) -> Nodes:
        """Return `count` running, warm nodes. Measurements share them until `tidy` or `close`."""
        key = count, str(settings)
        if key not in self._shared:
            nodes = self._shared[key] = self.new(count, settings)
            nodes.start()
            self._warm_up(nodes)
        self.used.add(self._shared[key])
        return self._shared[key]

    def enter_once(self, name: str, setup: AbstractContextManager[_Value]) -> _Value:
        """Enter a slow context manager on the first call with `name`, and reuse its value until `tidy`."""
        if name not in self._entered:
            self._entered[name] = self._exits.enter_context(setup)
            self._exits.callback(self._entered.pop, name)
        value: _Value = self._entered[name]
        return value

    def used_pids(self) -> list[int]:
        """Return the processes that must be warm, ignoring other cases' JVMs, which may compile anytime."""
        return [pid for nodes in self.used for pid in nodes.pids()]

    def tidy(self) -> None:
        """Remove all nodes, except for a warm JVM with default settings, which is slow to warm up again."""
        self._exits.close()
        kept = self._shared.pop((1, str(_DEFAULTS)), None) if self.apache else None
        for nodes in self._shared.values():
            nodes.kill()
        self._shared = {(1, str(_DEFAULTS)): kept} if kept else {}

        for path in self._directory.glob("*"):
            if not (kept and kept.each[0].directory.is_relative_to(path)):
                shutil.rmtree(path, ignore_errors=True)

    def close(self) -> None:
        self._exits.close()
        for nodes in self._shared.values():
            nodes.kill()
        self._shared.clear()
        shutil.rmtree(self._directory, ignore_errors=True)

    def _next_directory(self) -> Path:
        self._made += 1
        path = self._directory / str(self._made)
        path.mkdir(parents=True)
        return path

    def _warm_up(self, nodes: Nodes) -> None:
        """Send small requests until the nodes have used `warm_up_cpu_s`.

        This is only a head start: `when_warm` finishes the warm-up for each measurement.
        """
        with nodes.topic() as topic:
            nodes.append(topic, 100)
            frames = cycle((produce_frame(topic, 100), fetch_frame(topic)))
            enough = nodes.cpu_s + self.warm_up_cpu_s
            while nodes.cpu_s < enough:
                load(nodes, next(frames), 8, 8, 0.5)


class FromSource(Contender):
    """Ottla's nodes with the standard build, as `make` and `pip` install them."""

    title = "Ottla from source"
    is_wide = False


class ApacheKafka(Contender):
    title = "Apache Kafka"
    apache = True
    warm_up_cpu_s = 20.0
    environment = MappingProxyType({"_JAVA_OPTIONS": f"{SERVER_FLAGS} {_OVERRIDE_TEST_FLAGS}"})
    best_settings = MappingProxyType(dict.fromkeys(_SOCKET_BUFFERS, "-1"))

    def unformatted(self) -> Nodes:
        """Return a formatted node, because Apache Kafka can only be formatted by a separate command."""
        return self.new()

    @classmethod
    def prepare(cls) -> str | None:
        if shutil.which("java") is None:
            return "Java is not installed"
        return None if (KAFKA_LIB / "complete").exists() else "its jars are absent: run `make oracle`"


def build() -> None:
    """Compile the load generator."""
    BUILT.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cc", "-O2", "-o", str(BUILT / "load"), str(ROOT / "bench/loads/load.c")], check=True)
