"""Runs a chain on a single node and on a cluster, each with its full set of faults."""

from typing import Any, Final

from ottla.client.core.admin.topics import create_topic
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members
from ottla.sim.machine import SimMachine
from tests.sim.scenarios.chain.levels import LEVELS, PARTITIONS
from tests.sim.scenarios.chain.member import BROKER_SETTINGS
from tests.sim.scenarios.chain.workload import Chain
from tests.sim.scenarios.cluster.continuous_producer import ContinuousProducer
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun
from tests.sim.scenarios.scenario import NodeRun, Workload
from tests.sim.scenarios.single_node import HOST, PORT
from tests.sim.scenarios.topics import TopicKind

_SEGMENT_BYTES: Final = "5000"


class NodeChainRun(NodeRun):
    """A chain on a node that flushes each batch.

    Without flushing, a power loss could keep half of a transaction.
    """

    _topics = tuple(
        TopicKind(level, PARTITIONS, {"internal.segment.bytes": [_SEGMENT_BYTES]}) for level in LEVELS
    )

    def _create_machine(self, settings: dict[str, str]) -> SimMachine:
        own = {"log.flush.interval.messages": "1", "transaction.state.log.num.partitions": "2"}
        return super()._create_machine(settings | BROKER_SETTINGS | own)

    def _clients(self) -> list[Workload]:
        self._chain = Chain(_client_settings, self._world)
        return [self._chain]

    async def _restart(self) -> None:
        await super()._restart()
        await self._chain.rewind_to()

    def _operations(self) -> int:
        return self._chain.key_count


def _client_settings(client: str) -> dict[str, Any]:
    return {"bootstrap_servers": f"{HOST}:{PORT}", "client_id": client, "request_timeout_ms": 5_000}


class ClusterChainRun(ClusterRun):
    """A chain on a cluster. Faults that destroy records on purpose only affect a separate topic."""

    def _create_members(self, settings: dict[str, str]) -> Members:
        # This scenario has more partitions, so the metadata batch of a leader change is larger.
        own = {"internal.metadata.log.segment.bytes": "20000"}
        return super()._create_members(settings | BROKER_SETTINGS | own)

    async def _create(self) -> list[TopicPartition]:
        partitions = await super()._create()
        admin = self._members.connect("admin")
        configs = {"min.insync.replicas": "2", "internal.segment.bytes": _SEGMENT_BYTES}
        for level in LEVELS:
            await admin.call(create_topic(level, PARTITIONS, len(self._members.brokers), configs=configs))
        await admin.close()
        return partitions

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        settings = self._members.settings
        world = self._world
        self._chain = Chain(settings, world)
        return [self._chain, ContinuousProducer("p0", settings("p0"), partitions, self._delivery, world)]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions)]

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return []

    async def _restart_all(self) -> None:
        await super()._restart_all()
        await self._chain.rewind_to()

    def _operations(self) -> int:
        return self._chain.key_count
