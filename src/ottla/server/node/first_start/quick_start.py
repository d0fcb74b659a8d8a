"""Sets up a single node that needs no configuration and is formatted on first use."""

import logging
import os
from collections.abc import Collection, Iterable
from typing import Final, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.protocol.uuid import format_uuid
from ottla.server.config.broker_checks import metrics_listener
from ottla.server.config.definitions import TOPOLOGY_DESCRIPTIONS
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.roles.resources import Platform
from ottla.server.node.system.ports import free_port, is_free

_log = logging.getLogger("kafka.server.KafkaRaftServer")
_PORT_SEARCH_RANGE: Final = 100
ONE_REPLICA: Final = {
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
}
"""The settings that a single broker needs in order to create its coordinators' internal topics."""
ALONE: Final = {
    **ONE_REPLICA,
    "group.initial.rebalance.delay.ms": "0",
    "group.consumer.assignment.interval.ms": "0",
    "group.streams.assignment.interval.ms": "0",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.topology.description.plugin.class": TOPOLOGY_DESCRIPTIONS,
}
"""Defaults for a single node: internal topics have one replica, and new groups start without delay."""


class Ports(NamedTuple):
    """A node's client port and controller port."""

    broker: int
    controller: int


def single_node_properties(directory: str, ports: Ports) -> dict[str, str]:
    """Return the configuration for a single node that only serves clients on this machine.

    Raises ConfigException if the directory holds a local cluster, because a single node would mistake the
    subdirectory node-1 for a partition.
    """
    if os.path.exists(f"{directory}/node-1/server.properties"):
        raise ConfigException(
            f"{directory} contains a cluster. Start it with --nodes, or choose another --dir."
        )
    return {
        "node.id": "1",
        "process.roles": "broker,controller",
        "listeners": f"PLAINTEXT://localhost:{ports.broker},CONTROLLER://127.0.0.1:{ports.controller}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{ports.controller}",
        "log.dirs": os.path.abspath(directory),
        **ALONE,
    }


def choose_ports(port: int, reserved: Collection[int] = ()) -> Ports:
    """Return the client port (`port`, or any free port for 0) and a nearby port for the controller.

    The controller avoids the `reserved` ports, which are opened later. Raises ConfigException.
    """
    port = port or free_port()
    for controller in range(port + 1, min(port + _PORT_SEARCH_RANGE, 65_536)):
        if controller not in reserved and is_free(controller):
            return Ports(port, controller)
    raise ConfigException(
        f"There is no free port near {port} for the controller. Choose another with --port."
    )


def metrics_properties(port: int) -> dict[str, str]:
    """Return the settings that serve metrics on `port`.

    The result is empty if `port` is 0 or already in use. In the latter case, a warning is logged.
    """
    if not port:
        return {}
    if port > 65_535 or not is_free(port):
        _log.warning("Can't serve metrics on port %d. Choose another with --metrics-port.", port)
        return {}
    return {"ottla.metrics.listener": f"localhost:{port}"}


def format_metrics_urls(configs: Iterable[NodeConfig]) -> str:
    """Return a line of output that lists the nodes' metrics URLs, or "" if there are none."""
    urls = []
    for host, port in filter(None, (metrics_listener(config.values) for config in configs)):
        url_host = f"[{host}]" if ":" in host else host or "localhost"
        urls.append(f"http://{url_host}:{port}/metrics")
    return f"  metrics  {' '.join(urls)}\n" if urls else ""


def is_formatted(config: NodeConfig, platform: Platform) -> bool:
    return platform.disk.exists(f"{config.metadata_log_dir}/meta.properties")


def format_on_first_use(config: NodeConfig, platform: Platform) -> None:
    """Format the directories unless they are already formatted. Raises StorageError, OSError."""
    if is_formatted(config, platform):
        return

    from ottla.server.node.first_start.formatting import format_node
    from ottla.server.node.storage.formatter import FormatOptions

    options = FormatOptions(
        cluster_id=format_uuid(platform.entropy.uuid()),
        standalone=not config.voters,
        ignore_formatted=True,
    )
    format_node(
        config, options, platform.disk, platform.entropy, platform.clock.now().wall_ms, lambda line: None
    )
