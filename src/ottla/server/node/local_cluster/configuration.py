"""Configures the nodes of a local cluster, each with its own directory for properties, data and log."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import format_properties
from ottla.host.entropy import SystemEntropy
from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.protocol.uuid import format_uuid
from ottla.server.config.definitions import TOPOLOGY_DESCRIPTIONS
from ottla.server.core.raft.election_state import QUORUM_STATE_FILE, QuorumStateError, is_dynamic_quorum_state
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.configuration.node_config import node_config, with_overrides
from ottla.server.node.first_start.formatting import format_node
from ottla.server.node.first_start.quick_start import metrics_properties
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import METADATA_PARTITION_DIRECTORY, load_log_directories
from ottla.server.node.system.ports import free_port, is_free
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock

_REPLICAS_MAX = 3
"""The highest replication factor to use, which matches the usual choice in production."""


class LocalNode(NamedTuple):
    """A local cluster node, whose directory contains server.properties, data/, ottla.log and pid."""

    node_id: int
    port: int
    directory: Path
    settings: dict[str, str]

    @property
    def properties(self) -> Path:
        return self.directory / "server.properties"

    @property
    def log(self) -> Path:
        return self.directory / "ottla.log"

    @property
    def pid(self) -> Path:
        return self.directory / "pid"


def local_nodes(
    directory: Path, count: int, port: int, overrides: Sequence[str], *, metrics_port: int = 0
) -> list[LocalNode]:
    """Return nodes 1 to `count`.

    Client ports are numbered consecutively from `port`, or chosen freely if it is 0. Metrics ports are
    numbered from `metrics_port`, and 0 disables metrics. Raises ConfigException.
    """
    if (directory / "meta.properties").exists():
        raise ConfigException(f"{directory} contains a single node's data. Choose another --dir.")

    previous_ports = _earlier_controller_ports(directory)
    existing = len(previous_ports)
    if existing not in (0, count):
        raise ConfigException(
            f"{directory} contains a cluster of {existing} nodes. Start it with --nodes {existing}, or "
            "choose another --dir."
        )

    clients = _client_ports(count, port)
    taken = [old_port for old_port in previous_ports if old_port in clients or not is_free(old_port)]
    if taken and _has_dynamic_quorum(directory):
        raise ConfigException(
            f"Port {taken[0]} is in use, but a controller in {directory} needs it, because controller ports "
            "can't change after kraft.version is upgraded. Free the port and try again."
        )

    controllers = previous_ports if previous_ports and not taken else _free_ports(count)
    voters = ",".join(
        f"{node_id}@127.0.0.1:{controller_port}" for node_id, controller_port in enumerate(controllers, 1)
    )
    return [
        LocalNode(
            node_id,
            clients[node_id - 1],
            node_dir := directory.resolve() / f"node-{node_id}",
            with_overrides(
                {
                    "node.id": str(node_id),
                    "process.roles": "broker,controller",
                    "listeners": f"PLAINTEXT://localhost:{clients[node_id - 1]},"
                    f"CONTROLLER://127.0.0.1:{controllers[node_id - 1]}",
                    "controller.listener.names": "CONTROLLER",
                    "controller.quorum.voters": voters,
                    "log.dirs": f"{node_dir}/data",
                    "default.replication.factor": str(min(count, _REPLICAS_MAX)),
                    "min.insync.replicas": str(2 if count >= _REPLICAS_MAX else 1),
                    "offsets.topic.replication.factor": str(min(count, _REPLICAS_MAX)),
                    "transaction.state.log.replication.factor": str(min(count, _REPLICAS_MAX)),
                    "transaction.state.log.min.isr": str(min(count, _REPLICAS_MAX - 1)),
                    "share.coordinator.state.topic.replication.factor": str(min(count, _REPLICAS_MAX)),
                    "share.coordinator.state.topic.min.isr": str(min(count, _REPLICAS_MAX - 1)),
                    "group.initial.rebalance.delay.ms": "0",
                    "group.streams.topology.description.plugin.class": TOPOLOGY_DESCRIPTIONS,
                    **metrics_properties(metrics_port and metrics_port + node_id - 1),
                },
                overrides,
            ),
        )
        for node_id in range(1, count + 1)
    ]


def prepare(nodes: Sequence[LocalNode]) -> None:
    """Write the nodes' properties and format their directories.

    Raises ConfigException, StorageError, OSError.
    """
    disk = LocalDisk(_raise_removal_error)
    entropy = SystemEntropy()

    directories = load_log_directories(disk, [node.settings["log.dirs"] for node in nodes])
    cluster_ids = [meta.cluster_id for meta in directories.formatted.values() if meta.cluster_id]
    options = FormatOptions(
        cluster_id=cluster_ids[0] if cluster_ids else format_uuid(entropy.uuid()), ignore_formatted=True
    )

    for node in nodes:
        now_ms = Clock().now().wall_ms
        node.directory.mkdir(DATA_DIRECTORY_MODE, parents=True, exist_ok=True)
        disk.replace(str(node.properties), format_properties(node.settings, now_ms))
        format_node(node_config(node.settings), options, disk, entropy, now_ms, lambda line: None)


def _earlier_controller_ports(directory: Path) -> list[int]:
    """Return the previous run's controller ports. Every node's properties file lists them all."""
    for path in sorted(directory.glob("node-*/server.properties")):
        return [address.port for address in node_config(read_properties_file(str(path))).voters.values()]
    return []


def _has_dynamic_quorum(directory: Path) -> bool:
    """Return whether the metadata log records the voters and their ports. Raises ConfigException."""
    for path in sorted(directory.glob(f"node-*/data/{METADATA_PARTITION_DIRECTORY}/{QUORUM_STATE_FILE}")):
        try:
            if is_dynamic_quorum_state(path.read_bytes()):
                return True
        except (OSError, QuorumStateError) as error:
            raise ConfigException(f"Can't read {path}: {error}") from error
    return False


def _client_ports(count: int, port: int) -> list[int]:
    if not port:
        return _free_ports(count)
    ports = list(range(port, port + count))
    taken = [port for port in ports if not is_free(port)]
    if taken:
        raise ConfigException(f"Port {taken[0]} is in use. Choose different ports with --port.")
    return ports


def _free_ports(count: int) -> list[int]:
    ports: set[int] = set()
    while len(ports) < count:
        ports.add(free_port())
    return sorted(ports)


def _raise_removal_error(path: str, error: OSError) -> None:
    raise error
