"""Test aiokafka against the broker given as the first argument. Prints "done" at the end."""

import asyncio
import sys
from collections.abc import Collection

from aiokafka import (
    AIOKafkaConsumer,
    AIOKafkaProducer,
    ConsumerRebalanceListener,
    ConsumerRecord,
    TopicPartition,
)
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.structs import OffsetAndMetadata

from tests.support.waiting import wait_until_async
from tests.system.clients.python.shared import BIG, CODECS, MANY, START_MS

BOOTSTRAP = sys.argv[1]
FIRST, SECOND = TopicPartition("work", 0), TopicPartition("work", 1)


async def topics(admin: AIOKafkaAdminClient) -> None:
    await admin.create_topics([NewTopic("work", 4, 1), NewTopic("odd", 1, 1), NewTopic("wide", MANY, 1)])
    [work] = await admin.describe_topics(["work"])
    assert len(work["partitions"]) == 4
    retention = ConfigResource(ConfigResourceType.TOPIC, "work", {"retention.ms": "-1"})
    await admin.alter_configs([retention])
    [described] = await admin.describe_configs([retention])
    [(*_, [(name, value, *_)])] = described.resources
    assert (name, value) == ("retention.ms", "-1")


async def every_codec() -> None:
    for codec in CODECS:
        producer = AIOKafkaProducer(
            bootstrap_servers=BOOTSTRAP, compression_type=codec, enable_idempotence=True
        )
        async with producer:
            for number in range(40):
                key, headers = str(number).encode(), [("n", str(number).encode())]
                at = {"partition": number % 4, "timestamp_ms": START_MS + number}
                await producer.send_and_wait("work", b"-" * 200, key=key, headers=headers, **at)
            await producer.send_and_wait("made-by-aiokafka", b"v")


async def null_and_large_records() -> None:
    async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP) as producer:
        await producer.send_and_wait("odd", None, key=b"k")
        await producer.send_and_wait("odd", BIG)
    consumer = AIOKafkaConsumer("odd", bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    async with consumer:
        found = await read(consumer, 2)
    assert [(each.key, each.value) for each in found] == [(b"k", None), (None, BIG)]


async def many_partitions() -> None:
    async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP) as producer:
        await asyncio.gather(*[producer.send_and_wait("wide", b"v", partition=each) for each in range(MANY)])
    consumer = AIOKafkaConsumer("wide", bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest")
    async with consumer:
        assert {each.partition for each in await read(consumer, MANY)} == set(range(MANY))


async def seek_and_times() -> None:
    async with AIOKafkaConsumer(
        bootstrap_servers=BOOTSTRAP, group_id="seekers", enable_auto_commit=False
    ) as consumer:
        consumer.assign([FIRST])
        consumer.seek(FIRST, 20)
        [record, *_] = await read(consumer, 1)
        assert record.offset == 20
        assert record.headers == (("n", record.key),)
        await consumer.commit({FIRST: OffsetAndMetadata(17, "why")})
        assert await consumer.committed(FIRST) == 17
        times = await consumer.offsets_for_times({FIRST: START_MS + 5})
        assert times[FIRST].offset == 2
        assert (await consumer.end_offsets([FIRST]))[FIRST] == 50


async def pause_and_resume() -> None:
    async with AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest") as consumer:
        consumer.assign([FIRST, SECOND])
        consumer.pause(FIRST)
        assert {each.partition for each in await read(consumer, 50)} == {1}
        consumer.resume(FIRST)
        assert {each.partition for each in await read(consumer, 50)} == {0}


async def members() -> None:
    """Let two members join, then a third, then let all but one leave. All records are consumed."""
    async with member("team") as one:
        await read(one, 200)
        async with member("team") as two:
            await wait_until_async(
                lambda: len(one.assignment()) == len(two.assignment()) == 2, "two members with partitions"
            )
            async with member("team") as three:
                await wait_until_async(
                    lambda: all(each.assignment() for each in (one, two, three)),
                    "three members with partitions",
                )
        await wait_until_async(lambda: len(one.assignment()), "one member with all partitions", equals=4)


class Rebalances(ConsumerRebalanceListener):  # type: ignore[misc]
    count = 0

    async def on_partitions_revoked(self, revoked: Collection[TopicPartition]) -> None:
        self.count += 1

    async def on_partitions_assigned(self, assigned: Collection[TopicPartition]) -> None: ...


async def static_member_rejoins() -> None:
    """Restart a static member. It keeps its partitions, and the other member sees no rebalance."""
    seen = Rebalances()
    one = member("static", "desk-1")
    one.subscribe(["work"], listener=seen)
    async with one:
        async with member("static", "desk-2") as two:
            await wait_until_async(
                lambda: len(one.assignment()) == len(two.assignment()) == 2, "two members with partitions"
            )
            before, had = seen.count, two.assignment()
        async with member("static", "desk-2") as two:
            await wait_until_async(two.assignment, "the member to return")
            assert (seen.count, two.assignment()) == (before, had)


def member(group: str, instance: str | None = None) -> AIOKafkaConsumer:
    return AIOKafkaConsumer(
        "work",
        bootstrap_servers=BOOTSTRAP,
        group_id=group,
        group_instance_id=instance,
        auto_offset_reset="earliest",
        heartbeat_interval_ms=200,
    )


async def transactions(admin: AIOKafkaAdminClient) -> None:
    """Abort a transaction and commit another one with an offset. Only the second one is visible."""
    await admin.create_topics([NewTopic("exact", 1, 1)])
    async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id="aiokafka") as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("exact", b"aborted")
        await producer.abort_transaction()
        async with producer.transaction():
            await producer.send_and_wait("exact", b"committed")
            await producer.send_offsets_to_transaction({FIRST: 11}, "exact")
    consumer = AIOKafkaConsumer(
        "exact",
        bootstrap_servers=BOOTSTRAP,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
    )
    async with consumer:
        assert [each.value for each in await read(consumer, 1)] == [b"committed"]
    assert (await admin.list_consumer_group_offsets("exact"))[FIRST].offset == 11


async def describe_groups_and_delete_topics(admin: AIOKafkaAdminClient) -> None:
    assert ("team", "consumer") in await admin.list_consumer_groups()
    offsets = await admin.list_consumer_group_offsets("seekers")
    assert offsets[FIRST] == OffsetAndMetadata(17, "why")
    [described] = await admin.describe_consumer_groups(["team"])
    [(_, group, state, *_)] = described.groups
    assert (group, state) == ("team", "Empty")
    await admin.delete_topics(["odd"])
    assert "odd" not in await admin.list_topics()


async def read(consumer: AIOKafkaConsumer, count: int) -> list[ConsumerRecord[bytes, bytes]]:
    found: list[ConsumerRecord[bytes, bytes]] = []
    while len(found) < count:
        for records in (await consumer.getmany(timeout_ms=500)).values():
            found += records
    return found


async def main() -> None:
    admin = AIOKafkaAdminClient(bootstrap_servers=BOOTSTRAP)
    await admin.start()
    await topics(admin)
    await every_codec()
    await null_and_large_records()
    await many_partitions()
    await seek_and_times()
    await pause_and_resume()
    await members()
    await static_member_rejoins()
    await transactions(admin)
    await describe_groups_and_delete_topics(admin)
    await admin.close()
    sys.stdout.write("done\n")


asyncio.run(main())
