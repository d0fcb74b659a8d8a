"""Tests for the defaults that differ from Kafka's, in a cluster whose nodes have none of these settings."""

import asyncio
from itertools import count

import pytest

from ottla.client.admin import Admin
from ottla.client.core.admin.configs import ConfigSource
from ottla.client.producer import Producer
from ottla.client.share_consumer import ShareConsumer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.server.config.defaults import SAFE_DEFAULTS
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_DAY_S = 86_400
_WORKERS = ConfigResource(ConfigResourceType.GROUP, "workers")


def admin_of(cluster: SmallCluster) -> Admin:
    return Admin(**cluster.members.settings("operator"))


async def replica_counts(admin: Admin, topic: str) -> set[int]:
    await asyncio.sleep(1)
    (described,) = await admin.describe_topics([topic])
    return {len(partition.replicas) for partition in described.partitions}


async def described(admin: Admin, resource: ConfigResource | str) -> dict[str, object]:
    entries = (await admin.describe_configs([resource]))[resource]
    return {entry.name: (entry.value, entry.source) for entry in entries}


def broker_of(cluster: SmallCluster) -> ConfigResource:
    return ConfigResource(ConfigResourceType.BROKER, str(cluster.brokers[0].config.node_id))


def test_the_safe_defaults_are_described_as_defaults() -> None:
    async def check(cluster: SmallCluster) -> None:
        async with admin_of(cluster) as admin:
            shown: dict[str, object] = {}
            for resource in (broker_of(cluster), ORDERS.topic, _WORKERS):
                shown |= await described(admin, resource)
        assert {name: shown[name] for name in SAFE_DEFAULTS} == {
            "log.flush.interval.messages": ("1", ConfigSource.DEFAULT_CONFIG),
            "flush.messages": ("1", ConfigSource.DEFAULT_CONFIG),
            "offsets.retention.minutes": ("2147483647", ConfigSource.DEFAULT_CONFIG),
            "share.auto.offset.reset": ("earliest", ConfigSource.DEFAULT_CONFIG),
            "share.isolation.level": ("read_committed", ConfigSource.DEFAULT_CONFIG),
        }

    in_a_cluster(check)


@pytest.mark.parametrize(
    ("brokers", "setting", "replicas"), [(1, None, 1), (2, None, 2), (3, None, 3), (4, None, 3), (3, "1", 1)]
)
def test_a_new_topic_has_a_replica_on_up_to_three_brokers_unless_the_number_is_set(
    brokers: int, setting: str | None, replicas: int
) -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, brokers, {"default.replication.factor": setting} if setting else {})

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = SmallCluster(world, members, members.connect("client"))
        topics = [MetadataRequestTopic(name="automatic")]
        await cluster.ask(members.brokers[0], MetadataRequest(topics=topics, allow_auto_topic_creation=True))

        async with admin_of(cluster) as admin:
            await admin.create_topic("requested", partitions=4)
            assert await replica_counts(admin, "requested") == {replicas}
            assert await replica_counts(admin, "automatic") == {replicas}

            source = ConfigSource.STATIC_BROKER_CONFIG if setting else ConfigSource.DEFAULT_CONFIG
            shown = await described(admin, ConfigResource(ConfigResourceType.BROKER, "2"))
            assert shown["default.replication.factor"] == (str(replicas), source)
        for machine in reversed(members.machines):
            await machine.stop()

    world.run(live())


@pytest.mark.parametrize("requested", [-1, 3])
def test_every_topic_that_is_created_during_a_rolling_restart_has_three_replicas(requested: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        async def restart_all() -> None:
            for broker in cluster.members.brokers:
                await broker.stop()
                await broker.start()
                await asyncio.sleep(1)

        restarting = asyncio.create_task(restart_all())
        async with admin_of(cluster) as admin:
            names = []
            for number in count():
                if restarting.done():
                    break
                names.append(f"topic-{number}")
                await admin.create_topic(names[-1], 1, requested, exist_ok=True)
                await asyncio.sleep(0.02)

            await asyncio.sleep(15)
            topics = await admin.describe_topics(names)
        assert len(names) > 20
        assert {len(topic.partitions[0].isr) for topic in topics} == {3}

    in_a_cluster(check)


@pytest.mark.parametrize(
    ("setting", "is_kept"), [({}, True), ({"offsets.retention.minutes": "10080"}, False)]
)
def test_committed_offsets_outlive_a_long_downtime_unless_a_retention_is_set(
    setting: dict[str, str], is_kept: bool
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(3)
        async with cluster.consumer(group_id="billing") as consumer:
            assert len(await consumer.poll(timeout_ms=30_000)) == 3
            await consumer.commit()

        for machine in cluster.members.machines:
            machine.clock_error_s += 3_000 * _DAY_S
        await asyncio.sleep(3)
        async with admin_of(cluster) as admin:
            assert (ORDERS in await admin.fetch_group_offsets("billing")) == is_kept

    in_a_cluster(check, {"offsets.retention.check.interval.ms": "1000", **setting})


@pytest.mark.parametrize(
    ("configs", "jobs"),
    [
        ({}, [b"queued", b"new"]),
        ({"share.auto.offset.reset": "latest"}, [b"new"]),
        ({"share.isolation.level": "read_uncommitted"}, [b"queued", b"aborted", b"new"]),
    ],
)
def test_share_workers_run_the_committed_jobs_from_the_start_unless_the_group_says_otherwise(
    configs: dict[str, str], jobs: list[bytes]
) -> None:
    async def check(cluster: SmallCluster) -> None:
        async with admin_of(cluster) as admin:
            await admin.alter_configs(_WORKERS, configs)

        settings = cluster.members.settings("client")
        async with Producer(**settings, transactional_id="planner") as producer:

            async def queue(job: bytes, *, commit: bool = True) -> None:
                producer.begin_transaction()
                await producer.send(ORDERS.topic, job)
                await (producer.commit_transaction() if commit else producer.abort_transaction())

            await queue(b"queued")
            await queue(b"aborted", commit=False)
            async with ShareConsumer(ORDERS.topic, group_id=_WORKERS.name, **settings) as worker:
                received = await worker.poll(timeout_ms=20_000)
                await queue(b"new")
                while records := await worker.poll(timeout_ms=5_000):
                    received += records
        assert [record.value for record in received] == jobs

    in_a_cluster(check, {"share.coordinator.state.topic.num.partitions": "1"})
