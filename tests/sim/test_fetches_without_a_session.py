"""Tests that a sessionless fetch gets the same response on a reused connection as on a new one."""

import asyncio
from contextlib import closing
from copy import deepcopy
from random import Random
from typing import Any

import pytest

from ottla.client.core.admin.acls import create_acls
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.quotas import alter_quotas
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.producer import Producer
from ottla.net.channel import Channel
from ottla.protocol.acls import ALL_OPERATIONS, Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.messages import alter_partition_reassignments_request as reassignments
from ottla.protocol.wire.messages import delete_records_request as deletions
from ottla.protocol.wire.messages.delete_acls_request import DeleteAclsFilter, DeleteAclsRequest
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.server.core.replication.config import RACK_AWARE
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.members import CLIENT_PORT
from tests.server.core.log.a_log import a_batch
from tests.sim.small_cluster import SmallCluster, in_a_cluster
from tests.support.seeded import blocks

pytestmark = pytest.mark.integration

_STABLE, _RECREATED = _TOPICS = "stable", "recreated"
_PARTITIONS = 3
_TOPIC_CONFIGS = {"internal.segment.bytes": "400", "retention.ms": "-1"}
_SETTINGS = {
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "allow.everyone.if.no.acl.found": "true",
    "log.retention.check.interval.ms": "300",
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "2000",
}
_SETTLING_S = 2.5
"""A follower can need its backoff of 1 s, plus a waiting fetch of 0.5 s, to reach a new leader."""
_ANY = 1


class Changes:
    """Everything in a cluster that can change the response of `broker` to a fetch."""

    def __init__(self, cluster: SmallCluster, producer: Producer, random: Random) -> None:
        self.cluster = cluster
        self.broker = cluster.members.brokers[0]
        self._producer = producer
        self._random = random
        self._is_in_transaction = False
        self._call = cluster.client.call

    def replicas(self) -> list[Partition]:
        return [
            replica for topic in _TOPICS for replica in partitions_of(self.broker.running).of_topic(topic)
        ]

    async def produce(self) -> None:
        for replica in self._random.sample(self.replicas(), 3):
            for broker in self.cluster.members.brokers:
                await self.cluster.ask(broker, _one_record(replica))

    async def begin_or_end_transaction(self) -> None:
        if self._is_in_transaction:
            await self._random.choice([self._producer.commit_transaction, self._producer.abort_transaction])()
        else:
            self._producer.begin_transaction()
            await self._producer.send(_STABLE, b"x", partition=self._random.randrange(_PARTITIONS))
        self._is_in_transaction = not self._is_in_transaction

    async def move_replicas_and_leader(self) -> None:
        ids = [broker.config.node_id for broker in self.cluster.members.brokers]
        partition = reassignments.ReassignablePartition(
            partition_index=self._random.randrange(_PARTITIONS), replicas=self._random.sample(ids, 2)
        )
        topic = reassignments.ReassignableTopic(name=_RECREATED, partitions=[partition])
        await self.cluster.ask(self.broker, reassignments.AlterPartitionReassignmentsRequest(topics=[topic]))
        await self.cluster.ask(self.broker, ElectLeadersRequest(topic_partitions=None))

    async def truncate(self) -> None:
        """Let the broker append records and lose its leaderships before any follower has copied them."""
        others = [machine.host for machine in self.cluster.members.machines if machine is not self.broker]
        routes = [route for host in others for route in ((host, self.broker.host), (self.broker.host, host))]
        self.cluster.world.network.cut(routes)
        for replica in self.replicas():
            await self.cluster.ask(self.broker, _one_record(replica))
        await asyncio.sleep(4)
        self.cluster.world.network.restore(routes)
        await asyncio.sleep(4)
        await self.cluster.ask(self.broker, ElectLeadersRequest(topic_partitions=None))

    async def expire_segments(self) -> None:
        for retention_bytes in ("0", "-1"):
            for name in _TOPICS:
                topic = ConfigResource(ConfigResourceType.TOPIC, name)
                await self._call(alter_configs(topic, {"retention.bytes": retention_bytes}, []))
            await asyncio.sleep(0.5)

    async def delete_records(self) -> None:
        name, index = self._random.choice(self.replicas()).topic_partition
        partition = deletions.DeleteRecordsPartition(partition_index=index, offset=-1)
        topic = deletions.DeleteRecordsTopic(name=name, partitions=[partition])
        for broker in self.cluster.members.brokers:
            await self.cluster.ask(broker, deletions.DeleteRecordsRequest(topics=[topic]))

    async def recreate_topic(self) -> None:
        await self._call(delete_topics([_RECREATED]))
        await self._call(create_topic(_RECREATED, _PARTITIONS, 3, configs=_TOPIC_CONFIGS))

    async def deny_reading(self) -> None:
        scope = ResourceType.TOPIC, self._random.choice(_TOPICS), PatternType.LITERAL, "User:*", "*"
        allowed = Acl(*scope, ALL_OPERATIONS, PermissionType.ALLOW)
        await self._call(create_acls([allowed, Acl(*scope, Operation.READ, PermissionType.DENY)]))

    async def allow_reading(self) -> None:
        every_acl = DeleteAclsFilter(
            resource_type_filter=_ANY,
            resource_name_filter=None,
            pattern_type_filter=_ANY,
            principal_filter=None,
            host_filter=None,
            operation=_ANY,
            permission_type=_ANY,
        )
        await self.cluster.ask(self.broker, DeleteAclsRequest(filters=[every_acl]))

    async def set_quota(self) -> None:
        rate = self._random.choice([None, 300, 100_000])
        await self._call(alter_quotas((("client-id", "consumer"),), {"consumer_byte_rate": rate}))


