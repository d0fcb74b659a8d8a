"""Tests that one client's requests can't make another client wait long for the node's CPU."""

import asyncio
import gc
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack
from random import Random

import pytest

from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.server.core.groups.types.classic import GroupMetadata
from ottla.server.core.state_machine.maps import PersistentMap
from tests.server.requests.node_in_process import Client, a_frame, a_node, decoded
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

_WAIT_MAX_S = 0.1
_SMALL = a_frame("api_versions", 0, ApiVersionsRequest())


@pytest.fixture(autouse=True)
def _without_collections() -> Iterator[None]:
    """A collection would also visit the objects of all other tests."""
    gc.disable()
    yield
    gc.enable()


async def _wait_s(bystander: Client) -> float:
    """Return the CPU time of the event loop's thread until a small request has its response."""
    started_s = time.thread_time()
    await bystander.exchange(_SMALL)
    return time.thread_time() - started_s


async def _longest_wait_s(bystander: Client, client: Client, request: bytes) -> tuple[float, bytes]:
    """Return the longest wait of the bystander during the request of `client`, and the response to that."""
    client.send(request)
    response, longest_s = asyncio.create_task(client.receive()), 0.0
    while not response.done():
        longest_s = max(longest_s, await _wait_s(bystander))
    return longest_s, response.result()


def test_listing_many_groups_does_not_delay_a_bystander() -> None:
    names = [f"group {number:05}" for number in range(30_000)]

    async def story() -> tuple[float, bytes]:
        async with (
            a_node(offsets_topic_num_partitions="10") as node,
            node.connection() as bystander,
            node.connection() as client,
        ):
            await client.ask("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["group"]))
            assert node.node.services is not None
            broker = node.node.services.broker
            assert broker is not None
            await wait_until_async(lambda: len(list(broker.groups.runners())) == 10)
            for index, runner in enumerate(broker.groups.runners()):
                groups = PersistentMap((name, GroupMetadata()) for name in names[index::10])
                runner.state = runner.state._replace(groups=groups)
            return await _longest_wait_s(bystander, client, a_frame("list_groups", 5, ListGroupsRequest()))

    longest_s, response = asyncio.run(story())
    assert longest_s < _WAIT_MAX_S / 2
    assert sorted(group.group_id for group in decoded(response, "list_groups", 5).groups) == names


def test_a_slow_transactional_id_match_does_not_delay_a_bystander() -> None:
    long_id = "".join(Random(1).choices("ab", k=10_000))
    request = ListTransactionsRequest(transactional_id_pattern="[ab]*a[ab]{999}" * 3 + ".*")

    async def story() -> tuple[float, bytes]:
        async with (
            a_node(transaction_state_log_num_partitions="1") as node,
            node.connection() as bystander,
            node.connection() as client,
        ):
            await client.ask(
                "find_coordinator", 4, FindCoordinatorRequest(key_type=1, coordinator_keys=["t"])
            )
            for name in (long_id, "c" + long_id):
                start = InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=60_000)
                while (await client.ask("init_producer_id", 4, start)).error_code:
                    pass
            return await _longest_wait_s(bystander, client, a_frame("list_transactions", 2, request))

    longest_s, response = asyncio.run(story())
    assert longest_s < _WAIT_MAX_S / 2
    listed = decoded(response, "list_transactions", 2).transaction_states
    assert [each.transactional_id for each in listed] == [long_id]


def test_200_flooding_connections_do_not_delay_a_bystander_with_the_same_address() -> None:
    async def story() -> float:
        async with a_node() as node, node.connection() as bystander:
            host, port = node.address.split(":")
            with ExitStack() as stack:
                flooding = []
                for _ in range(200):
                    flooding.append(stack.enter_context(socket.create_connection((host, int(port)))))
                    await bystander.exchange(_SMALL)  # meanwhile the node accepts
                for client in flooding:
                    client.sendall(_SMALL * 1_000)
                return max([await _wait_s(bystander) for _ in range(5)])

    assert asyncio.run(story()) < _WAIT_MAX_S
