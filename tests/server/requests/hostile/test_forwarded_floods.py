"""Tests that no client can monopolize the controller connection that all of a broker's clients share."""

import asyncio

import pytest

from ottla.net.channel import Channel
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.sim.cluster.members import Members
from tests.server.requests.hostile.secured_cluster import connect, pipeline_of, run_secured

pytestmark = pytest.mark.integration

_FLOOD = 100


def _creation(name: str) -> CreateTopicsRequest:
    return CreateTopicsRequest(topics=[CreatableTopic(name=name, num_partitions=1, replication_factor=1)])


def _topics(members: Members) -> int:
    controller = pipeline_of(members.controllers[0]).services.controller
    assert controller is not None
    return controller.image.topics.count_partitions()


async def _connections(members: Members, user: str) -> list[Channel]:
    return await asyncio.gather(*(connect(members, user) for _ in range(_FLOOD)))


def test_a_forwarded_request_does_not_wait_behind_a_flood_from_another_client() -> None:
    async def story(members: Members) -> None:
        eve = await connect(members, "eve")
        flood = [
            each.send(_creation(f"t{at}")) for at, each in enumerate(await _connections(members, "admin"))
        ]
        await asyncio.wait(flood, return_when=asyncio.FIRST_COMPLETED)
        await eve.request(_creation("refused"))
        assert sum(each.done() for each in flood) < _FLOOD // 2
        assert not any(response.topics[0].error_code for response in await asyncio.gather(*flood))

    run_secured(story)


def test_queued_requests_are_dropped_when_their_client_disconnects() -> None:
    async def story(members: Members) -> None:
        channels = await _connections(members, "admin")
        flood = [each.send(_creation(f"t{at}")) for at, each in enumerate(channels)]
        await asyncio.wait(flood, return_when=asyncio.FIRST_COMPLETED)
        for each in channels:
            each.close()
        await asyncio.gather(*flood, return_exceptions=True)
        await asyncio.sleep(10)  # of virtual time
        assert 0 < _topics(members) < _FLOOD // 2

    run_secured(story)