def _one_record(replica: Partition) -> ProduceRequest:
    data = PartitionProduceData(index=replica.topic_partition.partition, records=a_batch(b"x" * 100))
    return ProduceRequest(
        acks=1, topic_data=[TopicProduceData(topic_id=replica.topic_id, partition_data=[data])]
    )


class Consumer:
    """Mostly repeats its last request at the end of each log, and compares each response."""

    def __init__(self, changes: Changes, random: Random) -> None:
        self._changes = changes
        self._random = random
        self.channel = self._new_channel()
        self._version = random.randint(4, 18)
        self._request = FetchRequest(min_bytes=1, isolation_level=random.randrange(2))
        self.compared = 0

    def catch_up(self) -> None:
        """Name all partitions of the broker, each at the end of what the consumer may read."""
        self._request.topics = []
        for replica in self._changes.replicas():
            name, index = replica.topic_partition
            end = replica.last_stable_offset if self._request.isolation_level else replica.high_watermark
            partition = FetchPartition(partition=index, fetch_offset=end, partition_max_bytes=1_000)
            partition.current_leader_epoch = replica.replica.epoch if index else -1
            if replica.leader is not None or self._version >= 11:
                self._request.topics.append(
                    FetchTopic(topic=name, topic_id=replica.topic_id, partitions=[partition])
                )

    def vary(self) -> None:
        """Change the order of the partitions, `max_bytes`, and one other field of the request."""
        random, request = self._random, self._request
        random.shuffle(request.topics)
        request.max_bytes = random.choice([0, 200, 400, 100_000])
        if not request.topics:
            return
        if random.random() < 0.2:
            request.topics.insert(0, deepcopy(request.topics[-1]))
        partition = request.topics[0].partitions[0]
        target, field, value = random.choice(
            [
                (partition, "partition", random.randrange(_PARTITIONS + 1)),
                (partition, "fetch_offset", partition.fetch_offset + random.choice([-2, -1, 1])),
                (partition, "partition_max_bytes", random.choice([0, 200])),
                (partition, "current_leader_epoch", random.randint(-2, 3)),
                (partition, "last_fetched_epoch", random.randint(0, 3)),
                (request, "topics", request.topics[1:]),
                (request, "isolation_level", 1 - request.isolation_level),
                (
                    request,
                    "rack_id",
                    random.choice(["", "", "", self._changes.cluster.members.brokers[1].host]),
                ),
                (self, "_version", random.randint(4, 18)),
            ]
        )
        setattr(target, field, value)
        if self._version < 12:
            for topic in request.topics:
                topic.partitions[0].last_fetched_epoch = -1

    async def compare(self) -> None:
        """Compare with a new connection, also with one that opens a session and so reads each partition."""
        request = self._request
        opening = deepcopy(request)
        opening.session_epoch = 0 if self._version >= 7 else -1
        self._check(
            *await asyncio.gather(self._ask(request), self._ask_anew(request), self._ask_anew(opening))
        )

    async def compare_waiting(self) -> None:
        request = deepcopy(self._request)
        request.max_wait_ms = 1_500
        request.min_bytes = self._random.choice([1, 300])
        self._check(*await asyncio.gather(self._ask(request), self._ask_anew(request)))

    def _check(self, used: Any, *new: Any) -> None:
        for expected in new:
            expected.session_id = 0
            if not (used.throttle_time_ms or expected.throttle_time_ms):  # they share one quota
                for topic, expected_topic in zip(used.responses, expected.responses, strict=True):
                    assert topic == expected_topic, f"{topic}\n{expected_topic}"
                assert used == expected
                self.compared += 1

    async def _ask(self, request: FetchRequest) -> Any:
        response = await self.channel.request(request, version=self._version)
        await asyncio.sleep(response.throttle_time_ms / 1_000)
        return response

    async def _ask_anew(self, request: FetchRequest) -> Any:
        with closing(self._new_channel()) as channel:
            await channel.open()
            return await channel.request(request, version=self._version)

    def _new_channel(self) -> Channel:
        return Channel(self._changes.broker.host, CLIENT_PORT, "consumer")


