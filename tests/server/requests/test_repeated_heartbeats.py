"""Tests that repeated heartbeats take a fast path and get the same responses as on the general path."""

import asyncio
import tracemalloc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from ottla.protocol.acls import ALL_OPERATIONS, Acl, PatternType, PermissionType
from ottla.protocol.authorization import ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import (
    ConsumerGroupHeartbeatRequest,
    TopicPartitions,
)
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.security.authorizer import StandardAuthorizer
from tests.server.requests.node_in_process import Client, RunningNode, a_frame, a_node, called_files, decoded
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

API = "consumer_group_heartbeat"
DENIAL = Acl(
    ResourceType.GROUP, "readers", PatternType.LITERAL, "User:*", "*", ALL_OPERATIONS, PermissionType.DENY
)


async def join(client: Client, member: str) -> int:
    """Let a new member join as soon as the group has a coordinator. Returns its epoch."""
    find = FindCoordinatorRequest(coordinator_keys=["readers"])
    while (await client.ask("find_coordinator", 4, find)).coordinators[0].error_code:
        pass
    request = ConsumerGroupHeartbeatRequest(
        group_id="readers",
        member_id=member,
        rebalance_timeout_ms=30_000,
        subscribed_topic_names=["topic"],
        topic_partitions=[],
    )
    while (response := await client.ask(API, 1, request)).error_code:
        assert response.error_code in {ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS}
    return int(response.member_epoch)


async def beat(client: Client, epoch: int) -> Any:
    request = ConsumerGroupHeartbeatRequest(group_id="readers", member_id="first", member_epoch=epoch)
    return await client.ask(API, 1, request)


@asynccontextmanager
async def a_member() -> AsyncIterator[tuple[RunningNode, Client, int]]:
    """Run a node with one member of a group. Yields its connection and its epoch."""
    async with a_node(group_consumer_assignment_interval_ms="0") as node, node.connection() as client:
        await node.create_topic("topic", partitions=2)
        yield node, client, await join(client, "first")


def test_repeated_heartbeats_get_identical_responses() -> None:
    async def run() -> None:
        async with a_member() as (_, client, epoch):
            first, *repeats = [await beat(client, epoch) for _ in range(4)]
            assert first.member_epoch == epoch
            assert repeats == [first] * 3

    asyncio.run(run())


def test_each_response_carries_its_own_correlation_id() -> None:
    async def run() -> None:
        async with a_member() as (_, client, epoch):
            request = ConsumerGroupHeartbeatRequest(group_id="readers", member_id="first", member_epoch=epoch)
            frame = a_frame(API, 1, request)
            for correlation in (b"\0\0\0\1", b"\0\0\0\2", b"\xff\xff\xff\xff"):
                client.send(frame[:8] + correlation + frame[12:])
                response = await client.receive()
                assert response[:4] == correlation
                assert not decoded(response, API, 1).error_code

    asyncio.run(run())


def test_a_repeated_heartbeat_reflects_a_newly_joined_member() -> None:
    async def run() -> None:
        async with a_member() as (node, client, epoch), node.connection() as other:
            before = [await beat(client, epoch) for _ in range(3)][-1]
            await join(other, "second")
            after = await beat(client, epoch)
            assert (before.assignment, len(after.assignment.topic_partitions[0].partitions)) == (None, 1)

    asyncio.run(run())


def test_a_repeated_heartbeat_from_a_removed_member_is_rejected_and_counted() -> None:
    async def run() -> None:
        async with a_member() as (node, client, epoch), node.connection() as other:
            await beat(client, epoch)
            leave = ConsumerGroupHeartbeatRequest(group_id="readers", member_id="first", member_epoch=-1)
            await other.ask(API, 1, leave)
            errors = [(await beat(client, epoch)).error_code for _ in range(3)]
            assert errors == [ErrorCode.UNKNOWN_MEMBER_ID] * 3
            assert node.metrics["ConsumerGroupHeartbeat", 1].errors[ErrorCode.UNKNOWN_MEMBER_ID] == 3

    asyncio.run(run())


def test_a_connection_does_not_retain_a_large_heartbeat_in_memory() -> None:
    async def run() -> None:
        async with a_member() as (_, client, epoch):
            owned = TopicPartitions(topic_id=ZERO, partitions=list(range(10_000)))
            request = ConsumerGroupHeartbeatRequest(
                group_id="readers", member_id="first", member_epoch=epoch, topic_partitions=[owned]
            )
            tracemalloc.start()
            try:
                await client.ask(API, 1, request)
                assert tracemalloc.get_traced_memory()[0] < 100_000
            finally:
                tracemalloc.stop()

    asyncio.run(run())


@pytest.mark.parametrize("sent_before", [1, 3])
def test_a_repeated_heartbeat_is_rejected_once_permission_is_revoked(sent_before: int) -> None:
    async def run() -> None:
        async with a_member() as (node, client, epoch):
            authorizer = StandardAuthorizer([], allows_without_acls=True)
            assert node.node.services is not None, "the node has started"
            node.node.services.authorizer = authorizer
            allowed = [(await beat(client, epoch)).error_code for _ in range(sent_before)]
            authorizer.update([ValueChange(ZERO, None, DENIAL)])
            denied = [(await beat(client, epoch)).error_code for _ in range(3)]
            assert {*allowed} == {ErrorCode.NONE}
            assert {*denied} == {ErrorCode.GROUP_AUTHORIZATION_FAILED}

    asyncio.run(run())


def test_a_repeated_heartbeat_is_rejected_once_the_protocol_is_disabled() -> None:
    async def run() -> None:
        async with a_member() as (node, client, epoch), node.connection() as other:
            assert [(await beat(client, epoch)).error_code for _ in range(2)] == [ErrorCode.NONE] * 2
            disable = FeatureUpdateKey(feature="group.version", max_version_level=0, upgrade_type=3)
            request = UpdateFeaturesRequest(timeout_ms=10_000, feature_updates=[disable])
            assert not (await other.ask("update_features", 1, request)).error_code
            services = node.node.services
            assert services is not None, "the node has started"
            await wait_until_async(lambda: not services.image().features.get("group.version"))
            assert (await beat(client, epoch)).error_code == ErrorCode.UNSUPPORTED_VERSION

    asyncio.run(run())


@pytest.mark.interpreted
def test_a_changed_epoch_is_checked_without_decoding_the_heartbeat() -> None:
    async def run() -> None:
        async with a_member() as (_, client, epoch):
            await beat(client, epoch)
            with called_files() as files:
                errors = [(await beat(client, each)).error_code for each in (epoch + 5, epoch)]
            assert errors == [ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.NONE]
            assert "server/requests/group_protocols.py" not in files

    asyncio.run(run())


def test_a_heartbeat_with_the_join_epoch_is_validated_again() -> None:
    async def run() -> None:
        async with a_member() as (_, client, epoch):
            await beat(client, epoch)
            assert (await beat(client, 0)).error_code == ErrorCode.INVALID_REQUEST

    asyncio.run(run())


def test_a_heartbeat_from_another_member_is_not_treated_as_a_repeat() -> None:
    async def run() -> None:
        async with a_member() as (_, client, epoch):
            await beat(client, epoch)
            other = ConsumerGroupHeartbeatRequest(group_id="readers", member_id="other", member_epoch=epoch)
            assert (await client.ask(API, 1, other)).error_code == ErrorCode.UNKNOWN_MEMBER_ID

    asyncio.run(run())
