"""A controller and two brokers with generated logs. The application topics start on broker 1 only."""

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from tests.support.aged import shapes
from tests.support.aged.logs import age_metadata, age_partition, imported
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.waiting import wait_until
from tests.system.tiering.aiven import plugin_settings

from bench.cases.tiering import CHUNK_CACHE
from bench.harness.contenders import Contender
from bench.harness.nodes import Nodes
from bench.loads.client import BlockingClient
from ottla.client.blocking import Admin
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest, TopicPartitions
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.server.config.tiering import URL

READINGS = TopicPartition("readings", 0)
BILLS = TopicPartition("bills", 0)
IMPORTED = TopicPartition("imported", 0)
WARDS = [TopicPartition("wards", index) for index in range(20)]
"""Small transactional logs. Together, they are as large as one of the other logs."""
OFFSETS = TopicPartition(GROUP_METADATA_TOPIC, 0)
TRANSACTION_STATES = TopicPartition(TRANSACTION_STATE_TOPIC, 0)
YOUNG = TopicPartition("young", 0)
"""An empty partition that both brokers replicate from the start."""

PATIENCE_S = 900
_BYTES_PER_WEEK = 120_000_000
"""The log size that corresponds to one week of metadata. The metadata log grows in proportion."""
_SETTINGS = {
    "auto.leader.rebalance.enable": "false",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "log.initial.task.delay.ms": "0",
    "log.cleaner.backoff.ms": "500",
    "log.retention.check.interval.ms": "500",
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": "500",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "2",
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
}


@dataclass
class AgedCluster:
    """The running cluster. `directory` holds the nodes' disks, tiered storage, backups and standbys."""

    nodes: Nodes
    admin: Admin
    directory: Path
    apache: bool

    def broker(self, broker_id: int) -> OttlaNode:
        return self.nodes.each[broker_id - 1]

    def ask(self, broker_id: int, request: Message) -> Any:
        with closing(BlockingClient(self.broker(broker_id).port)) as client:
            return client.ask(request)

    def disks(self, broker_id: int) -> list[Path]:
        return [self.directory / f"node-{broker_id}-{disk}" for disk in "ab"]

    def log(self, broker_id: int, partition: TopicPartition) -> Path:
        """Wait until a replica's directory exists, and return its path."""
        paths = [disk / f"{partition.topic}-{partition.partition}" for disk in self.disks(broker_id)]
        return wait_until(lambda: next(filter(Path.exists, paths), None))

    def prefer(self, broker_id: int, *partitions: TopicPartition) -> None:
        """Assign the partitions to both brokers, with `broker_id` as the preferred leader."""
        errors = self.admin.alter_reassignments(dict.fromkeys(partitions, (broker_id, 3 - broker_id)))
        assert not any(errors.values()), errors

    def elect(self, partition: TopicPartition) -> None:
        """Request a preferred election through broker 2."""
        topic = TopicPartitions(topic=partition.topic, partitions=[partition.partition])
        self.ask(2, ElectLeadersRequest(topic_partitions=[topic]))

    def lead(self, broker_id: int, partition: TopicPartition) -> None:
        """Make a broker the leader of a single-partition topic, and wait until its metadata shows that."""
        self.prefer(broker_id, partition)
        self.elect(partition)
        request = MetadataRequest(topics=[MetadataRequestTopic(name=partition.topic)])
        wait_until(lambda: self.ask(broker_id, request).topics[0].partitions[0].leader_id, equals=broker_id)

    def wait_until_in_sync(self) -> None:
        """Wait until both brokers are in sync for all partitions except the imported one."""

        def lagging() -> set[str]:
            topics = self.ask(1, MetadataRequest(topics=None)).topics
            return {
                topic.name
                for topic in topics
                for partition in topic.partitions
                if len(partition.isr_nodes) < 2
            }

        wait_until(lagging, equals={IMPORTED.topic}, timeout_s=PATIENCE_S, interval_s=0.1)

    def wait_until_watched(self, broker_id: int) -> None:
        """Wait until the controller would notice a crash of this broker. Apache Kafka's doesn't watch."""

        def is_watched() -> bool:
            log = self.nodes.controllers[0].output_since_start.decode()
            since_start = log.rpartition(f"new incarnation of broker {broker_id}.")[2]
            return bool(re.search(rf"Broker {broker_id} at epoch \d+ responds", since_start))

        if not self.apache:
            wait_until(is_watched)

    def wait_for_coordinators(self, broker_id: int) -> None:
        """Wait until a broker has loaded all groups and transactional ids."""

        def loaded() -> tuple[int, int]:
            groups = self.ask(broker_id, ListGroupsRequest()).groups
            return len(groups), len(self.ask(broker_id, ListTransactionsRequest()).transaction_states)

        expected = shapes.GROUPS, shapes.TRANSACTIONAL_IDS
        wait_until(loaded, equals=expected, timeout_s=PATIENCE_S, interval_s=0.1)


