"""Tests that repeated requests skip authorization until permissions change."""

import asyncio

import pytest

from ottla.protocol.acls import ALL_OPERATIONS, Acl, PatternType, PermissionType
from ottla.protocol.authorization import ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.security.authorizer import StandardAuthorizer
from tests.server.requests.node_in_process import Client, a_fetch_request, a_node, a_produce_request

DENIAL = Acl(
    ResourceType.TOPIC, "topic", PatternType.LITERAL, "User:*", "*", ALL_OPERATIONS, PermissionType.DENY
)


async def _error(client: Client, api: str, topic_id: bytes) -> ErrorCode:
    if api == "produce":
        response = await client.ask(api, 13, a_produce_request(topic_id))
        return ErrorCode(response.responses[0].partition_responses[0].error_code)
    response = await client.ask(api, 17, a_fetch_request(topic_id))
    return ErrorCode(response.responses[0].partitions[0].error_code)


@pytest.mark.parametrize("api", ["produce", "fetch"])
def test_a_repeated_request_is_rejected_once_permission_is_revoked(api: str) -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic")
            authorizer = StandardAuthorizer([], allows_without_acls=True)
            assert node.node.services is not None, "the node has started"
            node.node.services.authorizer = authorizer
            errors = [{await _error(client, api, topic_id) for _ in range(3)}]
            for before, after in ((None, DENIAL), (DENIAL, None)):
                authorizer.update([ValueChange(ZERO, before, after)])
                errors.append({await _error(client, api, topic_id) for _ in range(3)})
            assert errors == [{ErrorCode.NONE}, {ErrorCode.TOPIC_AUTHORIZATION_FAILED}, {ErrorCode.NONE}]

    asyncio.run(run())


def test_a_client_may_read_partitions_already_in_its_fetch_session() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic")
            assert node.node.services is not None, "the node has started"
            node.node.services.authorizer = StandardAuthorizer([], allows_without_acls=True)
            first = a_fetch_request(topic_id)
            first.session_epoch = 0
            session_id = (await client.ask("fetch", 17, first)).session_id
            await client.ask("produce", 13, a_produce_request(topic_id))
            response = await client.ask("fetch", 17, FetchRequest(session_id=session_id, session_epoch=1))
            [partition] = response.responses[0].partitions
            assert (partition.error_code, bool(partition.records)) == (ErrorCode.NONE, True)

    asyncio.run(run())
