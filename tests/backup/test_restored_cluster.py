"""Tests for the records, offsets and metadata that a cluster restore recovers."""

import asyncio

import pytest

from ottla.client import Producer
from ottla.client.admin import (
    Acl,
    AclFilter,
    ConfigResource,
    ConfigResourceType,
    ConfigSource,
    Operation,
    PatternType,
    PermissionType,
    ResourceType,
)
from ottla.server.core.metadata.image import MetadataImage
from tests.backup.site import ADDRESS, VITALS, Site, on_site

pytestmark = pytest.mark.integration

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def acl(topic: str, operation: int, permission: PermissionType, user: str = "ANONYMOUS") -> Acl:
    return Acl(ResourceType.TOPIC, topic, PatternType.LITERAL, f"User:{user}", "*", operation, permission)


def image(site: Site) -> MetadataImage:
    assert site.machine.running.replica is not None
    return site.machine.running.replica.metadata.image


@on_site()
async def test_records_keep_their_offsets_timestamps_and_headers(site: Site) -> None:
    await site.write("a", "b", "c", key="k", headers={"unit": "bpm"})
    await site.back_up()
    await site.admin.delete_records({VITALS: 1})
    await site.write("d")
    before = await site.records()
    await site.back_up()
    await site.lose_and_restore()
    assert await site.records() == before


@on_site()
async def test_an_emptied_partition_keeps_its_end_offset(site: Site) -> None:
    await site.write("a", "b")
    await site.admin.delete_records({VITALS: 2})
    await site.back_up()
    await site.lose_and_restore()
    await site.write("c")
    assert await site.values() == {2: "c"}


@on_site()
async def test_an_earlier_point_restores_the_records_and_group_offsets_as_of_that_time(site: Site) -> None:
    for offset, value in enumerate("abc", 1):
        await site.write(value)
        await site.admin.alter_group_offsets("ward", {VITALS: offset})
        await site.back_up()
    await site.lose_and_restore(site.point_times[2] - 1)
    assert await site.values() == {0: "a", 1: "b"}
    assert (await site.admin.fetch_group_offsets("ward"))[VITALS].offset == 2


@on_site()
async def test_an_open_transaction_is_aborted(site: Site) -> None:
    async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
        await producer.send("vitals", "open")
        await site.write("plain")
        await site.back_up()
    await site.lose_and_restore()
    assert await site.values() == {1: "plain"}


@on_site(authorizer_class_name=AUTHORIZER, super_users="User:ANONYMOUS")
async def test_users_acls_quotas_and_configurations_are_restored(site: Site) -> None:
    admin = site.admin
    await admin.create_topic("vitals", configs={"retention.ms": 10**10})
    await admin.set_password("ana", "secret")
    await admin.create_acls([acl("vitals", Operation.READ, PermissionType.ALLOW, "ana")])
    await admin.alter_quotas((("user", "ana"),), {"producer_byte_rate": 1000})
    await admin.alter_quotas((("ip", "10.0.0.1"),), {"connection_creation_rate": 5})
    await admin.alter_configs(
        ConfigResource(ConfigResourceType.GROUP, "jobs"), {"share.auto.offset.reset": "earliest"}
    )
    await admin.alter_configs(ConfigResource(ConfigResourceType.BROKER, ""), {"log.retention.ms": 10**11})
    assert not (await site.back_up()).restore_point.omissions
    before = image(site)
    acls = await admin.describe_acls(AclFilter())
    await site.lose_and_restore()
    for field in ("scram", "client_quotas", "configs"):
        assert getattr(image(site), field) == getattr(before, field)
    assert await site.admin.describe_acls(AclFilter()) == acls


@on_site()
async def test_users_survive_repeated_backups_and_restores(site: Site) -> None:
    await site.admin.set_password("ana", "secret")
    for value in "ab":
        await site.write(value)
        await site.back_up()
        await site.lose_and_restore()
        site.store.objects.clear()
    assert (await site.values(), list(await site.admin.describe_users())) == ({0: "a", 1: "b"}, ["ana"])


@on_site(log_retention_hours="-1")
async def test_retention_from_the_broker_properties_is_restored_as_a_topic_config(site: Site) -> None:
    await site.write("a")
    await site.back_up()
    await site.lose_and_restore()
    entries = (await site.admin.describe_configs(["vitals"]))["vitals"]
    assert [entry[:2] for entry in entries if entry.source is ConfigSource.DYNAMIC_TOPIC_CONFIG] == [
        ("retention.ms", "-1")
    ]


async def restored_retention(site: Site) -> list[str | None]:
    """Return the topic's own `retention.ms` after a restore, if it has one."""
    await site.write("a")
    await site.back_up()
    await site.lose_and_restore()
    entries = (await site.admin.describe_configs(["vitals"]))["vitals"]
    own = [entry for entry in entries if entry.source is ConfigSource.DYNAMIC_TOPIC_CONFIG]
    return [entry.value for entry in own if entry.name == "retention.ms"]


@on_site()
async def test_a_week_that_nobody_chose_stays_unchosen(site: Site) -> None:
    assert await restored_retention(site) == []


@on_site(log_retention_hours="168")
async def test_a_week_that_was_chosen_in_hours_is_restored(site: Site) -> None:
    assert await restored_retention(site) == ["604800000"]


@on_site(log_retention_minutes="10080")
async def test_a_week_that_was_chosen_in_minutes_is_restored(site: Site) -> None:
    assert await restored_retention(site) == ["604800000"]


@on_site(log_retention_ms="604800000")
async def test_a_week_that_was_chosen_in_milliseconds_is_restored(site: Site) -> None:
    assert await restored_retention(site) == ["604800000"]


@on_site(authorizer_class_name=AUTHORIZER, allow_everyone_if_no_acl_found="true")
async def test_topics_that_the_backup_cannot_read_or_describe_are_reported(site: Site) -> None:
    await site.write("a")
    await site.admin.create_acls(
        [
            acl("*", Operation.READ, PermissionType.ALLOW, "ana"),
            acl("vitals", Operation.DESCRIBE, PermissionType.ALLOW),
        ]
    )
    unseen, unread = (await site.back_up()).restore_point.omissions
    assert unseen.startswith("The backup lacks the topics that it can't see")
    assert "acls allow User:NAME describe --topic '*' --bootstrap-server" in unseen
    assert unread.startswith("The backup lacks the topic vitals")
    assert "acls allow User:NAME read --topic vitals --bootstrap-server" in unread


@on_site()
async def test_a_restore_point_with_many_partitions_needs_only_two_objects(site: Site) -> None:
    await site.admin.create_topic("vitals", 20)
    await site.back_up()
    before = len(site.store.objects)
    await asyncio.gather(*(site.write("a", partition=index) for index in range(20)))
    await site.back_up()
    assert len(site.store.objects) == before + 2
