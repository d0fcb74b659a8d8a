"""Tests for group request errors that clients act on."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.client import Admin, Consumer, Producer
from ottla.client.admin import Acl, GroupNotFound, Operation, PatternType, PermissionType, ResourceType
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.call import ANYONE, COORDINATOR_RETRIABLE, Call, Coordinator, RetriableError
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages import streams_group_heartbeat_request as streams
from ottla.protocol.wire.messages import txn_offset_commit_request as commits
from ottla.testing import Kafka, broker
from tests.support.waiting import wait_until_async


@pytest.fixture(scope="module")
def node() -> Iterator[Kafka]:
    with broker(group_consumer_migration_policy="disabled") as running:
        yield running


def member(node: Kafka, topic: str, protocol: Any) -> Consumer:
    node.produce(topic, b"72")
    return Consumer(
        topic,
        bootstrap_servers=node.bootstrap,
        group_id=topic,
        group_protocol=protocol,
        auto_offset_reset="earliest",
    )


def first_error(response: Any) -> ErrorCode:
    code = ErrorCode(response.topics[0].partitions[0].error_code)
    if code in COORDINATOR_RETRIABLE:
        raise RetriableError(code)
    return code


@pytest.mark.parametrize(
    ("version", "group", "expected"),
    [
        (5, None, ErrorCode.ILLEGAL_GENERATION),
        (6, None, ErrorCode.STALE_MEMBER_EPOCH),
        (5, "unknown", ErrorCode.ILLEGAL_GENERATION),
        (6, "unknown", ErrorCode.GROUP_ID_NOT_FOUND),
    ],
)
def test_transactional_offset_commits_fail_with_an_error_known_to_the_request_version(
    node: Kafka, version: int, group: str | None, expected: ErrorCode
) -> None:
    topic = node.topic()

    async def work() -> ErrorCode:
        async with (
            member(node, topic, "consumer") as consumer,
            Producer(bootstrap_servers=node.bootstrap, transactional_id=topic) as producer,
        ):
            await consumer.poll()
            assert producer._transactions is not None
            partition = commits.TxnOffsetCommitRequestPartition(partition_index=0, committed_offset=1)
            topic_id = cluster_of(consumer).view.topic_id(topic)
            request = commits.TxnOffsetCommitRequest(
                transactional_id=topic,
                group_id=group or topic,
                producer_id=producer._transactions.producer.id,
                producer_epoch=producer._transactions.producer.epoch,
                generation_id_or_member_epoch=consumer.group_metadata.generation + 1,
                member_id=consumer.group_metadata.member_id,
                topics=[
                    commits.TxnOffsetCommitRequestTopic(name=topic, topic_id=topic_id, partitions=[partition])
                ],
            )
            call = Call("txnOffsetCommit", Coordinator(group or topic), request, first_error, version)
            return await cluster_of(producer).call(call)

    assert asyncio.run(work()) is expected


def test_a_rejected_protocol_change_is_explained_in_the_log(
    node: Kafka, caplog: pytest.LogCaptureFixture
) -> None:
    topic = node.topic()

    async def work() -> None:
        async with member(node, topic, "classic") as old:
            await old.poll()
            async with member(node, topic, "consumer") as new:
                with pytest.raises(GroupNotFound):
                    await new.poll()

    asyncio.run(work())
    assert "because online upgrade is disabled" in caplog.text


def test_a_streams_member_needs_permission_for_a_repartition_topic_that_it_only_writes_to() -> None:
    acls = {
        "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow_everyone_if_no_acl_found": "true",
    }
    denied = Acl(
        ResourceType.TOPIC,
        "secret",
        PatternType.LITERAL,
        "User:ANONYMOUS",
        "*",
        Operation.DESCRIBE,
        PermissionType.DENY,
    )
    steps = streams.Subtopology(
        subtopology_id="0", source_topics=["vitals"], repartition_sink_topics=["secret"]
    )
    request = streams.StreamsGroupHeartbeatRequest(
        group_id="ward",
        member_id="a",
        rebalance_timeout_ms=1,
        topology=streams.Topology(subtopologies=[steps]),
        active_tasks=[],
        standby_tasks=[],
        warmup_tasks=[],
    )

    async def work(bootstrap: str) -> None:
        async def error() -> object:
            return (await cluster_of(admin).request(ANYONE, request)).error_code

        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_acls([denied])
            await wait_until_async(error, equals=ErrorCode.TOPIC_AUTHORIZATION_FAILED, timeout_s=10)

    with broker(**acls) as kafka:
        asyncio.run(work(kafka.bootstrap))
