"""Tests for restoring a single topic into a running cluster."""

import asyncio

import pytest

from ottla.backup.errors import BackupError
from ottla.backup.repository.points import find_point, find_predecessor
from ottla.backup.restoring.topic import RestoredTopic, TopicRestore
from ottla.client import Consumer, Producer
from ottla.client.admin import Acl, Operation, PatternType, PermissionType, ResourceType
from tests.backup.site import ADDRESS, VITALS, Site, on_site


async def restore(site: Site, name: str) -> RestoredTopic:
    repository = await site.repository()
    manifest = await find_point(repository, topics=["vitals"])
    async with Producer(**ADDRESS) as producer:
        restore = TopicRestore(repository, manifest, "vitals", name)
        await restore.prepare(site.admin)
        return await restore.run(site.admin, producer)


@on_site()
async def test_a_deleted_topic_is_restored_with_committed_records_and_translated_offsets(site: Site) -> None:
    async with Producer(transactional_id="t", **ADDRESS) as producer:
        for value in ("a", "aborted", "b", "c"):
            producer.begin_transaction()
            await producer.send("vitals", value)
            await (producer.abort_transaction() if value == "aborted" else producer.commit_transaction())
    await site.admin.alter_group_offsets("ward", {VITALS: 5})
    await site.admin.alter_share_group_offsets("jobs", {VITALS: 4})
    await site.back_up()
    await site.admin.delete_topics(["vitals"])
    await site.back_up()
    result = await restore(site, "vitals")
    assert await site.values() == {0: "a", 1: "b", 2: "c"}
    assert result == RestoredTopic("vitals", 3, {"jobs": {0: 1}, "ward": {0: 2}})
    assert (await site.admin.fetch_group_offsets("ward"))[VITALS].offset == 2


@on_site()
async def test_a_restored_copy_keeps_the_topic_config_and_the_broker_timestamps(site: Site) -> None:
    await site.admin.create_topic("vitals", configs={"message.timestamp.type": "LogAppendTime"})
    await site.write("a")
    await site.back_up()
    await restore(site, "copy")
    assert (await site.records("copy"))[0].timestamp == (await site.records())[0].timestamp
    configs = await site.admin.describe_configs(["vitals", "copy"])
    assert configs["copy"] == configs["vitals"]


@on_site()
async def test_restoring_into_an_existing_topic_is_rejected(site: Site) -> None:
    await site.write("a")
    await site.back_up()
    with pytest.raises(BackupError, match="never overwrites data"):
        await restore(site, "vitals")


@on_site()
async def test_a_deleted_topic_is_found_without_reading_all_later_manifests(site: Site) -> None:
    await site.write("a")
    last_with_topic = await site.back_up()
    await site.admin.delete_topics(["vitals"])
    for _ in range(3):
        await site.back_up()
    del site.store.objects["000001/manifests/0000000003"]
    assert await find_point(await site.repository(), topics=["vitals"]) == last_with_topic


@on_site()
async def test_the_last_point_of_a_topic_is_found_after_a_client_recreates_the_topic(site: Site) -> None:
    await site.write("a")
    old = await site.back_up()
    await site.admin.delete_topics(["vitals"])
    await site.write("b")
    assert await find_predecessor(await site.repository(), await site.back_up(), "vitals") == old


@on_site()
async def test_a_value_erased_before_the_restore_point_is_not_restored(site: Site) -> None:
    await site.admin.create_topic("vitals", configs={"cleanup.policy": "compact"})
    await site.write("Ana", None, "again", key="erased")
    await site.write("Luis", key="kept")
    await site.admin.alter_group_offsets("ward", {VITALS: 3})
    await site.back_up()
    result = await restore(site, "copy")
    assert [record.value for record in await site.records("copy")] == [None, b"again", b"Luis"]
    assert result.positions == {"ward": {0: 2}}


@on_site()
async def test_a_restore_warns_if_its_records_will_expire(site: Site) -> None:
    await site.admin.create_topic("vitals", configs={"retention.ms": "5000"})
    await site.write("a")
    await site.back_up()
    await asyncio.sleep(6)
    assert (await restore(site, "copy")).has_expired_records


@on_site()
async def test_a_restore_fails_before_creating_the_topic_if_a_group_is_still_active(site: Site) -> None:
    await site.write("a")
    await site.admin.alter_group_offsets("ward", {VITALS: 1})
    await site.back_up()
    await site.admin.delete_topics(["vitals"])
    async with Consumer("other", group_id="ward", **ADDRESS) as consumer:
        await consumer.poll(timeout_ms=5_000)
        with pytest.raises(BackupError, match="Stop the group ward"):
            await restore(site, "vitals")
    assert "vitals" not in [topic.name for topic in await site.admin.list_topics()]


@pytest.mark.parametrize(
    ("kind", "name", "operation", "missing"),
    [
        (ResourceType.TOPIC, "copy", Operation.WRITE, "Write on the topic copy"),
        (ResourceType.TOPIC, "copy", Operation.ALTER_CONFIGS, "AlterConfigs on the topic copy"),
        (ResourceType.TOPIC, "copy", Operation.READ, "Read on the topic copy"),
        (ResourceType.GROUP, "ward", Operation.READ, "Read on the group ward"),
    ],
)
def test_a_missing_acl_is_reported_before_the_topic_is_created(
    kind: ResourceType, name: str, operation: Operation, missing: str
) -> None:
    @on_site(
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        allow_everyone_if_no_acl_found="true",
    )
    async def scenario(site: Site) -> None:
        await site.write("a")
        await site.admin.alter_group_offsets("ward", {VITALS: 1})
        await site.back_up()
        others = {*Operation} - {operation} if kind is ResourceType.TOPIC else {Operation.DESCRIBE}
        await site.admin.create_acls(
            [
                Acl(kind, name, PatternType.LITERAL, "User:*", "*", other, PermissionType.ALLOW)
                for other in sorted(others)
            ]
        )
        await asyncio.sleep(1)
        with pytest.raises(BackupError, match=f"these ACLs: {missing}\\."):
            await restore(site, "copy")
        assert "copy" not in [topic.name for topic in await site.admin.list_topics()]

    scenario()
