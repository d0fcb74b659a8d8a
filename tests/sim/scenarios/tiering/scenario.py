"""Cluster simulations with tiered topics, whose segments are removed from local disk within seconds."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final

from ottla.client.core.admin.topics import delete_topics
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.machine import SimMachine
from tests.sim.scenarios.cluster.lost_disk_scenario import LostDiskRun
from tests.sim.scenarios.cluster.scenario import ORDER_PARTITIONS, Client, ClusterOptions, ClusterRun
from tests.sim.scenarios.cluster.transfer_producers import LEDGER
from tests.sim.scenarios.tiering.checker import StoreChecker
from tests.sim.scenarios.tiering.clients import DirectoryMover, HistoryReader
from tests.sim.scenarios.tiering.store import SimObjects

_TIERED: Final = (*ORDER_PARTITIONS, *LEDGER)
_SETTINGS: Final = {
    "ottla.remote.log.storage.url": "/store",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "2",
    "log.initial.task.delay.ms": "0",
    "log.dirs": "/data,/more",
}
_SETTING_CHOICES: Final = {
    "remote.log.manager.task.interval.ms": ("300", "1000"),
    "follower.fetch.last.tiered.offset.enable": ("false", "true"),
    "rsm.config.chunk.size": ("500", "4194304"),
}
_TOPIC_CHOICES: Final = {
    "remote.storage.enable": ("true",),
    "internal.segment.bytes": ("3000",),
    "segment.ms": ("1000", "3000"),
    "local.retention.bytes": ("1", "3000"),
    "local.retention.ms": ("1000", "5000"),
}


class TieredRun(ClusterRun):
    """The usual faults, a store that fails, and moves between two log directories."""

    def __init__(self, seed: int, options: ClusterOptions) -> None:
        super().__init__(seed, options)
        brokers = self._members.brokers
        self._store = SimObjects(self._world.random, [broker.host for broker in brokers])
        for broker in brokers:
            broker.object_store = self._store
        self._starts.watch(LEDGER)
        self._checker = StoreChecker(self._store, brokers, self._starts, _TIERED)

    def _create_members(self, settings: dict[str, str]) -> Members:
        return super()._create_members(settings | _SETTINGS | self._draw(_SETTING_CHOICES))

    def _draw_topic_configs(self) -> dict[str, str]:
        return super()._draw_topic_configs() | self._draw(_TOPIC_CHOICES)

    def _draw(self, choices: Mapping[str, Sequence[str]]) -> dict[str, str]:
        return {name: self._world.random.choice(values) for name, values in choices.items()}

    def _admit(self, fault: Fault, machine: SimMachine) -> bool:
        """Leave out bit rot, because `BitRot` repairs only replicas in the first log directory."""
        return fault.kind is not Kind.ROT and super()._admit(fault, machine)

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        mover = DirectoryMover(self._members, _TIERED, self._world.random)
        return [*super()._writers(partitions), self._store, mover]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        historian = HistoryReader(self._members, partitions, self._delivery, self._world.random)
        return [*super()._readers(partitions), historian]

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return []

    async def _watch(self) -> None:
        await asyncio.gather(super()._watch(), self._checker.watch())

    async def _stop(self) -> None:
        await self._checker.until_only_history_is_left()
        self._checker.forget_partitions()
        admin = self._members.connect("admin")
        await admin.call(delete_topics(sorted({partition.topic for partition in _TIERED})))
        await admin.close()
        await self._checker.until_only_history_is_left()
        await super()._stop()


class TieredLostDiskRun(TieredRun, LostDiskRun):
    """Brokers with replaced disks continue after the history, and must then serve it."""
