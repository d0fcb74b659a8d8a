"""Tests that a broker returns the same errors as Apache Kafka when no controller responds."""

import asyncio
from typing import Any, cast

import pytest

from ottla.net.channel import Channel, Disconnected
from ottla.protocol.wire.catalogue import request_class, response_class
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.messages.create_topics_request import CreateTopicsRequest
from ottla.protocol.wire.primitives import Reader
from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from ottla.server.requests.pipeline import RequestPipeline
from ottla.sim.cluster.members import CLIENT_PORT, create_cluster
from ottla.sim.world import SimWorld

TIMED_OUT = {
    "create_topics": (
        "0202610000000100010101000000ea600000",
        "0000000002026100000000000000000000000000000000000700ffffffffffff010000",
    ),
    "delete_topics": (
        "02026100000000000000000000000000000000000000000000",
        "00000000020261000000000000000000000000000000000007000000",
    ),
    "create_partitions": ("020261000000030100000000000000", "000000000202610007000000"),
    "alter_partition_reassignments": (
        "0000ea600102026102000000000200000001000000",
        "00000000010007000202610200000000000700000000",
    ),
    "list_partition_reassignments": (
        "0000ea6002026102000000000000",
        "000000000007000202610200000000010101000000",
    ),
    "elect_leaders": ("000202610200000000000000ea6000", "0000000000070202610200000000000700000000"),
    "update_features": ("0000ea60020266000101000000", "0000000000070000"),
    "unregister_broker": ("0000000300", "0000000000070000"),
    "unregister_controller": ("0000000300", "0000000000070000"),
    "describe_quorum": (
        "02135f5f636c75737465725f6d657461646174610200000000000000",
        "00071754686520726571756573742074696d6564206f75742e010100",
    ),
    "add_raft_voter": (
        "0263000000000000000200000000000000000000000000000000010100",
        "0000000000071754686520726571756573742074696d6564206f75742e00",
    ),
    "remove_raft_voter": (
        "0263000000020000000000000000000000000000000000",
        "0000000000071754686520726571756573742074696d6564206f75742e00",
    ),
    "alter_client_quotas": (
        "020205757365720261000213726571756573745f70657263656e746167653ff00000000000000000000000",
        "000000000200071754686520726571756573742074696d6564206f75742e0205757365720261000000",
    ),
    "create_acls": ("020202610307557365723a61022a03030000", "00000000020007000000"),
    "delete_acls": ("0202026103000001010000", "0000000002000700010000"),
    "alter_user_scram_credentials": (
        "02026201000202610100001000027302700000",
        "000000000302610007000002620007000000",
    ),
    "alter_configs": ("0202026101000000", "00000000020007000202610000"),
    "incremental_alter_configs": ("0202026101000000", "00000000020007000202610000"),
}
"""Requests, and what `getErrorResponse(new TimeoutException())` of Apache Kafka 4.4 returns for them."""
OF_LOGINS = {"create_delegation_token", "renew_delegation_token", "expire_delegation_token"}
"""Requests that are not forwarded for clients without a login."""


@pytest.fixture(scope="module")
def responses() -> dict[str, Any]:
    """The responses of a broker whose only controller was killed."""
    world, found = SimWorld(1), dict[str, Any]()
    members = create_cluster(world, 1, 1, {"controller.socket.timeout.ms": "1000"})
    (controller,), (broker,) = members.controllers, members.brokers

    async def live() -> None:
        await asyncio.gather(controller.start(), broker.start())
        controller.kill()
        channel = Channel(broker.host, CLIENT_PORT, "client")
        await channel.open()
        for api, (request, _) in TIMED_OUT.items():
            version = REQUESTS[api].versions[1]
            message = request_class(REQUESTS[api].key).read(Reader(bytearray.fromhex(request)), version)
            found[api] = await channel.request(message, version=version)
        channel.close()
        await broker.stop()

    world.run(live())
    return found


@pytest.mark.parametrize("api", TIMED_OUT)
def test_a_forwarded_request_times_out_with_an_api_specific_response(
    api: str, responses: dict[str, Any]
) -> None:
    expected = Reader(bytearray.fromhex(TIMED_OUT[api][1]))
    assert responses[api] == response_class(REQUESTS[api].key).read(expected, REQUESTS[api].versions[1])


def test_every_forwarded_api_is_tested() -> None:
    forwarded = {api.name for api in served_apis(apis, "broker").values() if api.forwarded_by}
    assert forwarded == {*TIMED_OUT, *OF_LOGINS}


def test_a_client_is_disconnected_if_the_controller_does_not_support_its_request_version() -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, 1, {})
    (controller,), (broker,) = members.controllers, members.brokers

    async def live() -> None:
        await asyncio.gather(controller.start(), broker.start())
        (_, highest) = REQUESTS["create_topics"].versions
        for connection in controller.running.acceptor._connections.values():
            served = cast("RequestPipeline", connection._pipeline).apis[REQUESTS["create_topics"].key]
            served.entry = served.entry._replace(versions=(2, highest - 1))
        channel = Channel(broker.host, CLIENT_PORT, "client")
        await channel.open()
        with pytest.raises(Disconnected):
            await channel.request(CreateTopicsRequest(), version=highest)
        await broker.stop()
        await controller.stop()

    world.run(live())
