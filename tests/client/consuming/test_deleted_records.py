"""A consumer stops if its next record has been deleted, but not if it has only passed a marker."""

from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, OffsetOutOfRange, Producer, TopicPartition
from tests.client.consuming.test_defaults import a_member, first_value, write
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


async def delete_before(servers: str, topic: str, offset: int) -> None:
    async with Admin(bootstrap_servers=servers) as admin:
        await admin.delete_records({TopicPartition(topic, 0): offset})


async def write_transaction(servers: str, topic: str, value: bytes) -> None:
    """Write one record and its marker, and wait until both are readable."""
    producer = Producer(bootstrap_servers=servers, transactional_id=topic)
    async with producer, producer.transaction():
        await producer.send(topic, value)
    async with Consumer(topic, bootstrap_servers=servers) as consumer:
        async for record in consumer:
            if record.value == value:
                break


async def lose_a_record(servers: str, topic: str) -> None:
    """Commit offset 1 for the group `topic`, and delete the records before offset 2."""
    for value in (b"read", b"deleted", b"kept"):
        await write(servers, topic, value)
    async with Admin(bootstrap_servers=servers) as admin:
        await admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 1})
    await delete_before(servers, topic, 2)


def test_a_group_whose_next_record_was_deleted_stops_at_every_start(bootstrap: str, topic: str) -> None:
    remedy = f"ottla groups reset-offsets {topic} --shift-by 0 --bootstrap-server {bootstrap}"

    async def work() -> None:
        await lose_a_record(bootstrap, topic)
        for _ in range(2):
            async with a_member(bootstrap, topic) as member:
                with pytest.raises(OffsetOutOfRange, match=f"may have missed.*1 to 1 of {topic}-0.*{remedy}"):
                    await member.poll()
                assert "may have missed" in member.health.reason

    run(work)


def test_a_seek_continues_after_the_stop(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await lose_a_record(ottla_servers, topic)
        async with a_member(ottla_servers, topic) as member:
            with pytest.raises(OffsetOutOfRange):
                await member.poll()
            member.seek_to_beginning(TopicPartition(topic, 0))
            assert [record.value for record in await member.poll()] == [b"kept"]

    run(work)


def test_records_that_were_fetched_before_the_deletion_are_handled_first(
    ottla_servers: str, topic: str
) -> None:
    handled: list[bytes] = []

    async def handle(record: ConsumerRecord[Any, Any]) -> None:
        if not handled:
            consumer.pause([partition])
            await write(ottla_servers, topic, b"deleted")
            await delete_before(ottla_servers, topic, 2)
            consumer.resume([partition])
            await wait_until_async(lambda: "may have missed" in consumer.health.reason)
        handled.append(record.value)

    async def work() -> None:
        await write(ottla_servers, topic, b"fetched")
        async with consumer:
            with pytest.raises(OffsetOutOfRange, match="may have missed"):
                await consumer.process(handle, concurrency=2)

    partition = TopicPartition(topic, 0)
    consumer = a_member(ottla_servers, topic)
    run(work)
    assert handled == [b"fetched"]


def test_a_new_group_and_a_seek_to_zero_start_at_the_oldest_record(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await lose_a_record(ottla_servers, topic)
        assert await first_value(Consumer(topic, bootstrap_servers=ottla_servers, group_id="new")) == b"kept"
        async with Consumer((), bootstrap_servers=ottla_servers) as consumer:
            consumer.assign([TopicPartition(topic, 0)])
            consumer.seek(TopicPartition(topic, 0), 0)
            assert [record.value for record in await consumer.poll()] == [b"kept"]

    run(work)


async def read_one(consumer: Consumer, how: str, stored: dict[TopicPartition, int], servers: str) -> bytes:
    """Handle one record, and stop at once."""
    values: list[bytes] = []

    async def handle(record: ConsumerRecord[Any, Any]) -> None:
        stored[TopicPartition(record.topic, record.partition)] = record.offset + 1
        values.append(record.value)
        consumer.stop()

    if how == "stored offsets":
        consumer.stored_offsets = lambda _: stored
    async with consumer:
        if how == "commit":
            await handle((await consumer.poll())[0])
            await consumer.commit()
        elif how == "transactions":
            async with Producer(bootstrap_servers=servers, transactional_id="reader") as producer:
                await consumer.process_in_transactions(handle, producer)
        else:
            await consumer.process(handle)
    return values[0]


@pytest.mark.parametrize("how", ["commit", "process", "transactions", "stored offsets"])
def test_a_deleted_marker_after_the_last_record_does_not_stop_a_group(
    ottla_servers: str, topic: str, how: str
) -> None:
    stored: dict[TopicPartition, int] = {}

    async def work() -> None:
        await write_transaction(ottla_servers, topic, b"monday")
        assert await read_one(a_member(ottla_servers, topic), how, stored, ottla_servers) == b"monday"
        await delete_before(ottla_servers, topic, 2)
        await write(ottla_servers, topic, b"next week")
        assert await read_one(a_member(ottla_servers, topic), how, stored, ottla_servers) == b"next week"

    run(work)


def test_a_transaction_commits_no_offset_beyond_its_own_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        for value in (b"first", b"second"):
            await write_transaction(ottla_servers, topic, value)
        for value in (b"first", b"second"):
            assert await read_one(a_member(ottla_servers, topic), "transactions", {}, ottla_servers) == value

    run(work)


def test_the_groups_offset_does_not_hide_that_a_database_has_lost_records(
    ottla_servers: str, topic: str
) -> None:
    stored: dict[TopicPartition, int] = {}

    async def work() -> None:
        for value in (b"in the backup", b"lost"):
            await write_transaction(ottla_servers, topic, value)
            await read_one(a_member(ottla_servers, topic), "stored offsets", stored, ottla_servers)
        await delete_before(ottla_servers, topic, 4)

        stored[TopicPartition(topic, 0)] = 1
        with pytest.raises(OffsetOutOfRange, match=r"may have missed.*1 to 3.*store the offset 4"):
            await read_one(a_member(ottla_servers, topic), "stored offsets", stored, ottla_servers)

    run(work)
