"""Simulation of a cluster with a share group, whose workers and brokers die."""

from typing import Final

from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.topics import create_topic
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import SHARE_GROUP_STATE_TOPIC
from ottla.server.core.shares.dead_letter_queue import ENABLE
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.cluster.members import Members
from tests.sim.scenarios.cluster.continuous_producer import ContinuousProducer
from tests.sim.scenarios.cluster.dead_letters import DEAD_LETTERS, GROUP_CONFIGS, read_dead_letters
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun
from tests.sim.scenarios.cluster.share_workers import (
    DELIVERIES_MAX,
    LOCK_S,
    ShareAuditor,
    ShareChecker,
    ShareWorkers,
)

_STATE_PARTITIONS: Final = 2
_SETTINGS: Final = {
    "group.share.delivery.count.limit": str(DELIVERIES_MAX),
    "group.share.min.record.lock.duration.ms": "1000",
    "group.share.record.lock.duration.ms": str(int(LOCK_S * 1000)),
    "group.share.min.session.timeout.ms": "1000",
    "group.share.session.timeout.ms": "5000",
    "group.share.min.heartbeat.interval.ms": "500",
    "group.share.heartbeat.interval.ms": "500",
    "group.share.assignment.interval.ms": "0",
    "share.coordinator.state.topic.num.partitions": str(_STATE_PARTITIONS),
    "share.coordinator.snapshot.update.records.per.snapshot": "20",
}


class ShareRun(ClusterRun):
    """Workers process what two producers write, under all faults of a cluster."""

    def _create_members(self, settings: dict[str, str]) -> Members:
        return super()._create_members(settings | _SETTINGS)

    async def _create(self) -> list[TopicPartition]:
        partitions = await super()._create()
        admin = self._members.connect("admin")
        group = ConfigResource(ConfigResourceType.GROUP, GROUP)
        kafka_defaults = {} if self._flushes else {"share.isolation.level": "read_uncommitted"}
        await admin.call(alter_configs(group, kafka_defaults | GROUP_CONFIGS, []))
        configs = {"min.insync.replicas": "2", "internal.segment.bytes": "20000", "retention.ms": "-1"}
        await admin.call(create_topic(SHARE_GROUP_STATE_TOPIC, _STATE_PARTITIONS, 3, configs=configs))
        configs = {"min.insync.replicas": "2", ENABLE: "true"}
        await admin.call(create_topic(DEAD_LETTERS[0].topic, len(DEAD_LETTERS), 3, configs=configs))
        await admin.close()
        return partitions

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        members = self._members
        world = self._world
        return [
            self._topic_churn,
            *(
                ContinuousProducer(name, members.settings(name), partitions, self._delivery, world)
                for name in ("p0", "p1")
            ),
        ]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions)]

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        members = self._members
        checker = ShareChecker(self._delivery)
        return [
            *(ShareWorkers(name, members.settings, checker, self._world) for name in ("w0", "w1", "w2")),
            ShareAuditor(
                members.connect("auditor"),
                checker,
                partitions,
                lambda: read_dead_letters(members.settings("letters")),
            ),
        ]
