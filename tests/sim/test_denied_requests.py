"""Tests for how produce, fetch and commit requests are denied, and for what is logged about them."""

import asyncio
import logging

import pytest

from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.requests import permission_log
from ottla.server.requests.apis.data.list_offsets import EARLIEST
from tests.server.requests.node_in_process import Client
from tests.sim.one_node import GROUP, OneNode, fetch_request, on_one_node, produce_request
from tests.sim.scenarios.single_node import CONTROLLER_PORT, HOST

pytestmark = pytest.mark.integration

_WRITE_ORDERS = ResourceType.TOPIC, "orders", Operation.WRITE


def allow_only(node: OneNode, *permissions: tuple[ResourceType, str, Operation]) -> None:
    """Deny everything else to everyone."""
    authorizer = StandardAuthorizer([], allows_without_acls=False)
    for number, (type_, name, operation) in enumerate(permissions):
        acl = Acl(type_, name, PatternType.LITERAL, "User:*", "*", operation, PermissionType.ALLOW)
        authorizer.update([ValueChange(Uuid(number.to_bytes(16)), None, acl)])

    services = node.machine.running.services
    assert services is not None, "the node has started"
    services.authorizer = authorizer


def test_committing_an_offset_needs_permission_to_read_its_topic(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: OneNode) -> None:
        await node.load_coordinator()
        read_group = ResourceType.GROUP, GROUP, Operation.READ
        allow_only(node, read_group, _WRITE_ORDERS)
        assert await node.commit(5) is ErrorCode.TOPIC_AUTHORIZATION_FAILED

        allow_only(node, read_group, (ResourceType.TOPIC, "orders", Operation.READ))
        assert await node.commit(5) is ErrorCode.NONE

    with caplog.at_level(logging.INFO, permission_log.LOG.name):
        on_one_node(check)
    (line,) = [message for message in caplog.messages if "request = OffsetCommit" in message]
    assert "User:ANONYMOUS is Denied operation = READ" in line
    assert "resource = Topic:LITERAL:orders" in line


def test_repeated_produce_requests_are_all_logged_at_debug_level(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: OneNode) -> None:
        allow_only(node, _WRITE_ORDERS)
        for _ in range(3):
            await node.produce(produce_request())

    with caplog.at_level(logging.DEBUG, permission_log.LOG.name):
        on_one_node(check)
    assert caplog.text.count("is Allowed operation = WRITE") == 3


def test_an_idempotent_producer_needs_permission_to_write_to_some_topic() -> None:
    async def check(node: OneNode) -> None:
        async def error() -> int:
            request = InitProducerIdRequest(transactional_id=None)
            return int((await node.client.ask("init_producer_id", 4, request)).error_code)

        await error()  # lets the broker get a block of producer ids
        await asyncio.sleep(1)

        allow_only(node, (ResourceType.TOPIC, "orders", Operation.READ))
        assert await error() == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        for permission in (_WRITE_ORDERS, (ResourceType.TOPIC, "*", Operation.WRITE)):
            allow_only(node, permission)
            assert await error() == ErrorCode.NONE

    on_one_node(check)


def test_only_brokers_get_the_producer_snapshot_at_the_earliest_offset() -> None:
    async def check(node: OneNode) -> None:
        async def error() -> int:
            topic = ListOffsetsTopic(name="orders", partitions=[ListOffsetsPartition(timestamp=EARLIEST)])
            request = ListOffsetsRequest(replica_id=2, topics=[topic], include_producers=True)
            return int((await node.client.ask("list_offsets", 9, request)).topics[0].partitions[0].error_code)

        allow_only(node, _WRITE_ORDERS)
        assert await error() == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        allow_only(node, (ResourceType.CLUSTER, "kafka-cluster", Operation.CLUSTER_ACTION))
        assert await error() == ErrorCode.NONE

    on_one_node(check)


@pytest.mark.parametrize(("version", "partitions"), [(12, 1), (13, 0)])
def test_fetching_from_a_controller_needs_cluster_action(version: int, partitions: int) -> None:
    async def check(node: OneNode) -> None:
        allow_only(node, _WRITE_ORDERS)
        reader, writer = await asyncio.open_connection(HOST, CONTROLLER_PORT)
        response = await Client(reader, writer).ask("fetch", version, fetch_request())
        writer.close()

        denied = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        assert response.error_code == denied
        errors = [each.error_code for topic in response.responses for each in topic.partitions]
        assert errors == [denied] * partitions

    on_one_node(check)
