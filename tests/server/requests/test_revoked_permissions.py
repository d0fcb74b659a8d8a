"""Tests that a waiting fetch returns no records once its client has lost permission."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from ottla.protocol.acls import PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from tests.server.requests.node_in_process import (
    Client,
    RunningNode,
    a_fetch_request,
    a_frame,
    a_node,
    a_produce_request,
    decoded,
)
from tests.support.waiting import wait_until_async

_LONG_MS = 60_000


class Reader:
    """A connection that reads the topic `name`, alone or in the share group `name`."""

    def __init__(self, node: RunningNode, client: Client, topic_id: bytes) -> None:
        self.node, self.client, self.topic_id = node, client, topic_id

    async def produce(self) -> None:
        async with self.node.connection() as producer:
            response = await producer.ask("produce", 13, a_produce_request(self.topic_id))
        assert not response.responses[0].partition_responses[0].error_code

    async def ask_and_lose_permission(
        self, api: str, version: int, request: Message, resource_type: ResourceType
    ) -> Any:
        """Send a request that waits, deny reading, append a record, and return the partition's response."""
        self.client.send(a_frame(api, version, request))
        acls = [
            AclCreation(
                resource_type=resource_type,
                resource_name="name",
                resource_pattern_type=PatternType.LITERAL,
                principal="User:*",
                host="*",
                operation=Operation.WRITE if resource_type is ResourceType.TOPIC else Operation.DESCRIBE,
                permission_type=PermissionType.ALLOW,
            )
        ]  # the first rule for a resource denies all other operations
        services = self.node.node.services
        assert services is not None
        assert services.authorizer is not None
        authorizer, before = services.authorizer, services.authorizer.version
        async with self.node.connection() as admin:
            await admin.ask("create_acls", 3, CreateAclsRequest(creations=acls))
        await wait_until_async(lambda: authorizer.version != before, interval_s=0.001)
        await self.produce()
        return decoded(await self.client.receive(), api, version).responses[0].partitions[0]

    async def join_share_group(self) -> None:
        await self.client.ask("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["name"]))
        request = ShareGroupHeartbeatRequest(group_id="name", member_id="m", subscribed_topic_names=["name"])
        async with asyncio.timeout(30):
            while True:
                response = await self.client.ask("share_group_heartbeat", 1, request)
                if response.assignment is not None and response.assignment.topic_partitions:
                    return
                request.member_epoch = 0 if response.error_code else response.member_epoch

    def share_fetch(self, epoch: int, max_wait_ms: int) -> ShareFetchRequest:
        return ShareFetchRequest(
            group_id="name",
            member_id="m",
            share_session_epoch=epoch,
            max_wait_ms=max_wait_ms,
            min_bytes=1,
            max_records=100,
            batch_size=100,
            topics=[FetchTopic(topic_id=self.topic_id, partitions=[FetchPartition()])],
        )

    async def open_share_session(self) -> int:
        """Fetch until the partition has delivered its records. Return the next epoch of the session."""
        epoch = 0
        while True:
            await self.produce()
            response = await self.client.ask("share_fetch", 1, self.share_fetch(epoch, 20))
            epoch += 1
            if any(each.acquired_records for topic in response.responses for each in topic.partitions):
                return epoch


@asynccontextmanager
async def a_reader() -> AsyncIterator[Reader]:
    async with (
        a_node(
            authorizer_class_name=STANDARD_AUTHORIZER,
            allow_everyone_if_no_acl_found="true",
            group_share_assignment_interval_ms="0",
        ) as node,
        node.connection() as client,
    ):
        yield Reader(node, client, await node.create_topic("name"))


@pytest.mark.parametrize("is_repeat", [False, True])
def test_a_waiting_fetch_returns_no_records_after_permission_is_revoked(is_repeat: bool) -> None:
    async def run() -> Any:
        async with a_reader() as reader:
            await reader.produce()
            for _ in range(3 if is_repeat else 0):
                await reader.client.ask("fetch", 13, a_fetch_request(reader.topic_id, max_wait_ms=_LONG_MS))
            request = a_fetch_request(reader.topic_id, offset=1, max_wait_ms=_LONG_MS)
            return await reader.ask_and_lose_permission("fetch", 13, request, ResourceType.TOPIC)

    partition = asyncio.run(run())
    assert (partition.error_code, bytes(partition.records)) == (ErrorCode.TOPIC_AUTHORIZATION_FAILED, b"")


@pytest.mark.integration
@pytest.mark.parametrize("resource_type", [ResourceType.TOPIC, ResourceType.GROUP])
def test_a_waiting_share_fetch_returns_no_records_after_permission_is_revoked(
    resource_type: ResourceType,
) -> None:
    async def run() -> Any:
        async with a_reader() as reader:
            await reader.join_share_group()
            request = reader.share_fetch(await reader.open_share_session(), _LONG_MS)
            return await reader.ask_and_lose_permission("share_fetch", 1, request, resource_type)

    partition = asyncio.run(run())
    assert (partition.error_code, bytes(partition.records)) == (ErrorCode.TOPIC_AUTHORIZATION_FAILED, b"")