async def _fetch_amid_changes(changes: Changes, random: Random) -> None:
    steps = [
        *[changes.produce, changes.begin_or_end_transaction] * 4,
        *[changes.move_replicas_and_leader, changes.expire_segments, changes.allow_reading] * 2,
        changes.truncate,
        changes.delete_records,
        changes.recreate_topic,
        changes.deny_reading,
        changes.set_quota,
    ]
    random.shuffle(steps)
    consumer = Consumer(changes, random)
    await consumer.channel.open()
    for change in steps:
        consumer.catch_up()
        for _ in range(2):  # a partition is idle from its second read on
            await consumer.compare()
        waiting = [asyncio.create_task(consumer.compare_waiting())] if random.random() < 0.5 else []
        await asyncio.sleep(0.2)
        await asyncio.gather(change(), *waiting)
        await asyncio.sleep(_SETTLING_S)
        for _ in range(4):
            await consumer.compare()
            consumer.vary()
    consumer.channel.close()
    assert consumer.compared > 4 * len(steps)


@pytest.mark.parametrize("seed", blocks(40, quick=2))
def test_a_reused_connection_gets_the_same_responses_as_a_new_one(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def check(cluster: SmallCluster) -> None:
        random = Random(seed)
        for name in _TOPICS:
            await cluster.client.call(create_topic(name, _PARTITIONS, 3, configs=_TOPIC_CONFIGS))
        settings = cluster.members.settings("writer")
        async with Producer(
            **settings, transactional_id="writer", transaction_timeout_ms=900_000
        ) as producer:
            await asyncio.sleep(_SETTLING_S)
            await _fetch_amid_changes(Changes(cluster, producer, random), random)

    monkeypatch.setattr("ottla.sim.disk._CACHED_S", 1e6)  # a response leaves out records that are not cached
    in_a_cluster(check, _SETTINGS | ({"replica.selector.class": RACK_AWARE} if seed % 2 else {}))
