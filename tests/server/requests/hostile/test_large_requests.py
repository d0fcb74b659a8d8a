"""Tests that legitimate large requests get the same responses as small ones, in the same order."""

import asyncio

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.fetch_request import FetchPartition
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.offset_delete_request import OffsetDeleteRequest, OffsetDeleteRequestTopic
from ottla.protocol.wire.messages.produce_request import PartitionProduceData
from ottla.server.core.regular_expressions import compile_expression
from ottla.server.requests import large_requests
from ottla.sim.cluster.members import Members
from tests.server.requests.hostile.secured_cluster import allow_eve, connect, run_secured
from tests.server.requests.node_in_process import a_fetch_request, a_frame, a_node, a_produce_request, decoded

pytestmark = pytest.mark.integration


def _creation(topics: int) -> CreateTopicsRequest:
    named = [
        CreatableTopic(name=f"t{number}", num_partitions=1, replication_factor=1) for number in range(topics)
    ]
    return CreateTopicsRequest(topics=named, timeout_ms=10_000, validate_only=True)


def test_a_client_with_one_permission_can_request_metadata_for_20_000_topics() -> None:
    names = [f"t{number}" for number in range(20_000)]

    async def story(members: Members) -> None:
        await allow_eve(members, Operation.DESCRIBE, "t")
        request = MetadataRequest(
            topics=[MetadataRequestTopic(name=name) for name in [*names, "t0"]],
            allow_auto_topic_creation=False,
        )
        topics = (await (await connect(members, "eve")).request(request)).topics
        assert [topic.name for topic in topics] == names
        assert {topic.error_code for topic in topics} == {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}

    run_secured(story)


def test_a_large_request_is_forwarded_to_the_controller() -> None:
    async def story(members: Members) -> None:
        topics = (await (await connect(members, "admin")).request(_creation(1_100), version=4)).topics
        assert [topic.error_code for topic in topics] == [ErrorCode.NONE] * 1_100

    run_secured(story)


def test_a_large_request_times_out_without_a_controller() -> None:
    async def story(members: Members) -> None:
        admin = await connect(members, "admin")
        members.controllers[0].kill()
        topics = (await admin.request(_creation(1_100), timeout_s=60)).topics
        assert [topic.error_code for topic in topics] == [ErrorCode.REQUEST_TIMED_OUT] * 1_100

    run_secured(story)


def test_having_a_permission_raises_the_request_size_limit() -> None:
    request = OffsetDeleteRequest(topics=[OffsetDeleteRequestTopic(name="t")] * 1_001)

    async def story(members: Members) -> None:
        with pytest.raises(Disconnected):
            await (await connect(members, "eve")).request(request)
        await allow_eve(members, Operation.DESCRIBE, "t")
        response = await (await connect(members, "eve")).request(request)
        assert response.error_code == ErrorCode.GROUP_AUTHORIZATION_FAILED

    run_secured(story)


@pytest.mark.parametrize("api", ["produce", "fetch"])
def test_even_an_administrator_cannot_name_far_more_partitions_than_exist(api: str) -> None:
    def request(count: int) -> Message:
        if api == "fetch":
            fetch = a_fetch_request(ZERO)
            fetch.topics[0].partitions = [FetchPartition(partition=index) for index in range(count)]
            return fetch
        produce = a_produce_request(ZERO)
        produce.topic_data[0].partition_data = [PartitionProduceData(index=index) for index in range(count)]
        return produce

    async def story(members: Members) -> None:
        admin = await connect(members, "admin")
        assert (await admin.request(request(9_000))).responses
        with pytest.raises(Disconnected):
            await admin.request(request(11_000))

    run_secured(story)


def test_a_client_is_disconnected_if_its_response_is_too_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(large_requests, "_RESPONSE_BYTES_MAX", 1_000)

    async def story(members: Members) -> None:
        with pytest.raises(Disconnected):
            await (await connect(members, "eve")).request(DescribeGroupsRequest(groups=["group"] * 200))

    run_secured(story)


