"""The admin client manages a cluster."""

from contextlib import suppress

import pytest

from ottla.client import Admin, Consumer, Topic, TopicPartition, UnknownTopicOrPartition
from ottla.client.admin import (
    Acl,
    AclFilter,
    GroupState,
    Operation,
    PatternType,
    PermissionType,
    ResourceType,
)
from ottla.client.blocking import Admin as BlockingAdmin
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.streams import App
from ottla.testing import broker
from tests.client.running import run
from tests.support.waiting import wait_until, wait_until_async


async def retention_ms(admin: Admin, topic: ConfigResource) -> str | None:
    (entries,) = (await admin.describe_configs([topic])).values()
    return {entry.name: entry.value for entry in entries}["retention.ms"]


def test_topics_are_created_configured_and_deleted(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(topic, 3)
            resource = ConfigResource(ConfigResourceType.TOPIC, topic)
            await admin.alter_configs(resource, {"retention.ms": "5000"}, [])
            while await retention_ms(admin, resource) != "5000":
                pass  # the broker applies the change after it has responded
            with pytest.raises(ApiError) as refused:
                await admin.create_topic(topic)
            assert refused.value.code is ErrorCode.TOPIC_ALREADY_EXISTS
            await admin.delete_topics([topic])
            while topic in {each.name for each in await admin.list_topics()}:
                pass

    run(work)


def test_partitions_are_added(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(topic, 1)
            await admin.create_partitions({topic: 3}, {topic: [[1], [1]]})
            while True:
                with suppress(UnknownTopicOrPartition):  # the broker may not know the topic yet
                    if len((await admin.describe_topics([topic]))[0].partitions) == 3:
                        return

    run(work)


@pytest.mark.needs("kafka")
def test_a_user_password_can_be_set(apache_servers: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=apache_servers) as admin:
            await admin.set_password("ana", "secret", mechanism="SCRAM-SHA-256", iterations=8192)
            await wait_until_async(
                lambda: admin.describe_users(["ana"]), equals={"ana": {"SCRAM-SHA-256": 8192}}
            )
            await admin.delete_password("ana", mechanism="SCRAM-SHA-256")
            await wait_until_async(lambda: admin.describe_users(["ana"]), equals={})

    run(work)


def test_acls_are_created_described_and_deleted() -> None:
    of_ana = Acl(
        ResourceType.TOPIC,
        "vitals",
        PatternType.LITERAL,
        "User:ana",
        "*",
        Operation.READ,
        PermissionType.ALLOW,
    )
    of_luis = of_ana._replace(principal="User:luis")
    with (
        broker(authorizer_class_name=STANDARD_AUTHORIZER, super_users="User:ANONYMOUS") as node,
        BlockingAdmin(bootstrap_servers=node.bootstrap) as admin,
    ):
        admin.create_acls([of_ana, of_luis])
        wait_until(lambda: sorted(admin.describe_acls(AclFilter())), equals=[of_ana, of_luis])
        admin.delete_acls([AclFilter(principal="User:ana")])
        wait_until(lambda: admin.describe_acls(AclFilter()), equals=[of_luis])


def test_share_group_offsets_are_altered_and_deleted(ottla_servers: str, topic: str) -> None:
    partition = TopicPartition(topic, 0)
    with BlockingAdmin(bootstrap_servers=ottla_servers) as admin:
        admin.create_topic(topic, 1)
        wait_until(lambda: topic in admin.list_config_resources(ConfigResourceType.TOPIC))
        admin.alter_share_group_offsets(topic, {partition: 7})
        assert admin.describe_share_group(topic).state is GroupState.EMPTY
        offset = admin.fetch_share_group_offsets(topic)[partition]
        assert offset is not None
        assert offset.start_offset == 7
        assert admin.delete_share_group_offsets(topic, [topic]) == {topic: None}
        assert admin.fetch_share_group_offsets(topic) == {}


def test_a_streams_group_is_described_with_its_topics(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        app = App(topic, bootstrap_servers=ottla_servers)
        app.stream(Topic(topic, value=str)).to(Topic(f"{topic}-copy", value=str))
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(topic, 1)
            async with app:
                described = await admin.describe_streams_group(topic)
        assert [list(each.source_topics) for each in described.subtopologies] == [[topic]]

    run(work)


def test_a_static_member_is_removed_from_its_group(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Consumer(
            topic, bootstrap_servers=ottla_servers, group_id=topic, group_instance_id="one"
        ) as consumer:
            while not consumer.assignment:
                await consumer.poll(timeout_ms=50)
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            [member] = (await admin.describe_group(topic)).members
            await admin.remove_group_members(topic, [member])
            assert not (await admin.describe_group(topic)).members

    run(work)


def test_a_topic_is_described_by_its_id(ottla_servers: str, topic: str) -> None:
    with BlockingAdmin(bootstrap_servers=ottla_servers) as admin:
        admin.create_topic(topic)
        wait_until(lambda: topic in {each.name for each in admin.list_topics()})
        ids = [each.id for each in admin.list_topics() if each.name == topic]
        assert [each.name for each in admin.describe_topic_ids(ids)] == [topic]


def test_the_active_controller_cannot_be_unregistered(ottla_servers: str) -> None:
    with (
        BlockingAdmin(bootstrap_servers=ottla_servers) as admin,
        pytest.raises(ApiError, match="cannot unregister itself"),
    ):
        admin.unregister_controller(1)


def test_the_blocking_client_creates_a_topic(bootstrap: str, topic: str) -> None:
    with BlockingAdmin(bootstrap_servers=bootstrap) as admin:
        admin.create_topic(topic, 3)
        wait_until(lambda: topic in {each.name for each in admin.list_topics()})
        assert len(admin.describe_topics([topic])[0].partitions) == 3


def test_the_blocking_client_has_the_same_methods() -> None:
    asynchronous = {name for name in vars(Admin) if not name.startswith("_")}
    assert {name for name in vars(BlockingAdmin) if not name.startswith("_")} == asynchronous
