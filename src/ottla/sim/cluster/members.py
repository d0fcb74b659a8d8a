"""The machines that make up a simulated cluster."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.settings import ClientSettings
from ottla.protocol.uuid import format_uuid
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

CLIENT_PORT = 9092
CONTROLLER_PORT = 9093
OFFSETS_PARTITIONS = 3
REQUEST_TIMEOUT_S = 5.0
"""How long a client waits for a response before it retries."""


@dataclass(frozen=True, slots=True)
class Members:
    """A cluster's brokers and its controllers, which form a static quorum."""

    cluster_id: str
    controllers: tuple[SimMachine, ...]
    brokers: tuple[SimMachine, ...]
    login: Mapping[str, Any] = field(default_factory=dict)
    """The arguments that clients use to authenticate."""

    @property
    def machines(self) -> tuple[SimMachine, ...]:
        return self.controllers + self.brokers

    def connect(self, client: str) -> Cluster:
        """Return a new client connection to the cluster. `client` is the client id."""
        settings = ClientSettings(**self.settings(client))
        return Cluster(settings.addresses, settings)

    def settings(self, client: str) -> dict[str, Any]:
        """Return the arguments that every client needs. `client` is the client id."""
        return {
            "bootstrap_servers": [f"{machine.host}:{CLIENT_PORT}" for machine in self.brokers],
            "client_id": client,
            "request_timeout_ms": int(REQUEST_TIMEOUT_S * 1000),
            **self.login,
        }


def create_cluster(world: SimWorld, controllers: int, brokers: int, settings: dict[str, str]) -> Members:
    """Create and format a cluster's machines. `settings` are Kafka settings to apply to every node."""
    members = add_machines(world, controllers, brokers, settings)
    for machine in members.machines:
        machine.format(members.cluster_id, standalone=False)
    return members


def add_machines(world: SimWorld, controllers: int, brokers: int, settings: dict[str, str]) -> Members:
    """Create a cluster's machines, with empty disks."""
    voters = {number: f"controller-{number}" for number in range(1, controllers + 1)}
    quorum = ",".join(f"{number}@{host}:{CONTROLLER_PORT}" for number, host in voters.items())
    cluster_id = format_uuid(world.entropy.uuid())

    def machine(host: str, number: int, role: str) -> SimMachine:
        return world.add(host, _config(host, number, role, quorum, settings))

    return Members(
        cluster_id,
        tuple(machine(host, number, "controller") for number, host in voters.items()),
        tuple(
            machine(f"broker-{number}", controllers + number, "broker") for number in range(1, brokers + 1)
        ),
    )


def _config(host: str, number: int, role: str, quorum: str, settings: dict[str, str]) -> NodeConfig:
    listener = {
        "controller": f"CONTROLLER://{host}:{CONTROLLER_PORT}",
        "broker": f"PLAINTEXT://{host}:{CLIENT_PORT}",
    }[role]

    return node_config(
        {
            "node.id": str(number),
            "process.roles": role,
            "listeners": listener,
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": quorum,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "log.dirs": "/data",
            "broker.rack": host,
            "offsets.topic.num.partitions": str(OFFSETS_PARTITIONS),
            "group.initial.rebalance.delay.ms": "0",
            **settings,
        }
    )