def test_a_client_is_served_only_a_few_requests_before_login() -> None:
    async def story(members: Members) -> None:
        stranger = await connect(members, None)
        for _ in range(9):
            await stranger.request(ApiVersionsRequest(), version=0)
        with pytest.raises(Disconnected):
            await stranger.request(ApiVersionsRequest(), version=0)

    run_secured(story)


def test_a_small_produce_request_does_not_overtake_a_large_one() -> None:
    async def run() -> list[int]:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic")
            large = a_produce_request(topic_id)
            (first,) = partitions = large.topic_data[0].partition_data
            partitions += [
                PartitionProduceData(index=index, records=first.records) for index in range(1, 1_100)
            ]
            client.send(a_frame("produce", 13, large) + a_frame("produce", 13, a_produce_request(topic_id)))
            responses = [decoded(await client.receive(), "produce", 13).responses[0] for _ in range(2)]
            return [
                each.base_offset
                for topic in responses
                for each in topic.partition_responses
                if not each.index
            ]

    assert asyncio.run(run()) == [0, 1]


def test_a_large_fetch_request_returns_records() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic")
            await client.ask("produce", 13, a_produce_request(topic_id))
            large = a_fetch_request(topic_id)
            large.topics[0].partitions += [FetchPartition(partition=index) for index in range(1, 1_100)]
            assert (await client.ask("fetch", 17, large)).responses[0].partitions[0].records

    asyncio.run(run())


def test_list_groups_succeeds_during_a_concurrent_offset_commit() -> None:
    async def run() -> None:
        async with (
            a_node(offsets_topic_num_partitions="1") as node,
            node.connection() as writer,
            node.connection() as lister,
        ):
            await node.create_topic("t")
            await writer.ask("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
            while (await writer.ask("offset_commit", 9, _commit(1, 0))).topics[0].partitions[0].error_code:
                pass
            for _ in range(3):
                _, listed = await asyncio.gather(
                    writer.ask("offset_commit", 9, _commit(1, 0)),
                    lister.ask("list_groups", 5, ListGroupsRequest()),
                )
                assert [group.group_id for group in listed.groups] == ["g"]

    asyncio.run(run())


def test_a_regex_may_list_as_many_topics_as_fit_in_a_string() -> None:
    names = [f"{number * 7_919:x}.vitals" for number in range(2_300)]
    assert compile_expression("|".join(names)).fullmatch(names[-1])


def test_a_regex_with_thousands_of_character_classes_is_rejected_before_compilation() -> None:
    with pytest.raises(ValueError, match="more than 1000 character classes"):
        compile_expression("(?i)" + r"\W" * 16_000)


def test_a_regex_with_many_long_repetitions_is_rejected_before_compilation() -> None:
    with pytest.raises(ValueError, match="more than 10000 counted repetitions"):
        compile_expression("a{0,1000}b{1000,}c{1000}" * 4)


def test_a_hex_escape_is_not_mistaken_for_a_repetition() -> None:
    assert compile_expression(r"\x{1000}" * 11).fullmatch("\u1000" * 11)


def _commit(partitions: int, metadata_bytes: int) -> OffsetCommitRequest:
    offsets = [
        OffsetCommitRequestPartition(partition_index=index, committed_metadata="m" * metadata_bytes)
        for index in range(partitions)
    ]
    return OffsetCommitRequest(group_id="g", topics=[OffsetCommitRequestTopic(name="t", partitions=offsets)])


def test_an_authorized_client_may_send_up_to_the_maximum_metadata_per_partition() -> None:
    async def story(members: Members) -> None:
        topic = CreatableTopic(name="t", num_partitions=300, replication_factor=1)
        await (await connect(members, "admin")).request(CreateTopicsRequest(topics=[topic]))
        await allow_eve(members, Operation.READ, "t")
        eve = await connect(members, "eve")
        assert len((await eve.request(_commit(300, 4_096), version=9)).topics[0].partitions) == 300
        with pytest.raises(Disconnected):
            await eve.request(_commit(300, 9_000), version=9)

    run_secured(story)
