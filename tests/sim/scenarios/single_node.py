"""A simulated machine that runs one node as both controller and broker."""

from ottla.protocol.uuid import format_uuid
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

HOST = "node"
PORT = 9092
CONTROLLER_PORT = 9093
DATA = "/data"
_SESSION_MS = 3_000


def single_node(world: SimWorld, overrides: dict[str, str] | None = None) -> SimMachine:
    """Add a formatted machine to the simulation. `overrides` are Kafka configurations."""
    machine = world.add(HOST, _config(overrides or {}))
    machine.format(format_uuid(world.entropy.uuid()), standalone=True)
    return machine


def _config(overrides: dict[str, str]) -> NodeConfig:
    return node_config(
        {
            "node.id": "1",
            "process.roles": "broker,controller",
            "listeners": f"PLAINTEXT://{HOST}:{PORT},CONTROLLER://{HOST}:{CONTROLLER_PORT}",
            "advertised.listeners": f"PLAINTEXT://{HOST}:{PORT},CONTROLLER://{HOST}:{CONTROLLER_PORT}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.bootstrap.servers": f"{HOST}:{CONTROLLER_PORT}",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "log.dirs": DATA,
            "offsets.topic.num.partitions": "3",
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "group.initial.rebalance.delay.ms": "0",
            "broker.session.timeout.ms": str(_SESSION_MS),
            "broker.heartbeat.interval.ms": "500",
            **overrides,
        }
    )
