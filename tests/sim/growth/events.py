"""Events that recur for as long as a cluster runs.

Each generator yields after every occurrence. An occurrence uses new names wherever an application could.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable
from functools import partial
from itertools import count

import pytest

from ottla.client import Acknowledgement, Producer, ShareConsumer
from ottla.client.core.admin.acls import create_acls, delete_acls
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.elections import elect_leaders
from ottla.client.core.admin.groups import delete_group
from ottla.client.core.admin.quorum import describe_quorum
from ottla.client.core.admin.quotas import alter_quotas
from ottla.client.core.admin.reassignments import alter_log_dirs, alter_reassignments
from ottla.client.core.admin.records import delete_records
from ottla.client.core.admin.scram import alter_credentials, salted_credential
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.protocol.acls import Acl, AclFilter, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.election_type import ElectionType
from ottla.protocol.wire.messages import streams_group_heartbeat_request as streams
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from tests.sim.small_cluster import ORDERS, SmallCluster, replica_at

Occurrences = AsyncGenerator[None, None]
Event = Callable[[SmallCluster], Occurrences]

_TOPIC = ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic)


async def idle_time(cluster: SmallCluster) -> Occurrences:
    while True:
        await asyncio.sleep(5)
        yield


async def records(cluster: SmallCluster) -> Occurrences:
    async with (
        Producer(**cluster.members.settings("writer")) as producer,
        cluster.consumer(group_id="ward") as consumer,
    ):
        while True:
            await producer.send(ORDERS.topic, bytes(1000))
            assert await consumer.poll()
            await consumer.commit()
            yield


async def committed_transactions(cluster: SmallCluster) -> Occurrences:
    producer = Producer(**cluster.members.settings("writer"), transactional_id="billing")
    async with (
        producer,
        cluster.consumer(
            group_id="ward", enable_auto_commit=False, isolation_level="read_uncommitted"
        ) as consumer,
    ):
        while True:
            async with producer.transaction():
                await producer.send(ORDERS.topic, b"x")
                (record,) = await consumer.poll()
                await producer.send_offsets(consumer.group_metadata, {ORDERS: record.offset + 1})
            yield


async def aborted_transactions(cluster: SmallCluster) -> Occurrences:
    producer = Producer(**cluster.members.settings("writer"), transactional_id="billing")
    async with producer, cluster.consumer(isolation_level="read_committed") as consumer:
        while True:
            with pytest.raises(LookupError):  # noqa: PT012  the exception aborts the transaction
                async with producer.transaction():
                    await producer.send(ORDERS.topic, b"x")
                    raise LookupError
            assert not await consumer.poll(timeout_ms=100)
            yield


async def new_producers(cluster: SmallCluster) -> Occurrences:
    await cluster.client.call(alter_quotas((("client-id", None),), {"producer_byte_rate": 1e9}))
    for number in count():
        async with Producer(**cluster.members.settings(f"writer-{number}")) as producer:
            await producer.send(ORDERS.topic, b"x")
        yield


async def new_transactional_ids(cluster: SmallCluster) -> Occurrences:
    for number in count():
        producer = Producer(**cluster.members.settings("writer"), transactional_id=f"billing-{number}")
        async with producer, producer.transaction():
            await producer.send(ORDERS.topic, b"x")
        yield


async def group_members(cluster: SmallCluster, protocol: str) -> Occurrences:
    """One member joins a group that stays, and another one leaves its own group to expire."""
    async with cluster.consumer(group_id="ward", group_protocol=protocol) as resident:
        await resident.poll(timeout_ms=1000)
        await cluster.produce(1)
        for number in count():
            async with cluster.consumer(group_id="ward", group_protocol=protocol) as visitor:
                await asyncio.gather(resident.poll(timeout_ms=4000), visitor.poll(timeout_ms=4000))
            async with cluster.consumer(group_id=f"ward-{number}", group_protocol=protocol) as consumer:
                assert await consumer.poll()
                await consumer.commit()
            yield


async def deleted_groups(cluster: SmallCluster) -> Occurrences:
    for number in count():
        await cluster.client.call(commit_offsets(f"ward-{number}", {ORDERS: CommittedOffset(0)}))
        await cluster.client.call(delete_group(f"ward-{number}"))
        yield


async def streams_members_that_time_out(cluster: SmallCluster) -> Occurrences:
    topology = streams.Topology(
        subtopologies=[streams.Subtopology(subtopology_id="0", source_topics=[ORDERS.topic])]
    )
    for number in count():
        join = streams.StreamsGroupHeartbeatRequest(
            group_id=f"ward-{number}",
            member_id=f"member-{number}",
            process_id=f"process-{number}",
            rebalance_timeout_ms=1000,
            topology=topology,
            active_tasks=[],
            standby_tasks=[],
            warmup_tasks=[],
        )
        assert not (await cluster.ask(await cluster.coordinator(join.group_id), join)).error_code
        yield


async def share_acknowledgements(cluster: SmallCluster) -> Occurrences:
    async with ShareConsumer(ORDERS.topic, group_id="lab", **cluster.members.settings("reader")) as consumer:
        await consumer.poll(timeout_ms=15_000)
        while True:
            await cluster.produce(1)
            for kind in (Acknowledgement.RELEASE, Acknowledgement.ACCEPT):
                (record,) = await consumer.poll()
                consumer.acknowledge(record, kind)
                await consumer.commit()
            yield


async def deleted_share_groups(cluster: SmallCluster) -> Occurrences:
    for number in count():
        group = f"lab-{number}"
        async with ShareConsumer(
            ORDERS.topic, group_id=group, **cluster.members.settings("reader")
        ) as consumer:
            while not await consumer.poll(timeout_ms=1000):
                await cluster.produce(1)
        await cluster.client.call(delete_group(group))
        yield


async def deleted_topics(cluster: SmallCluster) -> Occurrences:
    for number in count():
        topic = f"topic-{number}"
        await cluster.client.call(create_topic(topic, 1, 3, configs={"cleanup.policy": "compact"}))
        async with Producer(**cluster.members.settings("writer")) as producer:
            await producer.send(topic, b"x", key=b"key")
        await cluster.client.call(commit_offsets("ward", {ORDERS._replace(topic=topic): CommittedOffset(1)}))
        await cluster.client.call(delete_topics([topic]))
        yield


async def connections_that_ask_for_unknown_topics(cluster: SmallCluster) -> Occurrences:
    for number in count():
        request = MetadataRequest(
            topics=[MetadataRequestTopic(name=f"typo-{number}")], allow_auto_topic_creation=False
        )
        await cluster.world.loop.on(f"host-{number}", cluster.ask(cluster.brokers[0], request))
        yield


async def configuration_changes(cluster: SmallCluster) -> Occurrences:
    for number in count():
        await cluster.client.call(alter_configs(_TOPIC, {"max.message.bytes": str(10_000 + number)}, []))
        yield


async def deleted_users(cluster: SmallCluster) -> Occurrences:
    credential = salted_credential("SCRAM-SHA-256", "secret", bytes(range(17)), 4096)
    for number in count():
        user = f"user-{number}"
        acl = Acl(
            ResourceType.TOPIC,
            user,
            PatternType.LITERAL,
            f"User:{user}",
            "*",
            Operation.READ,
            PermissionType.ALLOW,
        )
        await cluster.client.call(alter_credentials(user, [credential], []))
        await cluster.client.call(alter_quotas((("user", user),), {"producer_byte_rate": 1000}))
        await cluster.client.call(create_acls([acl]))

        await cluster.client.call(delete_acls([AclFilter(*acl)]))
        await cluster.client.call(alter_quotas((("user", user),), {"producer_byte_rate": None}))
        await cluster.client.call(alter_credentials(user, [], ["SCRAM-SHA-256"]))
        yield


async def deleted_records(cluster: SmallCluster) -> Occurrences:
    for end in count(1):
        await cluster.produce(1)
        await cluster.client.call(delete_records(cluster.brokers[0].config.node_id, {ORDERS: end}))
        assert replica_at(cluster.brokers[0]).log.log_start_offset == end
        yield


async def segment_rolls(cluster: SmallCluster, configs: dict[str, str]) -> Occurrences:
    """Each record starts a segment, which `configs` then remove."""
    await cluster.client.call(alter_configs(_TOPIC, {"segment.ms": "500"} | configs, []))
    async with Producer(**cluster.members.settings("writer")) as producer:
        while True:
            await producer.send(ORDERS.topic, b"x", key=b"key")
            await asyncio.sleep(1)
            async with cluster.consumer(isolation_level="read_committed") as consumer:
                assert await consumer.poll()
            yield


async def reassignments(cluster: SmallCluster) -> Occurrences:
    """Each broker loses its replica, gets it back, and is elected leader."""
    ids = [broker.config.node_id for broker in cluster.members.brokers]
    while True:
        for replicas in zip(ids, ids[1:] + ids[:1], strict=True):
            await cluster.client.call(alter_reassignments({ORDERS: replicas}))
            await asyncio.sleep(2)
            await cluster.client.call(elect_leaders(ElectionType.PREFERRED, [ORDERS]))
            await cluster.produce(1)
        yield


async def moves_between_disks(cluster: SmallCluster) -> Occurrences:
    await cluster.produce(1)
    broker = cluster.brokers[0]
    while True:
        for directory in broker.config.log_dirs:
            await cluster.client.call(alter_log_dirs(broker.config.node_id, {ORDERS: directory}))
            while not replica_at(broker).log.directory.startswith(directory):
                await asyncio.sleep(0.5)
        yield


async def broker_restarts(cluster: SmallCluster, *, is_clean: bool) -> Occurrences:
    """The other brokers take over a partition and the coordinators, and hand them back."""
    broker = cluster.brokers[0]
    async with Producer(**cluster.members.settings("writer"), transactional_id="billing") as producer:
        while True:
            await cluster.client.call(commit_offsets("ward", {ORDERS: CommittedOffset(0)}))
            if is_clean:
                await broker.stop()
            else:
                broker.kill()
            async with producer.transaction():
                await producer.send(ORDERS.topic, b"x")

            await broker.start()
            await asyncio.sleep(3)
            await cluster.client.call(elect_leaders(ElectionType.PREFERRED))
            yield


async def controller_elections(cluster: SmallCluster) -> Occurrences:
    """The active controller is frozen instead of restarted, so it keeps its memory."""
    while True:
        host = f"controller-{(await cluster.client.call(describe_quorum())).leader_id}"
        cluster.world.loop.freeze(host)
        await asyncio.sleep(5)
        cluster.world.loop.thaw(host)
        await asyncio.sleep(2)
        yield


EVENTS: dict[str, Event] = {
    "idle time": idle_time,
    "records": records,
    "committed transactions": committed_transactions,
    "aborted transactions": aborted_transactions,
    "new producers": new_producers,
    "new transactional ids": new_transactional_ids,
    "classic group members": partial(group_members, protocol="classic"),
    "consumer group members": partial(group_members, protocol="consumer"),
    "deleted groups": deleted_groups,
    "streams group members": streams_members_that_time_out,
    "share acknowledgements": share_acknowledgements,
    "deleted share groups": deleted_share_groups,
    "deleted topics": deleted_topics,
    "connections": connections_that_ask_for_unknown_topics,
    "configuration changes": configuration_changes,
    "deleted users": deleted_users,
    "deleted records": deleted_records,
    "retention": partial(segment_rolls, configs={"retention.ms": "5000"}),
    "compaction": partial(
        segment_rolls, configs={"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"}
    ),
    "tiered storage": partial(
        segment_rolls,
        configs={"remote.storage.enable": "true", "local.retention.ms": "1", "retention.ms": "7000"},
    ),
    "reassignments": reassignments,
    "moves between disks": moves_between_disks,
    "broker restarts": partial(broker_restarts, is_clean=True),
    "broker crashes": partial(broker_restarts, is_clean=False),
    "controller elections": controller_elections,
}