@contextmanager
def aged_cluster(contender: Contender, size: int) -> Iterator[AgedCluster]:
    """Start a cluster in which each log has an active segment of `size` bytes.

    `__consumer_offsets` also has a day of transaction markers, which doesn't depend on the segment size.
    """
    with (
        TemporaryDirectory(prefix="aged-") as directory,
        contender.new(2, _settings(contender, Path(directory)), controllers=1) as nodes,
    ):
        _start(nodes)
        with Admin(bootstrap_servers=nodes.bootstrap) as admin:
            cluster = AgedCluster(nodes, admin, Path(directory), contender.apache)
            _create_topics(cluster)
            for node in (*reversed(nodes.each), *nodes.controllers):
                node.stop(PATIENCE_S)

            _age(cluster, size, int(shapes.MARKERS_PER_DAY * contender.scale))
            os.sync()  # otherwise the first operation would wait for these writes

            _start(nodes)
            cluster.wait_for_coordinators(1)
            yield cluster


def _settings(contender: Contender, directory: Path) -> Mapping[str, str]:
    tier = directory / "tier"
    tier.mkdir()
    store = plugin_settings(tier) | CHUNK_CACHE if contender.apache else {URL: str(tier)}
    return _SETTINGS | store | {"log.dirs": f"{directory}/node-{{id}}-a,{directory}/node-{{id}}-b"}


def _start(nodes: Nodes) -> None:
    nodes.start()
    for node in nodes.each:
        node.wait_until_started(PATIENCE_S)


def _create_topics(cluster: AgedCluster) -> None:
    create = cluster.admin.create_topic
    create(WARDS[0].topic, assignment={ward.partition: [1] for ward in WARDS})
    for partition in (READINGS, BILLS, IMPORTED):
        create(partition.topic, assignment={0: [1]})
    for partition in (OFFSETS, TRANSACTION_STATES):
        create(partition.topic, assignment={0: [1, 2]}, configs={"cleanup.policy": "compact"})
    create(YOUNG.topic, assignment={0: [1, 2]})

    cluster.nodes.append(YOUNG.topic, 100, acks=-1)  # both brokers have now created their logs


def _age(cluster: AgedCluster, size: int, markers: int) -> None:
    age_partition([cluster.log(1, READINGS)], shapes.readings(), size)
    age_partition([cluster.log(1, BILLS)], shapes.transactions(), size)
    age_partition([cluster.log(1, IMPORTED)], shapes.readings(), size, imported())
    for ward in WARDS:
        age_partition([cluster.log(1, ward)], shapes.transactions(), size // len(WARDS))

    for partition, batches, marker_count in (
        (OFFSETS, shapes.offset_commits(WARDS[0].topic), markers),
        (TRANSACTION_STATES, shapes.transaction_states(BILLS.topic), 0),
    ):
        replicas = [cluster.log(1, partition), cluster.log(2, partition)]
        age_partition(replicas, batches, size, marker_count=marker_count)
    age_metadata(list(cluster.directory.glob("node-*-a")), days=7 * size / _BYTES_PER_WEEK)
