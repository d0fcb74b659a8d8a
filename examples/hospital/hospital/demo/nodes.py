"""Kafka node configuration. The first three nodes are also controllers, and the rest are only brokers."""

from pathlib import Path
from typing import Final

from hospital.demo.ports import Ports

CLUSTER_ID: Final = "aG9zcGl0YWwtZXhhbXBsZQ"
_SHARED: Final = {
    "log.dirs": "data",
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "BROKERS",
    "listener.security.protocol.map": "CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "auto.create.topics.enable": "false",
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    # Small segments speed up coordinator failover. Other topics keep the 1 GiB default, which suits tiered
    # storage.
    "offsets.topic.segment.bytes": "16777216",
    "transaction.state.log.segment.bytes": "16777216",
    "share.coordinator.state.topic.segment.bytes": "16777216",
    # Kafka's defaults use more partitions and longer delays than one ward needs.
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "share.coordinator.state.topic.num.partitions": "3",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "3",
    "remote.log.manager.task.interval.ms": "5000",
    "leader.imbalance.check.interval.seconds": "10",
    "group.initial.rebalance.delay.ms": "0",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.topology.description.plugin.class": (
        "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"
    ),
}


def node_properties(node: int, ports: Ports, tier: Path) -> dict[str, str]:
    listeners = ["clients", "brokers"] + ["controller"] * (node <= 3)
    return {
        "node.id": str(node),
        "process.roles": "broker,controller" if node <= 3 else "broker",
        "listeners": ",".join(f"{name.upper()}://{ports.address(f'{name}-{node}')}" for name in listeners),
        "controller.quorum.voters": ",".join(
            f"{voter}@{ports.address(f'controller-{voter}')}" for voter in (1, 2, 3)
        ),
        "ottla.remote.log.storage.url": str(tier),
        **_SHARED,
    }
