"""A cluster of three controllers and three brokers.

A proxy in front of each broker can block its connections.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.nodes.our_cluster import OurCluster
from tests.support.oracle.ports import free_ports
from tests.system.chaos.power import Disk
from tests.system.chaos.proxy import Proxies


@dataclass
class ChaosCluster:
    """A running cluster. Clients and followers connect to brokers through proxies."""

    nodes: OurCluster
    proxies: Proxies
    proxy_ports: dict[int, int]
    """Ports of the proxies by broker id."""
    disks: dict[int, Disk] = field(default_factory=dict)
    """Disks of brokers that have lost power before, by broker id."""
    cleanup: ExitStack = field(default_factory=ExitStack)
    """Callbacks that undo changes to the machine, called after all nodes are killed."""

    @property
    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.proxy_ports.values())

    def data(self, broker: int) -> Path:
        return self.nodes.nodes[broker].directory / "data"

    def disk(self, broker: int) -> Disk:
        """Return the simulated disk of a broker. The first call restarts the broker on a new one."""
        if broker not in self.disks:
            self.nodes.nodes[broker].stop()
            disk = self.disks[broker] = Disk(self.data(broker))
            self.cleanup.callback(disk.unmount)
            self.nodes.start_stopped()
        return self.disks[broker]

    def log_bytes(self, broker: int, partition: str) -> bytes:
        """Return the contents of all segments of a partition."""
        return b"".join(
            segment.read_bytes() for segment in sorted((self.data(broker) / partition).glob("*.log"))
        )


@contextmanager
def chaos_cluster(directory: Path) -> Iterator[ChaosCluster]:
    """Start a cluster, and kill it at the end."""
    nodes, proxies = OurCluster(directory, controllers=3, brokers=3), Proxies()
    brokers = [node_id for node_id in nodes.nodes if node_id < 100]
    proxy_ports = dict(zip(brokers, free_ports(len(brokers)), strict=True))
    for broker, proxy_port in proxy_ports.items():
        node = nodes.nodes[broker]
        proxies.relay(proxy_port, node.port)
        # On a full disk CPython leaves truncated .pyc files behind, and every later start would fail on them.
        node.environment["PYTHONDONTWRITEBYTECODE"] = "1"
        assert node.properties is not None
        with node.properties.open("a") as properties:
            properties.write(f"advertised.listeners=PLAINTEXT://127.0.0.1:{proxy_port}\n")
    cluster = ChaosCluster(nodes, proxies, proxy_ports)
    try:
        nodes.start()
        yield cluster
    finally:
        nodes.kill()
        proxies.close()
        cluster.cleanup.close()
