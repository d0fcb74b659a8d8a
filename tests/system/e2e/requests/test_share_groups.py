"""Tests for share groups on a running node."""

import asyncio
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import confluent_kafka
import pytest

from ottla.client import Acknowledgement, Admin, Consumer, Producer, ShareConsumer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO, format_uuid
from ottla.protocol.wire.messages.alter_share_group_offsets_request import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.delete_share_group_offsets_request import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.describe_share_group_offsets_request import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.served import serving
from tests.support.oracle.apache_kafka import apache_kafka, run_tool
from tests.support.waiting import wait_until, wait_until_async
from tests.system.differential.recorder import Connection, Recorder

_SHARE = 2


def test_the_share_coordinator_topic_uses_the_configured_properties(tmp_path: Path) -> None:
    keys = (
        "share.coordinator.state.topic.num.partitions=2",
        "share.coordinator.state.topic.segment.bytes=2000000",
    )
    with serving(tmp_path, *keys) as node:
        request = FindCoordinatorRequest(key_type=_SHARE, coordinator_keys=[f"g:{format_uuid(ZERO)}:0"])
        wait_until(lambda: node.ask(request, 6).coordinators[0].error_code, equals=ErrorCode.NONE)
        assert len(node.metadata("__share_group_state").topics[0].partitions) == 2
        configs = node.configs("__share_group_state")
        assert configs["segment.bytes"] == "2000000"
        assert configs["min.insync.replicas"] == "1"
        assert configs["cleanup.policy"] == "delete"


