"""What a node keeps for a client is bounded, whatever names and sizes the client invents."""

import asyncio

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.sim.cluster.members import Members
from tests.server.requests.hostile.secured_cluster import allow_eve, connect, run_secured

_BY_NAME = 12


def _fetch(topic: str, partitions: range, session_id: int = 0, epoch: int = 0) -> FetchRequest:
    named = FetchTopic(topic=topic, partitions=[FetchPartition(partition=index) for index in partitions])
    return FetchRequest(topics=[named], session_id=session_id, session_epoch=epoch)


async def _create(members: Members, topic: str, partitions: int) -> None:
    creatable = CreatableTopic(name=topic, num_partitions=partitions, replication_factor=1)
    await (await connect(members, "admin")).request(CreateTopicsRequest(topics=[creatable]))
    await asyncio.sleep(1)  # of virtual time, in which the broker gets the topic


def test_a_fetch_session_ends_when_it_has_collected_many_partitions_that_do_not_exist() -> None:
    async def story(members: Members) -> None:
        admin = await connect(members, "admin")
        session_id = (await admin.request(_fetch("t", range(30)), version=_BY_NAME)).session_id
        assert session_id
        response = await admin.request(_fetch("t", range(30, 60), session_id, 1), version=_BY_NAME)
        assert response.error_code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND

    run_secured(story)


def test_a_client_gets_a_session_for_many_partitions_only_if_it_may_read_them() -> None:
    async def story(members: Members) -> None:
        await _create(members, "t", 60)
        eve = await connect(members, "eve")
        denied = await eve.request(_fetch("t", range(60)), version=_BY_NAME)
        assert (denied.session_id, len(denied.responses[0].partitions)) == (0, 60)
        await allow_eve(members, Operation.READ, "t")
        assert (await eve.request(_fetch("t", range(60)), version=_BY_NAME)).session_id

    run_secured(story)


def test_no_fetch_session_keeps_a_name_that_is_too_long_for_a_topic() -> None:
    async def story(members: Members) -> None:
        eve = await connect(members, "eve")
        assert not (await eve.request(_fetch("t" * 250, range(1)), version=_BY_NAME)).session_id

    run_secured(story)


def test_a_client_that_pretends_to_be_a_follower_gets_no_session() -> None:
    async def story(members: Members) -> None:
        request = _fetch("t", range(1))
        request.replica_id = 7
        response = await (await connect(members, "eve")).request(request, version=_BY_NAME)
        assert response.responses[0].partitions[0].error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
        assert not response.session_id

    run_secured(story)


def test_a_request_with_many_bytes_in_few_elements_is_not_forwarded() -> None:
    async def story(members: Members) -> None:
        eve = await connect(members, "eve")
        await eve.request(RenewDelegationTokenRequest(hmac=bytes(64)))
        with pytest.raises(Disconnected):
            await eve.request(RenewDelegationTokenRequest(hmac=bytes(600_000)))

    run_secured(story)
