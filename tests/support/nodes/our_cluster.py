"""Run an Ottla cluster, optionally with Apache Kafka nodes. Each node is a process that listens on free
ports.

with our_cluster(tmp_path, controllers=3, brokers=3) as cluster: ...
with our_cluster(tmp_path, combined=3) as cluster: ...
with our_cluster(tmp_path, controllers=1, brokers=2, apache={101, 2}) as cluster: ...
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass, field
from io import StringIO
from pathlib import Path
from typing import Any

from ottla.cli.kafka.storage import main as storage
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, LATEST, LOG4J, java, run_tool
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

START_S = 300
"""Long enough for several JVMs on a busy machine."""
CLIENTS, CONTROLLER = "PLAINTEXT", "CONTROLLER"


class ApacheNode(OttlaNode):
    """A node of the cluster that runs Apache Kafka."""

    release = LATEST

    def command(self) -> list[str]:
        log4j = self.directory / "log4j2.yaml"
        log4j.write_text(LOG4J)
        flags = ("-Xmx384m", f"-Dlog4j2.configurationFile={log4j}")
        return java("kafka.Kafka", str(self.properties), flags=flags, version=self.release)


@dataclass
class OurCluster:
    """A cluster. Ids of brokers and combined nodes start at 1, those of controllers at 101."""

    directory: Path
    controllers: int = 0
    brokers: int = 0
    combined: int = 0
    properties: Mapping[str, str] = field(default_factory=dict)
    """Additional configuration of every node. `{id}`, `{port}` and `{controller_port}` are replaced."""
    apache: Collection[int] = ()
    """Ids of the nodes that run Apache Kafka."""
    release: str = LATEST
    """The release of Apache Kafka for these nodes. The cluster has the features of this release."""
    nodes: dict[int, OttlaNode] = field(default_factory=dict, init=False)

    def __post_init__(self) -> None:
        roles = dict.fromkeys(range(1, self.combined + 1), "broker,controller")
        roles |= dict.fromkeys(range(1, self.brokers + 1), "broker")
        roles |= dict.fromkeys(range(101, 101 + self.controllers), "controller")
        ports = free_ports(2 * len(roles))
        voters = []
        for node_id in roles:
            kind = ApacheNode if node_id in self.apache else OttlaNode
            node = kind(self.directory / f"node-{node_id}", port=ports.pop())
            if isinstance(node, ApacheNode):
                node.release = self.release
            node.controller_port = ports.pop()
            self.nodes[node_id] = node
            if "controller" in roles[node_id]:
                voters.append(f"{node_id}@127.0.0.1:{node.controller_port}")
        for node_id, node in self.nodes.items():
            node.properties = self._configure(node_id, roles[node_id], voters)

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.nodes_with("broker"))

    def nodes_with(self, role: str) -> list[OttlaNode]:
        return [node for node in self.nodes.values() if role in _roles_of(node)]

    def start(self) -> None:
        """Format and start all nodes, and wait until they have started."""
        for node in self.nodes.values():
            self.format(node)
            node.launch()
        for node in self.nodes.values():
            node.wait_until_started(START_S)

    def format(self, node: OttlaNode, cluster_id: str = CLUSTER_ID) -> None:
        """Format a node. Uses Apache Kafka's tool if all controllers run Apache Kafka."""
        arguments = ["format", "-t", cluster_id, "-c", str(node.properties), "-g", "-r", self.release]
        controllers = {node_id for node_id, node in self.nodes.items() if "controller" in _roles_of(node)}
        if controllers <= set(self.apache):
            completed = run_tool("kafka.tools.StorageTool", *arguments, version=self.release)
            assert completed.returncode == 0, completed.stdout + completed.stderr
            return
        with redirect_stdout(StringIO()) as output:
            status = storage.run(arguments)
        assert status == 0, output.getvalue()

    def active_controller(self) -> tuple[int, int]:
        """Return the latest controller epoch and the id of the active controller, from the nodes' logs."""
        return max(claimed_epochs({node_id: node.output for node_id, node in self.nodes.items()}))

    def next_controller(self, epoch: int, timeout_s: float = 30) -> int:
        """Wait for an active controller with a later epoch and return its node id."""
        return wait_until(
            lambda: self._controller_after(epoch), "a new active controller", timeout_s=timeout_s
        )

    def start_stopped(self) -> None:
        """Start all stopped nodes and wait until they have started."""
        stopped = [node for node in self.nodes.values() if node.process is None]
        for node in stopped:
            node.launch()
        for node in stopped:
            node.wait_until_started(START_S)

    def kill(self) -> None:
        for node in self.nodes.values():
            node.kill()

    def _controller_after(self, epoch: int) -> int | None:
        latest, node_id = self.active_controller()
        return node_id if latest > epoch else None

    def _configure(self, node_id: int, roles: str, voters: Sequence[str]) -> Path:
        node = self.nodes[node_id]
        listeners = {"broker": f"{CLIENTS}://127.0.0.1:{node.port}"}
        listeners["controller"] = f"{CONTROLLER}://127.0.0.1:{node.controller_port}"
        values = {
            "node.id": str(node_id),
            "process.roles": roles,
            "listeners": ",".join(listeners[role] for role in roles.split(",")),
            "controller.listener.names": CONTROLLER,
            "controller.quorum.voters": ",".join(voters),
            "listener.security.protocol.map": f"{CONTROLLER}:PLAINTEXT,{CLIENTS}:PLAINTEXT",
            "log.dirs": str(node.directory / "data"),
            "offsets.topic.num.partitions": "3",
            "group.initial.rebalance.delay.ms": "0",
            **{key: _filled(value, node_id, node) for key, value in self.properties.items()},
        }
        path = node.directory / "server.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in values.items()))
        return path


def _filled(value: str, node_id: int, node: OttlaNode) -> str:
    value = value.replace("{id}", str(node_id)).replace("{port}", str(node.port))
    return value.replace("{controller_port}", str(node.controller_port))


def claimed_epochs(outputs: Mapping[int, Path]) -> Iterator[tuple[int, int]]:
    """Yield the epoch and node id of each active controller so far, read from the nodes' logs."""
    for node_id, output in outputs.items():
        for epoch in re.findall(rb"Becoming the active controller at epoch (\d+)", output.read_bytes()):
            yield int(epoch), node_id


def _roles_of(node: OttlaNode) -> str:
    assert node.properties is not None, "every node of a cluster has a properties file"
    lines = node.properties.read_text().splitlines()
    return next(line for line in lines if line.startswith("process.roles="))


@contextmanager
def our_cluster(directory: Path, **options: Any) -> Iterator[OurCluster]:
    """Start a cluster, and kill it at the end."""
    cluster = OurCluster(directory, **options)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.kill()