@pytest.fixture(scope="module")
def bootstrap(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a node on which share groups are enabled."""
    with serving(tmp_path_factory.mktemp("sharing")) as node:
        yield f"localhost:{node.port}"


async def write(bootstrap: str, topic: str, values: Iterable[str]) -> None:
    """Write values that a share group with the name of the topic reads from the beginning."""
    async with Admin(bootstrap_servers=bootstrap) as admin:
        group = ConfigResource(ConfigResourceType.GROUP, topic)
        await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"}, [])
    async with Producer(bootstrap_servers=bootstrap) as producer:
        for value in values:
            await producer.send(topic, value.encode())


def fetch_and_disconnect(port: int, topic: str) -> None:
    """Acquire all records of a topic, and close the connection without acknowledging them."""
    connection = Connection(port)
    connection.send("metadata", 12, MetadataRequest(topics=[MetadataRequestTopic(name=topic)]))
    [found] = connection.receive("metadata", 12).topics
    request = ShareFetchRequest(
        group_id=topic,
        member_id="dying",
        max_wait_ms=5_000,
        min_bytes=1,
        max_records=10,
        topics=[FetchTopic(topic_id=found.topic_id, partitions=[FetchPartition()])],
    )
    connection.send("share_fetch", 2, request)
    [fetched] = connection.receive("share_fetch", 2).responses
    assert fetched.partitions[0].acquired_records
    connection.close()


def test_records_held_by_a_dead_consumer_are_redelivered_to_another(bootstrap: str) -> None:
    async def work() -> None:
        await write(bootstrap, "tasks", ["a"])
        async with ShareConsumer("tasks", group_id="tasks", bootstrap_servers=bootstrap) as consumer:
            await consumer.poll()
            await consumer.commit()
        await write(bootstrap, "tasks", ["b"])
        await asyncio.to_thread(fetch_and_disconnect, int(bootstrap.partition(":")[2]), "tasks")
        async with ShareConsumer("tasks", group_id="tasks", bootstrap_servers=bootstrap) as consumer:
            record = await anext(consumer)
            assert (record.value, record.delivery_count) == (b"b", 2)

    asyncio.run(work())


@pytest.mark.needs("kafka")
def test_java_and_python_consumers_share_a_partition(bootstrap: str) -> None:
    """The Java consumer skips the records that the Python consumer holds."""
    values = [f"v{number}" for number in range(200)]

    def read_in_java(count: int) -> list[str]:
        tool = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"
        options = ("--topic", "mixed", "--group", "mixed", "--max-messages", str(count))
        result = run_tool(tool, "--bootstrap-server", bootstrap, *options)
        return [line for line in result.stdout.splitlines() if line in values]

    async def work() -> None:
        await write(bootstrap, "mixed", values)
        async with ShareConsumer(
            "mixed",
            group_id="mixed",
            bootstrap_servers=bootstrap,
            max_poll_records=50,
            share_acquire_mode="record_limit",
        ) as consumer:
            in_python = [(record.value or b"").decode() for record in await consumer.poll()]
            in_java = await asyncio.to_thread(read_in_java, 150)
            await consumer.commit()

        assert (in_python, in_java) == (values[:50], values[50:])

    asyncio.run(work())


def test_librdkafka_releases_accepts_and_rejects_records(bootstrap: str) -> None:
    asyncio.run(write(bootstrap, "native", ["release", "accept", "reject"]))
    names = confluent_kafka.AcknowledgeType.__members__
    kinds: dict[bytes | None, confluent_kafka.AcknowledgeType] = {
        name.lower().encode(): kind for name, kind in names.items()
    }
    seen: list[tuple[bytes | None, int | None]] = []
    settings = {
        "bootstrap.servers": bootstrap,
        "group.id": "native",
        "share.acknowledgement.mode": "explicit",
    }
    with confluent_kafka.ShareConsumer(settings) as consumer:
        consumer.subscribe(["native"])
        deadline = time.monotonic() + 30
        while len(seen) < 4:
            assert time.monotonic() < deadline, seen
            for message in consumer.poll(0.5):
                count = message.delivery_count()
                seen.append((message.value(), count))
                again = message.value() == b"release" and count == 2
                consumer.acknowledge(message, kinds[b"accept" if again else message.value()])
            consumer.commit_sync(10)
    assert sorted(seen) == [(b"accept", 1), (b"reject", 1), (b"release", 1), (b"release", 2)]


@pytest.fixture(params=["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))])
def with_dead_letters(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The address of a node that creates dead-letter queues."""
    key = "errors.deadletterqueue.auto.create.topics.enable"
    if request.param == "ottla":
        with serving(tmp_path, f"{key}=true") as node:
            yield f"localhost:{node.port}"
    else:
        with apache_kafka(tmp_path, overrides={key: "true"}) as kafka:
            yield kafka.bootstrap


def test_rejected_records_go_to_a_dead_letter_queue(with_dead_letters: str) -> None:
    async def work() -> None:
        await write(with_dead_letters, "orders", ["a", "b", "c"])
        async with Admin(bootstrap_servers=with_dead_letters) as admin:
            configs = {
                "errors.deadletterqueue.topic.name": "dlq.orders",
                "errors.deadletterqueue.copy.record.enable": "true",
            }
            await admin.alter_configs(ConfigResource(ConfigResourceType.GROUP, "orders"), configs, [])
        async with ShareConsumer(
            "orders", group_id="orders", bootstrap_servers=with_dead_letters
        ) as consumer:
            for record in await consumer.poll():
                if record.value == b"b":
                    consumer.acknowledge(record, Acknowledgement.REJECT)
        async with Admin(bootstrap_servers=with_dead_letters) as admin:
            async with asyncio.timeout(30):
                while "dlq.orders" not in [topic.name for topic in await admin.list_topics()]:
                    await asyncio.sleep(0.05)
        async with Consumer(
            "dlq.orders", bootstrap_servers=with_dead_letters, auto_offset_reset="earliest"
        ) as consumer:
            [record] = await consumer.poll()
        assert (record.key, record.value) == (None, b"b")
        assert {name.removeprefix("__dlq.errors."): text for name, text in record.headers} == {
            "topic": b"orders",
            "partition": b"0",
            "offset": b"1",
            "group": b"orders",
            "delivery.count": b"1",
            "message": b"Offset rejected by client.",
        }
        async with Admin(bootstrap_servers=with_dead_letters) as admin:
            topic = ConfigResource(ConfigResourceType.TOPIC, "dlq.orders")
            [entries] = (await admin.describe_configs([topic])).values()
        assert {each.value for each in entries if each.name == "errors.deadletterqueue.group.enable"} == {
            "true"
        }

    asyncio.run(work())


def test_consumers_continue_when_a_broker_dies(tmp_path: Path) -> None:
    """The broker leads partitions, their delivery states and perhaps the group."""
    values = [str(number).encode() for number in range(300)]
    seen: set[bytes | None] = set()

    async def consume(bootstrap: str) -> None:
        async with ShareConsumer(
            "shifts", group_id="shifts", bootstrap_servers=bootstrap, max_poll_records=5
        ) as consumer:
            while len(seen) < len(values):
                seen.update([record.value for record in await consumer.poll(timeout_ms=200)])

    async def work(cluster: OurCluster) -> None:
        await write(cluster.bootstrap, "shifts", [])
        async with Admin(bootstrap_servers=cluster.bootstrap) as admin:
            await admin.create_topic("shifts", partitions=6, replication_factor=3)
        async with Producer(bootstrap_servers=cluster.bootstrap) as producer:
            for value in values:
                await producer.send("shifts", value, partition=int(value) % 6)
        consumers = [asyncio.create_task(consume(cluster.bootstrap)) for _ in range(2)]
        await wait_until_async(lambda: len(seen) >= 50)
        await asyncio.to_thread(cluster.nodes[1].kill)
        async with asyncio.timeout(60):
            await asyncio.gather(*consumers)

    with our_cluster(tmp_path, combined=3) as cluster:
        asyncio.run(work(cluster))


def test_an_admin_can_list_reset_and_delete_group_offsets(bootstrap: str) -> None:
    recorder = Recorder(int(bootstrap.partition(":")[2]))

    def offset_and_lag() -> list[tuple[int, int]]:
        group = DescribeShareGroupOffsetsRequestGroup(group_id="moved", topics=None)
        request = DescribeShareGroupOffsetsRequest(groups=[group])
        [described] = recorder.send("describe_share_group_offsets", 1, request).groups
        return [(each.start_offset, each.lag) for topic in described.topics for each in topic.partitions]

    async def process_all() -> None:
        await write(bootstrap, "moved", ["a", "b", "c"])
        async with ShareConsumer("moved", group_id="moved", bootstrap_servers=bootstrap) as consumer:
            assert len(await consumer.poll()) == 3
            await consumer.commit()

    asyncio.run(process_all())
    [(start_offset, lag)] = offset_and_lag()
    assert (start_offset in (0, 3), lag) == (True, 0)
    partition = AlterShareGroupOffsetsRequestPartition(start_offset=1)
    topic = AlterShareGroupOffsetsRequestTopic(topic_name="moved", partitions=[partition])
    alter = AlterShareGroupOffsetsRequest(group_id="moved", topics=[topic])
    [altered] = recorder.send("alter_share_group_offsets", 0, alter).responses
    assert not altered.partitions[0].error_code
    assert offset_and_lag() == [(1, 2)]
    delete = DeleteShareGroupOffsetsRequest(
        group_id="moved", topics=[DeleteShareGroupOffsetsRequestTopic(topic_name="moved")]
    )
    [deleted] = recorder.send("delete_share_group_offsets", 0, delete).responses
    assert not deleted.error_code
    assert offset_and_lag() == []
    assert recorder.send("alter_share_group_offsets", 0, alter).error_code == ErrorCode.NONE
    [gone] = recorder.send("delete_groups", 2, DeleteGroupsRequest(groups_names=["moved"])).results
    assert gone.error_code == ErrorCode.NONE
    recorder.close()


def test_the_lag_is_unknown_if_a_group_has_an_impossible_offset(bootstrap: str) -> None:
    asyncio.run(write(bootstrap, "early", ["a"]))
    partition = AlterShareGroupOffsetsRequestPartition(start_offset=-(2**63))
    topic = AlterShareGroupOffsetsRequestTopic(topic_name="early", partitions=[partition])
    recorder = Recorder(int(bootstrap.partition(":")[2]))
    request = AlterShareGroupOffsetsRequest(group_id="early", topics=[topic])
    recorder.send("find_coordinator", 6, FindCoordinatorRequest(coordinator_keys=["early"]))
    wait_until(
        lambda: recorder.send("alter_share_group_offsets", 0, request).error_code, equals=ErrorCode.NONE
    )
    group = DescribeShareGroupOffsetsRequestGroup(group_id="early", topics=None)
    [described] = recorder.send(
        "describe_share_group_offsets", 1, DescribeShareGroupOffsetsRequest(groups=[group])
    ).groups
    assert described.topics[0].partitions[0].lag == -1
    recorder.close()


def test_a_throttled_dead_letter_does_not_delay_transactions(tmp_path: Path) -> None:
    async def work(bootstrap: str) -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic("orders", assignment={0: [1]})
            await admin.create_topic("bills", assignment={0: [1], 1: [2], 2: [3]})
            await admin.create_topic(
                "dlq.orders", assignment={0: [2]}, configs={"errors.deadletterqueue.group.enable": True}
            )
            await admin.alter_configs(
                ConfigResource(ConfigResourceType.GROUP, "orders"),
                {
                    "errors.deadletterqueue.topic.name": "dlq.orders",
                    "errors.deadletterqueue.copy.record.enable": True,
                },
            )
            await write(bootstrap, "orders", ["x" * 300_000])
            await admin.alter_quotas((("client-id", None),), {"producer_byte_rate": 200})
        async with ShareConsumer("orders", group_id="orders", bootstrap_servers=bootstrap) as consumer:
            consumer.acknowledge(await anext(consumer), Acknowledgement.REJECT)
        async with Consumer(
            "dlq.orders", bootstrap_servers=bootstrap, auto_offset_reset="earliest"
        ) as letters:
            await letters.poll()
        async with (
            asyncio.timeout(20),
            Consumer(
                "bills",
                bootstrap_servers=bootstrap,
                auto_offset_reset="earliest",
                isolation_level="read_committed",
            ) as bills,
        ):
            for name in "abcdef":  # each broker coordinates some of them
                async with Producer(
                    bootstrap_servers=bootstrap, transactional_id=name, client_id=name
                ) as producer:
                    async with producer.transaction():
                        await producer.send("bills", name, partition=1)
                    await anext(aiter(bills))

    with our_cluster(tmp_path, combined=3) as cluster:
        asyncio.run(work(cluster.bootstrap))
